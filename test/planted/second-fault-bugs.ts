/** Mistakes that only a second event during a fault shows, or a cluster of a certain shape. */
import type { PlantedBug } from "./bugs.ts";

const REPAIR = "cluster/repair/anti-entropy/anti-entropy.ts";
const SYNCING = "cluster/membership/syncing.ts";
const FEED = "cluster/whole-buckets/watching/change-feed.ts";
const SCRUBBER = "storage/scrub/scrubber.ts";

function bug(
  name: string,
  scenario: string,
  what: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug {
  return { name, what, foundBy: "second faults", scenario, edits: [{ file, find, replace }] };
}

export const SECOND_FAULTS: readonly PlantedBug[] = [
  {
    name: "catch-up-exchanges-equal-trees",
    what: "A catch-up takes a round trip for each tree and peer.",
    foundBy: "catch-up without hints",
    edits: [{ file: REPAIR, find: "names.has(pairName(peer, tree))", replace: "false" }],
  },
  bug(
    "catch-up-calls-faulty-node",
    "a node pauses beside one that cannot be called",
    "A catch-up tries an uncallable node for every tree.",
    [REPAIR, " || !this.node.peers.isReachable(peer)", ""],
  ),
  bug(
    "pair-needs-witness",
    "a clock steps beside a dead node",
    "One of two replicas does not serve without the other.",
    [REPAIR, "2 * skippedCount <= n", "2 * skippedCount < n"],
  ),
  bug(
    "machine-confirms-own-clock",
    "a machine with five nodes boots two hours behind",
    "Each process has a vote on the time.",
    ["cluster/local/clocks/clock-sample.ts", "HOST_COUNT_MIN = 2", "HOST_COUNT_MIN = Infinity"],
  ),
  bug(
    "default-host-is-a-machine",
    "nodes with one host name outvote a wrong clock",
    "The nodes of a rack without host names share a vote.",
    ["gossip/voters.ts", "names.size === 1 || ", ""],
  ),
  bug(
    "machine-confirms-own-verdict",
    "a machine with three nodes hears no datagrams",
    "A node believes two accusers of one host.",
    ["gossip/accusers.ts", "this.#table.voters.areIndependent(last.by, by)", "last.by !== by"],
  ),
  bug(
    "machine-convicts-alone",
    "the verdicts of one machine arrive before the refutation",
    "Two accusers of one host get a third node declared down.",
    ["gossip/member-states.ts", "this.table.voters.areIndependent(accuser, by)", "accuser !== by"],
  ),
  bug(
    "machine-confirms-by-hints",
    "a deaf machine cannot deliver its hints",
    "Hints on the host of the accuser confirm its verdict.",
    [SYNCING, "voters.areIndependent(node, accuser)", "node !== accuser"],
  ),
  bug(
    "broken-links-by-process",
    "a machine with most of the nodes cannot be called",
    "Broken links with one host count once for each node.",
    ["cluster/membership/gossip-service.ts", "this.view.voters.of(id)", "id"],
  ),
  bug(
    "rollback-check-waits",
    "a reverted disk boots two hours behind",
    "The check for a rollback waits for the clock and the hints.",
    [SYNCING, "if (this.node.time.horizon.isDiskInDoubt) await checkDisk(this.node);", ""],
  ),
  bug(
    "unchecked-disk-vouches",
    "a reverted disk cannot ask for the horizon",
    "A node vouches before the check for a rollback has ended.",
    [
      "cluster/repair/tombstones/partition-facts.ts",
      "this.node.time.horizon.isDiskInDoubt ? 0 : ",
      "",
    ],
  ),
  bug(
    "late-write-not-watched",
    "watchers hear of a write that arrives after gc-delay",
    "A watch skips every state that is older than gc-delay.",
    [FEED, "node.time.horizon.reachedMsAt(since)", "Infinity"],
  ),
  bug(
    "watch-by-latest-horizon",
    "watchers hear of a write that arrives after gc-delay",
    "A watch that resumes skips by the horizon of now.",
    [FEED, "node.time.horizon.reachedMsAt(since)", "node.time.horizon.reachedMs"],
  ),
  bug(
    "watch-time-stays-ahead",
    "a node starts first and three days ahead",
    "The time of the watches is never set back.",
    ["cluster/whole-buckets/watching/sequence-clock.ts", "this.#setBack(ownMs);", "{}"],
  ),
  bug(
    "scrub-round-stays-ahead",
    "a node starts first and three days ahead",
    "The scrub keeps the start of a round in the future.",
    [SCRUBBER, "this.turnsMs > this.nowMs + AHEAD_MS_MAX", "false"],
  ),
  bug(
    "future-table-not-scrubbed",
    "a table that is dated ahead is due for the scrub",
    "A table that is dated ahead counts as just verified.",
    [SCRUBBER, "recordedMs > this.nowMs + AHEAD_MS_MAX", "false"],
  ),
  bug(
    "clocks-apart-not-reported",
    "clocks that are 9 s off in both directions are reported",
    "Only clocks beyond the tolerated skew are reported.",
    ["cluster/local/clocks/clock-check.ts", "WARNED_SHARE = 0.5", "WARNED_SHARE = 2"],
  ),
];
