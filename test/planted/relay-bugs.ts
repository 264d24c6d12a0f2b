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
    "this.#peers.onLate?.(target);",
    "",
  ),
  bug(
    "older-node-relays",
    "An older node gets an envelope that it cannot read.",
    RELAY,
    'has(versions.of(node), "relays")',
    "true",
  ),
  bug(
    "lossy-node-relays",
    "A request takes its way through a lossy node.",
    RELAY,
    ' || aside.causeOf(node) === "lossy"',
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
    "keys/replicated/recall-attempt",
    "cluster.relay.call",
    "node.peers.call",
  ),
  bug(
    "revocation-knows-no-relay",
    "A PATCH waits for the end of a lease behind a broken link.",
    "keys/replicated/revoke-sparing",
    "cluster.relay",
    "this.#node.peers",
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
    "keys/strong/routed-write",
    "cluster.relay.send",
    "copies.node.peers.send",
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
    "owners.length > 2 ? peers : cluster.relay",
    "peers",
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
];
