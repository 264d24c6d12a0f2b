/** Mistakes of listings, jobs and reports beside a far or lossy node, and at a broken pair. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("sick routes", "cluster/");

export const SICK_ROUTE_BUGS: readonly PlantedBug[] = [
  bug(
    "listing-reads-far-node",
    "A listing ignores who stands aside.",
    "local/node/peer-choice",
    "cause === undefined",
    "true",
  ),
  bug(
    "listing-omits-last-choice",
    "A listing leaves out a far node that it needs.",
    "whole-buckets/listing/partition-coverage",
    "let lowest = Infinity",
    "let lowest = 0",
  ),
  bug(
    "jobs-know-no-relay",
    "A job leaves out a node behind a broken link.",
    "local/node/peer-choice",
    "cluster.relay.hasWayTo(node)",
    "false",
  ),
  bug(
    "publish-awaits-far-node",
    "PUBLISH waits for a far node.",
    "whole-buckets/broadcast/shared-channels",
    "bytes >= BATCH_BYTES_MAX",
    "true",
  ),
  bug(
    "restore-awaits-far-node",
    "A restore asks a far node about each key.",
    "local/node/floor-exchange",
    "choiceRankOf(this.#node, holder)",
    "0",
  ),
  bug(
    "packing-in-silence",
    "A sender is silent while it packs a page.",
    "membership/shipping/ship-sender",
    "beats < HEARTBEATS_MAX",
    "false",
  ),
  bug(
    "distance-reported-as-loss",
    "A far node gets a finding.",
    "interface/admin/network-report",
    'aside.causeOf(node) === "lossy"',
    "aside.has(node)",
  ),
];
