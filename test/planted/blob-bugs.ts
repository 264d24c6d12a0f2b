/** Mistakes with the blobs of ordinary buckets. */
import type { Edit, PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

function bug(name: string, what: string, scenario: string, edit: Edit): PlantedBug {
  return { name, what, foundBy: "blobs", scenario, edits: [edit] };
}

function snapshotBug(name: string, what: string, scenario: string, replace: string): PlantedBug {
  const edit = {
    file: "storage/disk-snapshots.ts",
    find: "this.keptBytes < this.space.spareBytes",
    replace,
  };
  return { name, what, foundBy: "snapshots and space", scenario, edits: [edit] };
}

export const BLOB_BUGS: readonly PlantedBug[] = [
  snapshotBug(
    "any-snapshot-pauses-reclaiming",
    "Rotating node snapshots pause reclaiming for ever.",
    "rotatingSnapshotsReturnTheSpace",
    "false",
  ),
  snapshotBug(
    "snapshot-takes-all-room",
    "Reclaiming beside a node snapshot leaves no room for writes.",
    "aSnapshotLeavesHalfOfTheRoom",
    "true",
  ),
  bug(
    "shrunk-values-uncounted",
    "The tombstone of a large value counts as any other put.",
    "expiredValuesReturnTheirSpace",
    {
      file: "storage/reclaim/table-sample.ts",
      find: "if (newerBytes === undefined) {",
      replace: "if (newerBytes !== 0) {",
    },
  ),
  bug(
    "restart-forgets-shrunk-values",
    "A starting store assumes that no value is hidden.",
    "spaceReturnsAfterARestart",
    {
      file: "storage/reclaim/table-sample.ts",
      find: "const query = pointsIn(",
      replace:
        "if (table.createdMs < (this.firstMs ??= this.#tables.ports.clock.wallMs())) continue;\nconst query = pointsIn(",
    },
  ),
  bug("small-blobs-pile-up", "Compaction never joins small blobs.", "smallBlobsAreJoined", {
    file: "storage/compaction/compactor.ts",
    find: "?? this.crowdedBlobs(compaction)",
    replace: "?? new Set()",
  }),
  bug(
    "hot-key-fills-blob",
    "Every version of a hot key is compressed into the blob.",
    "aHotKeyStaysInTheMemtable",
    {
      file: "storage/memory/memtable.ts",
      find: "last !== 0 && this.firstOf(last) !== last",
      replace: "false",
    },
  ),
  bug(
    "blobs-share-cache-keys",
    "The cache finds a value by its offset alone.",
    "aHotKeyStaysInTheMemtable",
    {
      file: "storage/blobs/blob-reader.ts",
      find: "this.cacheKeys.get(blobId) ??",
      replace: "this.cacheKeys.values().next().value ??",
    },
  ),
  bug(
    "full-disk-keeps-blob-garbage",
    "A full disk rewrites only sparse blobs.",
    "aFullDiskRewritesDenseBlobs",
    {
      file: "storage/reclaim/reclaimer.ts",
      find: "WHEN_FULL = 0.9",
      replace: "WHEN_FULL = 0.5",
    },
  ),
  bug(
    "resting-store-keeps-garbage",
    "A store never counts as resting.",
    "anOldNodeShrinksAfterGrowth",
    {
      file: "storage/reclaim/reclaimer.ts",
      find: "spanMs < REST_MS",
      replace: "true",
    },
  ),
  bug(
    "sample-ignores-blobs",
    "Only the files of the tables are sampled.",
    "aDeletedPrefixReturnsItsSpace",
    {
      file: "storage/reclaim/table-sample.ts",
      find: "draw(dataBytesOf(metadata) - fileBytes)",
      replace: "[]",
    },
  ),
  bugOfTest(
    "size-omits-unflushed-blob",
    "The size of a store leaves out the values in the blob of its log.",
    [
      "storage/blobs/log-blob.test.ts",
      "the used bytes include the values that are not flushed yet",
    ],
    ["storage/store", "this.ranges.unflushedBytes", "writePath.log.currentBytes"],
  ),
];
