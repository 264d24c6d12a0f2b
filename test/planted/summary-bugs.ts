/** Mistakes in the block summaries of SSTables, and in the scans that skip blocks by them. */
import type { PlantedBug } from "./bugs.ts";

const SUMMARY = "storage/table/block-summary.ts";

export const SUMMARIES: readonly PlantedBug[] = [
  {
    name: "piece-unverified",
    what: "A piece of the index or of the summaries is used without its checksum.",
    foundBy: "damaged index",
    edits: [
      {
        file: "storage/table/run-directory.ts",
        find: "return crc32(piece) === this.words[2 * run + 1];",
        replace: "return true;",
      },
    ],
  },
  {
    name: "summary-has-last-expiry",
    what: "A block's summary has the expiry of its last entry, not the earliest.",
    foundBy: "summaries",
    edits: [
      {
        file: SUMMARY,
        find: "if (dueMs < this.dueMs) this.dueMs = dueMs;",
        replace: "this.dueMs = dueMs;",
      },
    ],
  },
  {
    name: "summary-has-last-sequence",
    what: "A block's summary has the sequence of its last entry, not the highest.",
    foundBy: "summaries",
    edits: [
      {
        file: SUMMARY,
        find: "if (sequence > this.sequenceMax) this.sequenceMax = sequence;",
        replace: "this.sequenceMax = sequence;",
      },
    ],
  },
  {
    name: "summary-without-deletions",
    what: "A block's summary leaves out the keys that the block deletes.",
    foundBy: "summaries",
    edits: [
      {
        file: "storage/table/table-writer.ts",
        find: `valueStart, valueEnd);
    this.summaries.add(`,
        replace: `valueStart, valueEnd);
    if (kind === PUT_ENTRY) this.summaries.add(`,
      },
    ],
  },
  {
    name: "shadowed-record-collected",
    what: "The collector takes a dead record from an old table for the current one.",
    foundBy: "summaries",
    edits: [
      {
        file: "cluster/repair/tombstones/collection-scan.ts",
        find: "return stored !== undefined && equalBytes(stored.value, record);",
        replace: "return stored !== undefined;",
      },
    ],
  },
  {
    name: "skipped-expiry-forgotten",
    what: "A sweep notes when its partition is due again only for the records that it has read.",
    foundBy: "summaries",
    edits: [
      {
        file: "cluster/repair/tombstones/collection-scan.ts",
        find: "{ wants: isDue }",
        replace: "{ wants: (dueMs) => dueMs < diedBeforeMs }",
      },
    ],
  },
];
