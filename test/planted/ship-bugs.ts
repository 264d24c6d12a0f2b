/** Mistakes in the work on key ranges, and in filling, dropping and catching up a replica. */
import type { PlantedBug, RunName } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const INGESTION = "storage/ingest/ingestion.ts";
const UNPACK = "cluster/membership/shipping/unpack-pages.ts";
const VERDICTS = "cluster/membership/shipping/leaf-verdicts.ts";
const HANDOVER = "cluster/membership/layout/handover.ts";
const DROP = "storage/compaction/range-drop.ts";
const SHIPPED = "cluster/membership/shipping/shipped-table.ts";

const IN_THE_STORE: readonly PlantedBug[] = [
  {
    name: "ingested-below-delete",
    what: "A key whose newest entry is a delete counts as absent, so its ingested value is hidden.",
    foundBy: "ingestion",
    edits: [
      {
        file: "storage/ingest/table-filler.ts",
        find: "return compareBytes(stored.key, key) > 0;",
        replace:
          "return compareBytes(stored.key, key) > 0 || (stored.isValid && !stored.isVisible);",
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
        find: ".slice(0, table.entries.count);",
        replace: ".slice(0, table.entries.count).map((mark) => mark & 2);",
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
        find: "{ key, value } of this.#pending.superseded()",
        replace: "{ key, value } of []",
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
        file: UNPACK,
        find: "summary.diedAtMs = Math.min(summary.diedAtMs, deathMs);",
        replace: "",
      },
    ],
  },
  {
    name: "tree-saved-before-table",
    what: "A Merkle tree is saved while a table is written, and is believed after a crash.",
    foundBy: "save beside a table",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-partition.ts",
        find: ` && this.install === "none"`,
        replace: "",
      },
    ],
  },
];

type Row = readonly [name: string, what: string, file: string, find: string, replace: string];

function bugOf([name, what, file, find, replace]: Row, foundBy: RunName): PlantedBug {
  return { name, what, foundBy, edits: [{ file, find, replace }] };
}

const inRanges = (...row: Row): PlantedBug => bugOf(row, "ingestion");
const moving = (scenario: string, ...row: Row): PlantedBug => ({
  ...bugOf(row, "moving replicas"),
  scenario,
});

const IN_RANGES: readonly PlantedBug[] = [
  inRanges(
    "write-during-fill-unnoted",
    "A key that is written while a worker fills the table stays in it.",
    "storage/ingest/pending-table.ts",
    "for (const key of this.#noted.splice(0)) this.written(key);",
    "",
  ),
  inRanges(
    "range-without-deletes",
    "A worker reads a range without the delete entries of the memtables.",
    "storage/range/range-parts.ts",
    "block.add(key,",
    "if (kind === 0 || !withValues) block.add(key,",
  ),
  inRanges(
    "range-beyond-its-tables",
    "A range goes on behind the last table that its worker has.",
    "storage/range/range-parts.ts",
    "overlapping.slice(0, LEVEL_TABLES_MAX)",
    "overlapping.slice(0, 1)",
  ),
  inRanges(
    "reader-awaits-one-table",
    "A reader waits only for the last of several tables that are written.",
    INGESTION,
    "[...this.reserved, reservation]",
    "[reservation]",
  ),
  inRanges(
    "drop-from-the-top",
    "A drop takes the newest entries first, and older values return.",
    DROP,
    "tables.findLastIndex(",
    "tables.findIndex(",
  ),
  {
    ...inRanges(
      "drop-newest-flush-first",
      "A drop begins level 0 at its newest table.",
      DROP,
      "level === 0 ? -1 : 0",
      "0",
    ),
    foundBy: "storage/compaction/range-drop.test.ts",
    scenario: "a drop takes the oldest table first",
  },
  inRanges(
    "drop-trusts-compaction",
    "The output of any compaction counts as free of the dropped ranges.",
    DROP,
    "dropped === undefined && ",
    "false && ",
  ),
  inRanges(
    "drop-without-flush",
    "A drop leaves the entries of the memtables.",
    "storage/range/ranges.ts",
    "await this.#flusher.flushFrozen();",
    "",
  ),
  inRanges(
    "changed-block-copied",
    "A block that begins like its original gets the original's bytes.",
    "storage/table/table-writer.ts",
    " && equalBytes(original.content, content)",
    "",
  ),
];

const MOVING: readonly PlantedBug[] = [
  moving(
    "TTLs, expiry events, strong keys, counters and another n all go into tables",
    "shipped-expiry-not-indexed",
    "A new replica announces no expiry of a shipped record.",
    UNPACK,
    "this.#task.eventBuckets.has(bucket)",
    "false",
  ),
  moving(
    "old values that no sender vouches for are shipped without a vote on each",
    "no-leaf-confirmed",
    "Each old value of a replaced sender costs a vote.",
    VERDICTS,
    "confirmed[leaf] = 1;",
    "confirmed[leaf] = 0;",
  ),
  moving(
    "an old value that only its sender has is not shipped past the vote",
    "unequal-leaf-confirmed",
    "A sender vouches for a leaf in which the other replicas differ.",
    VERDICTS,
    "equal.length >= needed",
    "voters.length >= needed",
  ),
  moving(
    "an old value that only its sender has is not shipped past the vote",
    "shipped-without-verdict",
    "A worker takes an old value that no replica vouches for.",
    UNPACK,
    "needsVerdict(record, provenance) ||",
    "",
  ),
  moving(
    "TTLs, expiry events, strong keys, counters and another n all go into tables",
    "shipped-never-trimmed",
    "Shipped values get no entry in the index by expiry.",
    UNPACK,
    "if (trimMs < Infinity)",
    "if (false)",
  ),
  moving(
    "siblings in a last-write-wins bucket take the ordinary merge",
    "shipped-lww-siblings",
    "A table takes siblings that a merge would have collapsed.",
    UNPACK,
    "lwwBuckets.has(bucket)",
    "false",
  ),
  moving(
    "shipping does not wait for hints, and the handover does",
    "shipping-awaits-hints",
    "Shipping begins only when the hints are delivered.",
    HANDOVER,
    "const isShipped = await",
    "const isShipped = (await this.areHintsDelivered(new Set())) && await",
  ),
  moving(
    "shipping does not wait for hints, and the handover does",
    "hints-for-removed-node",
    "Each write during a replacement stores a hint for the lost node.",
    "cluster/keys/replicated/replication-plan.ts",
    "!this.set.view.state.removed.has(owner)",
    "true",
  ),
  moving(
    "hints that hold up a handover have no rate",
    "handover-hints-throttled",
    "Hints that hold up a handover keep their low rate.",
    "cluster/repair/handoff/hint-sender.ts",
    "isHandingOver || this.isAwaited",
    "this.isAwaited",
  ),
  moving(
    "a limit holds, and can be lifted while the transfer runs",
    "transfer-limit-ignored",
    "Pages are sent without regard to the operator's limit.",
    "cluster/peers/pacing/transfer-pace.ts",
    "if (this.bytesPerSecond === 0) return 0;",
    "return 0;",
  ),
  moving(
    "a tombstone is not collected while a table of its partition is pending",
    "collected-under-pending-table",
    "A tombstone is collected before a shipped value has met it.",
    "cluster/repair/tombstones/collect-answers.ts",
    "ingestion.isPending(internalKey)",
    "false",
  ),
  moving(
    "a worker names a damaged table, and hides what survives in a lost range",
    "lost-range-shipped",
    "A worker sends the older values that survive in a lost range.",
    "storage/range/range-parts.ts",
    "lostRanges: view.lostRanges",
    "lostRanges: []",
  ),
  moving(
    "tables are written side by side, and a compaction waits for no later one",
    "tables-starve-compaction",
    "Further tables overtake a compaction that waits.",
    "base/concurrency/one-by-one.ts",
    "last?.ended === this.#queue.ended &&",
    "last !== undefined &&",
  ),
  moving(
    "a former replica frees its space without a delete entry",
    "range-drop-keeps-actor",
    "A node keeps its actor after it has dropped partitions by range.",
    HANDOVER,
    "this.hasDropped = true;",
    "",
  ),
  moving(
    "a returning member fetches what it has missed, and compares no leaf",
    "outage-dated-by-its-loss",
    "An outage is taken to begin when its hints expire.",
    "cluster/local/hints/hint-needs-repair.ts",
    "this.accounts.of(target).oldestMs",
    "Infinity",
  ),
  moving(
    "the Merkle exchange finds what that pass has left out",
    "missed-writes-decide",
    "A returning member serves without the Merkle exchange.",
    "cluster/repair/anti-entropy/anti-entropy.ts",
    "if (await this.repairTree(tree, options, isEqual))",
    "if (missedSinceMs !== undefined || (await this.repairTree(tree, options, isEqual)))",
  ),
  moving(
    "a shipment ends although the limit pauses it for longer than a receiver waits",
    "limited-sender-is-silent",
    "A sender that waits for the limit lets its shipment lapse.",
    "cluster/membership/shipping/ship-sender.ts",
    "await this.ask(this.emptyPageAt(progress.cursor))",
    "{ ...progress }",
  ),
  moving(
    "a change is refused if its data cannot fit",
    "leave-ignores-disk-space",
    "A node leaves although its data cannot fit on the others.",
    "cluster/membership/layout/space-estimate.ts",
    "spareBytes < margin * bytes",
    "spareBytes < 0",
  ),
  moving(
    "a node with a damaged bucket table drops no replica",
    "drop-without-bucket-table",
    "A node drops the replicas of a bucket whose entry is damaged.",
    "cluster/membership/layout/layout-manager.ts",
    "this.node.cluster.copies.isIncomplete",
    "false",
  ),
  moving(
    "a node with a damaged bucket table heals the keys of every factor",
    "healing-without-bucket-table",
    "A range counts as healed without the keys of a bucket whose entry is damaged.",
    "cluster/repair/healing/healer.ts",
    "knewFactors = !copies.isIncomplete",
    "knewFactors = true",
  ),
  moving(
    "a node with a damaged bucket table catches up on every factor",
    "catch-up-without-bucket-table",
    "A node serves without the missed writes of a bucket whose entry is damaged.",
    "cluster/membership/syncing.ts",
    "this.node.cluster.copies.isIncomplete",
    "false",
  ),
  moving(
    "a node with a damaged bucket table recalls no promises yet",
    "recall-without-bucket-table",
    "A replica ends its silence without the promises for a bucket whose entry is damaged.",
    "cluster/keys/strong/recall.ts",
    "this.node.cluster.copies.isIncomplete",
    "false",
  ),
  moving(
    "a bucket can return to a node on which its drop has failed",
    "failed-drop-never-ends",
    "A node refuses the records of a bucket for good after its drop has failed.",
    "cluster/membership/layout/handover.ts",
    "if (!this.isStopped) leftOver.endAll();",
    "",
  ),
  moving(
    "a former replica hands over again if the only new one is lost",
    "layout-retires-with-last-copies",
    "A layout retires although the node that has taken over its keys was removed.",
    "cluster/membership/layout/layout-manager.ts",
    "sync < version && this.mayHoldLastCopies",
    "false",
  ),
];

const withoutEntry = (scenario: string, ...row: Row): PlantedBug => ({
  ...bugOf(row, "damaged buckets"),
  scenario,
});

const WITHOUT_ENTRY: readonly PlantedBug[] = [
  withoutEntry(
    "lost keys without another replica never look absent",
    "pieces-cut-without-bucket-table",
    "Lost keys with one replica count as healed, because their range was split before their bucket was known.",
    "cluster/repair/healing/healer.ts",
    "&& knewFactors)",
    "&& !copies.isIncomplete)",
  ),
  withoutEntry(
    "the only replica of a bucket is not passed over",
    "pass-over-without-bucket-table",
    "A node passes over the only replica of a bucket whose entry is damaged.",
    "cluster/membership/layout/pass-over.ts",
    "copies.isIncomplete",
    "false",
  ),
  withoutEntry(
    "an entry that cannot be decoded costs no replica",
    "drop-with-undecodable-entry",
    "A node drops the replicas of a bucket whose entry it cannot decode.",
    "cluster/local/buckets/bucket-properties.ts",
    " || this.damaged.size > 0",
    "",
  ),
  withoutEntry(
    "a single node takes a second",
    "join-does-not-wake-healer",
    "The join of a second node waits for a bucket table that is not being healed.",
    "cluster/repair/healing/healer.ts",
    "if (node.cluster.copies.isIncomplete) this.kick();",
    "",
  ),
];

export const SHIPPING: readonly PlantedBug[] = [
  ...IN_THE_STORE,
  ...IN_RANGES,
  ...IN_THE_CLUSTER,
  ...MOVING,
  ...WITHOUT_ENTRY,
  bugOfTest(
    "clients-starve-awaited-hints",
    "The writes of clients hold the window of the hints for a syncing node at its minimum.",
    [
      "cluster/repair/handoff/hinted-handoff.test.ts",
      "a syncing target gets more than the smallest window",
    ],
    [
      "cluster/repair/handoff/hint-sender",
      "this.isAwaited ? Math.floor(AWAITED_COUNT_MIN",
      "false ? Math.floor(AWAITED_COUNT_MIN",
    ],
  ),
  bugOfTest(
    "rolled-back-table-asserts",
    "An ingestion breaks an assertion if a full disk rolls its batch back at once.",
    ["storage/ingestion.test.ts", "a table whose batch is rolled back at once"],
    ["storage/ingest/ingestion", "    if (sequence <= before) await durable;\n", ""],
  ),
];
