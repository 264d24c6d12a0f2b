/** Mistakes beside a node that is far or lossy, and at a broken pair. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  name,
  what,
  edits: [{ file: `cluster/${file}.ts`, find, replace }],
  foundBy: "sick node scenes",
});
const VERDICT = "peers/health/aside-verdict";
const HEALTH = "local/view/peer-health";
const RELAY = "local/view/relay";

export const NETWORK_BUGS: readonly PlantedBug[] = [
  {
    ...bug(
      "network-not-judged",
      "A node with a bad network keeps coordinating.",
      VERDICT,
      "node.network === undefined ||",
      "true ||",
    ),
    foundBy: "sick node",
  },
  {
    ...bug(
      "no-way-around",
      "A request fails at a broken link.",
      RELAY,
      "!this.#takesPart(target)",
      "true",
    ),
    foundBy: "sick node",
  },
  bug(
    "coordinators-by-latency",
    "Each node forwards to the replica that it finds quickest.",
    HEALTH,
    "return fit;",
    "return [...this.quickestFirst(fit)];",
  ),
  bug(
    "distance-not-compared",
    "Equally distant nodes all stand aside.",
    VERDICT,
    "WORSE_RATIO * other.network.distanceMs",
    "0",
  ),
  bug(
    "loss-not-compared",
    "Nodes stand aside for a loss that all of them have.",
    VERDICT,
    "WORSE_RATIO * other.network.tailMs",
    "0",
  ),
  bug(
    "pauses-blamed-on-network",
    "A busy node is taken for a lossy one.",
    VERDICT,
    "Math.max(node.ownMs, other.ownMs)",
    "0",
  ),
  bug(
    "join-blamed-on-network",
    "A node is taken for lossy while its data arrives.",
    "membership/own-network",
    "this.#joiningMs < IN_USE_MS",
    "this.#joiningMs < 0",
  ),
  bug(
    "worst-link-judged",
    "One long link makes its ends stand aside.",
    "peers/health/link-delay",
    "[links.length >> 2]",
    ".at(-1)",
  ),
  bug(
    "slow-disk-read-last",
    "Reads go to a far node instead of one with a slow disk.",
    HEALTH,
    "lease.delayMs ?? UNKNOWN_DELAY_MS",
    'lease.cause === "slow" ? UNKNOWN_DELAY_MS : 0',
  ),
  bug(
    "distance-is-a-fault",
    "A far node raises an alarm.",
    "peers/health/stand-aside",
    '(this.causeOf(node) ?? "far") !== "far"',
    "this.has(node)",
  ),
  bug(
    "far-lease-never-lapses",
    "A lease is renewed without writes.",
    "membership/slow-nodes",
    "sentMs - asked.lateMs < LATE_FOR_MS",
    "true",
  ),
  bug(
    "leases-fill-the-limit",
    "A far zone hides further sick nodes.",
    "membership/slow-nodes",
    "this.#firstRequestCount >= ASKED_MAX",
    "this.#asked.size >= ASKED_MAX",
  ),
  bug(
    "datagram-to-older-node",
    "An older node gets a datagram that it drops.",
    "membership/slow-nodes",
    'has(cluster.versions.of(peer), "networkLeases")',
    "true",
  ),
  bug(
    "doubted-retry-skips-node",
    "A retry does not ask the only node that has its idempotency entry.",
    "keys/replicated/recall-attempt",
    "mayBeDoubted(doubted, key)",
    "false",
  ),
  bug(
    "lossy-node-passes-over",
    "A node that loses packets becomes a rival coordinator.",
    HEALTH,
    '=== "lossy" &&',
    '=== "lossy" && false &&',
  ),
  bug(
    "stale-command-wins",
    "A refused command hides the acknowledged ones of the next coordinator.",
    "local/replica/command-write",
    "readAgeMs < STALE_READ_MS",
    "true",
  ),
  bug(
    "echoes-not-compared",
    "Nodes stand aside for lost echoes, although all of them lose as many.",
    VERDICT,
    "(other.lossPercent ?? 100)",
    "0",
  ),
  bug(
    "echoes-ignored",
    "A loss that seldom stalls a link is not found.",
    VERDICT,
    "(node.lossPercent ?? 0)",
    "0",
  ),
  bug(
    "relay-renews-deadline",
    "A relayed write is applied after its sender has given up.",
    RELAY,
    "budgetMs - wayMs",
    "2000",
  ),
  bug(
    "relay-hides-doubt",
    "A relayed write with an unknown outcome is sent again.",
    RELAY,
    "answerOf(thrown.outcome)",
    'answerOf("not-sent")',
  ),
];
