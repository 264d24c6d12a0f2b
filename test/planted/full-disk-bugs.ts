/** Mistakes that keep dead data on the disks, or that free it too eagerly. */
import type { PlantedBug, RunName } from "./bugs.ts";

const RESERVE = "cluster/local/node/disk-reserve.ts";
const SENDER = "cluster/repair/handoff/hint-sender.ts";
const KEEPER = "cluster/repair/horizon/horizon-keeper.ts";

function bug(
  name: string,
  what: string,
  [file, find, replace]: readonly [string, string, string],
  foundBy: RunName = "full disks",
): PlantedBug {
  return { name, what, foundBy, edits: [{ file, find, replace }] };
}

export const FULL_DISK_BUGS: readonly PlantedBug[] = [
  bug("tombstone-admitted-as-put", "A replica below its reserve refuses tombstones.", [
    RESERVE,
    "isDeletion(decoded(encoded)) || ",
    "",
  ]),
  {
    ...bug("compaction-never-fits", "A full node repeats a compaction for which it has no room.", [
      "storage/compaction/fit-compaction.ts",
      "levelBytes(inputs) <= freeBytes * FREE_SHARE_MAX",
      "true",
    ]),
    foundBy: "large merges",
    scenario: "aFullDiskMergesInSmallerSteps",
  },
  bug("ticket-admitted-as-put", "A replica below its reserve refuses to mark chunks as unused.", [
    RESERVE,
    " || isTicketKey(internalKey) ?",
    " ?",
  ]),
  bug(
    "confirmation-admitted-as-put",
    "Strong keys cannot be read in a new term below the reserve.",
    [RESERVE, " || isHeld", ""],
  ),
  bug("command-uses-reserve", "Any Redis command may write into the reserve.", [
    "cluster/local/replica/replica.ts",
    'this.store.expectRoomFor("put");',
    ";",
  ]),
  bug(
    "missed-write-refused",
    "A full replica refuses the live values that the horizon waits for.",
    [RESERVE, 'return "repair";', 'return "put";'],
  ),
  {
    ...bug(
      "expiring-write-refused",
      "A trickle of expiring values keeps the horizon from a full replica.",
      [RESERVE, "horizon.isOverdue &&", "false &&"],
      "full nodes",
    ),
    scenario: "horizonPassesRenewedValue",
  },
  {
    ...bug(
      "horizon-waits-for-expired",
      "The horizon waits until a full replica has stored expired values.",
      [RESERVE, "return isKept &&", "return false &&"],
      "full nodes",
    ),
    scenario: "horizonBesideFullNode",
  },
  bug("full-replica-skips-live", "The horizon passes a live value that a full replica lacks.", [
    RESERVE,
    "deathOf(encoded) >= node.nowMs() - node.config.driftMaxMs",
    "false",
  ]),
  bug(
    "full-replica-skips-overwrite",
    "The horizon passes an overwrite whose old value a full replica holds.",
    [RESERVE, "storedAt(node, internalKey)?.length !== 0", "false"],
  ),
  bug(
    "hint-waits-for-full-target",
    "A fallback node keeps its hints until a full replica has room.",
    [SENDER, 'outcomes.includes("full")', "false"],
  ),
  bug(
    "hint-bypass-drops-third-copy",
    "A hint of a live value is dropped when a majority of the replicas has it.",
    [SENDER, "!this.mustStay(stored)", "true"],
  ),
  {
    name: "hint-bypass-leaves-one-copy",
    what: "A hint of a live value is dropped when one replica has it.",
    foundBy: "full disks",
    edits: [
      { file: SENDER, find: "needed = Math.floor(owners.length / 2) + 1", replace: "needed = 1" },
      { file: SENDER, find: "!this.mustStay(stored)", replace: "true" },
    ],
  },
  {
    name: "full-disk-waits-for-a-tenth",
    what: "A full node compacts only if a tenth of it is dead.",
    foundBy: "storage/reclaim/reclaimer.test.ts",
    scenario: "a disk that refuses puts frees less than a tenth",
    edits: [
      {
        file: "storage/compaction/idle-compaction.ts",
        find: 'this.space.state !== "ok" &&',
        replace: "false &&",
      },
      {
        file: "storage/reclaim/reclaimer.ts",
        find: "bytesMin = isFull",
        replace: "bytesMin = false",
      },
    ],
  },
  bug(
    "first-round-waits",
    "After a restart, the horizon waits for its regular rounds.",
    [KEEPER, "this.#sinceMs >= wantedMs", "true"],
    "short lives",
  ),
  bug(
    "horizon-age-restarts",
    "The age of a missing horizon counts from the start of the process.",
    [KEEPER, "Math.min(firstOwnedMs, node.nowMs())", "node.nowMs()"],
    "short lives",
  ),
  bug(
    "first-chunk-sweep-waits",
    "After a restart, the first sweep of chunks waits for an hour.",
    ["cluster/keys/large/chunk-sweep.ts", "node.store.isNew", "true"],
    "short lives",
  ),
  bug(
    "expired-hint-leaves-one-copy",
    "A hint of an expired value is dropped when one replica has it.",
    [SENDER, "needed = Math.floor(owners.length / 2) + 1", "needed = 1"],
  ),
  {
    ...bug(
      "full-node-waits-for-hints",
      "A full node stays syncing until it has stored the hints that it refuses.",
      ["cluster/membership/syncing.ts", 'return !store.hasRoomFor("put") &&', "return false &&"],
      "full nodes",
    ),
    scenario: "fullNodesServeAgain",
  },
  {
    ...bug(
      "full-node-keeps-small-values",
      "A full node trims only the values of the index by expiry.",
      ["cluster/repair/tombstones/expiry-sweep.ts", "await this.#searchWhileFull();", ""],
      "full nodes",
    ),
    scenario: "smallValueIsTrimmed",
  },
  bug(
    "full-manifest-stops-store",
    "A store stops after a minute without space for its manifest.",
    ["storage/write-path.ts", "attemptsMax = Infinity", "attemptsMax = START_ATTEMPTS_MAX"],
    "full manifest",
  ),
  bug(
    "full-manifest-refuses-for-ever",
    "A store still refuses writes when its manifest has space again.",
    ["storage/write-path.ts", "this.unlisted.delete(id);", ""],
    "full manifest",
  ),
];
