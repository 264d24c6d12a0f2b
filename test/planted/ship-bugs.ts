/** Mistakes in the ingestion of tables, and in filling a new replica with them. */
import type { PlantedBug } from "./bugs.ts";

const INGESTION = "storage/ingest/ingestion.ts";
const SHIPPED = "cluster/membership/layout/shipped-table.ts";

const IN_THE_STORE: readonly PlantedBug[] = [
  {
    name: "ingested-below-delete",
    what: "A key whose newest entry is a delete counts as absent, so its ingested value is hidden.",
    foundBy: "ingestion",
    edits: [
      {
        file: INGESTION,
        find: "return this.reader.hasEntry(this.tables.views.current, key);",
        replace: `const { views, ports } = this.tables;
    return this.reader.get(views.current, key, ports.clock, { record() {} }) !== undefined;`,
      },
    ],
  },
  {
    name: "ingested-over-write",
    what: "An entry goes into the table although its key was written after it had been taken.",
    foundBy: "ingestion",
    edits: [
      {
        file: INGESTION,
        find: "const leftOut = superseded.slice(0, count);",
        replace: "const leftOut = new Uint8Array(count);",
      },
    ],
  },
  {
    name: "ingested-sequence-unsynced",
    what: "In mode os a table is installed before the log has its sequence on disk.",
    foundBy: "ingestion",
    edits: [
      { file: INGESTION, find: `if (options.fsync === "os") await this.syncLog();`, replace: "" },
    ],
  },
  {
    name: "ingested-into-snapshot",
    what: "A table gets its sequence while a disk snapshot waits for its flush.",
    foundBy: "ingestion",
    edits: [
      {
        file: INGESTION,
        find: "while (this.snapshots.flushing !== undefined) await this.snapshots.flushing;",
        replace: "",
      },
    ],
  },
];

const IN_THE_CLUSTER: readonly PlantedBug[] = [
  {
    name: "superseded-in-tree",
    what: "The Merkle tree counts a shipped record that a write has kept out of the table.",
    foundBy: "shipping",
    edits: [
      {
        file: SHIPPED,
        find: "for (const { key, value } of this.pending.superseded()) this.toggle(key, value);",
        replace: "",
      },
    ],
  },
  {
    name: "watch-passes-table",
    what: "A watch goes on from the sequence of a table that is not visible yet.",
    foundBy: "shipping",
    edits: [
      {
        file: "cluster/whole-buckets/watching/change-feed.ts",
        find: "store.whenComplete(here.sequence)",
        replace: "store.whenDurable(here.sequence)",
      },
    ],
  },
  {
    name: "shipped-never-due",
    what: "The collector does not hear when shipped records expire.",
    foundBy: "shipping",
    edits: [
      {
        file: SHIPPED,
        find: "this.diedAtMs = Math.min(this.diedAtMs, deathOf(record));",
        replace: "",
      },
    ],
  },
  {
    name: "tree-saved-before-table",
    what: "A Merkle tree is saved while a table is written, and is believed after a crash.",
    foundBy: "shipping",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-partition.ts",
        find: ` && this.install === "none"`,
        replace: "",
      },
    ],
  },
];

export const SHIPPING: readonly PlantedBug[] = [...IN_THE_STORE, ...IN_THE_CLUSTER];
