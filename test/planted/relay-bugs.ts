/** Mistakes in the choice of a relay, and requests that insist on a broken link. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("relays", "cluster/");
const RELAY = "local/view/relay";

export const RELAY_BUGS: readonly PlantedBug[] = [
  bug(
    "relay-hides-sick-target",
    "A node whose requests take the relay never learns that their target stands aside.",
    RELAY,
    "it.\n    this.#peers.onLate?.(target);",
    "it.",
  ),
  bug(
    "lossy-node-relays",
    "A request takes its way through a lossy node.",
    RELAY,
    " && !aside.isLossy(node)",
    "",
  ),
  bug(
    "relay-outlasts-restart",
    "A write for a process that has ended is applied by the next one.",
    RELAY,
    " && generation === generationOf(view.incarnationOf(target))",
    "",
  ),
  bug(
    "all-knows-no-relay",
    "A write at ALL fails at a broken link.",
    "keys/replicated/replication",
    "w >= n || share.isNeeded",
    "false",
  ),
  bug(
    "cache-knows-no-relay",
    "A cache read fails at a broken link.",
    "keys/cache/cache-keys",
    "cluster.relay.call",
    "this.node.peers.call",
  ),
  bug(
    "forward-knows-no-relay",
    "A write gets a second coordinator at a broken link.",
    "keys/request/forward-write",
    "cluster.relay.send",
    "peers.send",
  ),
  bug(
    "read-knows-no-relay",
    "A read at ALL fails at a broken link.",
    "keys/replicated/coordinate-get",
    "cluster.relay.send",
    "peers.send",
  ),
  bug(
    "repair-knows-no-relay",
    "Read repair leaves out the replica behind a broken link.",
    "keys/replicated/read-repair",
    "cluster.relay.call",
    "this.node.peers.call",
  ),
  bug(
    "lookup-knows-no-relay",
    "A retry counts again at a broken link.",
    "keys/replicated/attempt-lookup",
    "cluster.relay.send",
    "this.#node.peers.send",
  ),
  bug(
    "chunk-knows-no-relay",
    "A download fails at a broken link.",
    "keys/large/chunk-reads",
    "cluster.relay.call",
    "this.node.peers.call",
  ),
  bug(
    "strong-write-knows-no-relay",
    "A strong write does not reach its leader at a broken link.",
    "keys/request/forward-write",
    "this.#node.cluster.relay.send",
    "(isStrongWrite(this.#write.request) ? this.#node.peers : this.#node.cluster.relay).send",
  ),
  bug(
    "promise-knows-no-relay",
    "A replica deposes the leader behind a broken link.",
    "keys/strong/strong-copy",
    "relay.hasWayTo(node)",
    "false",
  ),
  bug(
    "vote-knows-no-relay",
    "Two strong replicas have no majority at a broken link.",
    "keys/strong/round",
    "owners.length > 2",
    "true",
  ),
  bug(
    "archive-knows-no-relay",
    "A leader cannot archive its retries at a broken link.",
    "keys/strong/owners",
    "cluster.relay",
    "peers",
  ),
  bug(
    "strong-lookup-knows-no-relay",
    "A new leader cannot rule out a retry at a broken link.",
    "keys/strong/retry-archive",
    "cluster.relay.call",
    "peers.call",
  ),
  bug(
    "new-term-knows-no-relay",
    "A replica behind a broken link misses a change of the leader.",
    "keys/strong/round",
    ' && question.kind === "accept"',
    "",
  ),
  bug(
    "lease-knows-no-relay",
    "The ends of a broken pair do not learn of each other's leases.",
    "membership/slow-nodes",
    "!relay.goesAround(peer)",
    "true",
  ),
  bug(
    "relayed-leader-not-asked",
    "A leader behind a broken link is not asked for its lease.",
    RELAY,
    "if (isStrong)",
    "if (false)",
  ),
  bug(
    "relay-hides-broken-link",
    "No call measures a lossy link, so it soon counts as healed.",
    "keys/strong/round",
    "owners.length > 2",
    "false",
  ),
  bug(
    "relayed-question-blames-link",
    "One end of a broken pair makes the other stand aside.",
    "membership/slow-nodes",
    "body: plain",
    "body: question",
  ),
];
