/** Mistakes in what an idle cluster concludes from the pings of gossip. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("idle faults");
const ASKER = "cluster/membership/slow-nodes";
const GOSSIP = "cluster/membership/gossip-service";
const NETWORK = "cluster/membership/own-network";

export const IDLE_FAULT_BUGS: readonly PlantedBug[] = [
  bug(
    "lost-ping-ignored",
    "The first writes after an idle time go to a lossy node.",
    GOSSIP,
    "this.#node.events.pingLost.tell(member);",
    "",
  ),
  bug(
    "idle-link-trusted",
    "The first writes after an idle time take a broken link.",
    GOSSIP,
    'lost === "all"',
    "false",
  ),
  bug(
    "late-ack-counts-as-lost",
    "An idle cluster keeps examining a far node.",
    "gossip/prober",
    "sequence === probe.sequence ?",
    "probe.repeatSequence === undefined ?",
  ),
  bug(
    "restart-counts-as-loss",
    "A restart makes the other nodes ignore lost pings for a minute.",
    "gossip/prober",
    " && generationOf(incarnation) === generationOf(entry.incarnation)",
    "",
  ),
  bug(
    "idle-node-not-judged",
    "A node without calls does not stand aside for its lost echoes.",
    NETWORK,
    "best ?? NO_DELAY",
    "best",
  ),
  bug(
    "survey-not-awaited",
    "A node stops asking before the echoes have ended.",
    ASKER,
    "SURVEY_MS = 3000",
    "SURVEY_MS = 0",
  ),
  bug(
    "lossy-lease-lapses",
    "A node returns in an idle time although it still loses packets.",
    ASKER,
    "pingsIgnoredUntilMs && !cluster.aside.has(peer)",
    "pingsIgnoredUntilMs",
  ),
  bug(
    "own-survey-not-awaited",
    "A node stops asking before it can compare the loss with its own.",
    ASKER,
    "leaseMs === 0",
    "false",
  ),
  bug(
    "lease-renews-itself",
    "The echoes for a lease are the reason for the next ones.",
    ASKER,
    "leaseMs === 0",
    "true",
  ),
  bug(
    "all-holders-send-echoes",
    "The echoes beside a lossy node grow with the cluster.",
    ASKER,
    "isSuspect && losesPackets",
    "losesPackets",
  ),
  bug(
    "each-lost-ping-examined",
    "An idle cluster with some loss everywhere keeps sending echoes.",
    ASKER,
    "PINGS_IGNORED_MS = 60_000",
    "PINGS_IGNORED_MS = 0",
  ),
  bug(
    "healed-node-not-echoed",
    "A node takes the loss of its only echoed neighbour for its own.",
    NETWORK,
    "[...next, ...lossy]",
    "next",
  ),
];
