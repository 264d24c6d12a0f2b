/** Mistakes in how Merkle trees begin, and survive a crash. */
import type { PlantedBug } from "./bugs.ts";

const JOURNAL = "cluster/repair/anti-entropy/merkle-journal.ts";

export const TREES: readonly PlantedBug[] = [
  {
    name: "empty-partition-without-tree",
    what: "A partition that a higher replication factor brings gets its trees only with its first record.",
    foundBy: "more copies",
    edits: [
      {
        file: "cluster/repair/anti-entropy/anti-entropy.ts",
        find: "if (this.trees.bucketsChanged()) holdAll();",
        replace: "this.trees.bucketsChanged();",
      },
    ],
  },
  {
    name: "mapped-after-crash",
    what: "A start after a crash maps its SSTables before they are verified.",
    foundBy: "crash maps",
    edits: [
      {
        file: "storage/store.ts",
        find: 'owner.wasClean ? options.readMode : "read"',
        replace: "options.readMode",
      },
    ],
  },
  {
    name: "journal-replayed-twice",
    what: "A start replays the changes that a saved tree contains already.",
    foundBy: "trees",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-store.ts",
        find: "loaded === undefined || sequence <= loaded.sequence",
        replace: "loaded === undefined",
      },
    ],
  },
  {
    name: "journal-slot-and-page",
    what: "A start replays the slots whose changes are in a page too.",
    foundBy: "trees",
    edits: [
      {
        file: JOURNAL,
        find: "if (changes.some(({ sequence }) => sequence < pagedBelow)) return;",
        replace: "",
      },
    ],
  },
  {
    name: "journal-slots-reused",
    what: "A start overwrites the slots before their changes are in a page.",
    foundBy: "trees",
    edits: [
      { file: JOURNAL, find: "private nextSlot = SLOT_COUNT;", replace: "private nextSlot = 0;" },
    ],
  },
  {
    name: "journal-page-rolled-back",
    what: "The changes of a page that a full disk has rolled back are not written again.",
    foundBy: "trees",
    edits: [{ file: JOURNAL, find: "      values.push(value);\n", replace: "" }],
  },
  {
    name: "rollback-heard-late",
    what: "The trees hear of a rollback only from its writers, when its sequences may be in use again.",
    foundBy: "trees",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-index.ts",
        find: "      this.saver.rolledBack();\n      this.takenBack();",
        replace: "      this.saver.rolledBack();",
      },
    ],
  },
  {
    name: "replayed-tree-not-saved",
    what: "A tree counts as saved after the journal was replayed onto it, and the journal is deleted.",
    foundBy: "trees",
    edits: [
      {
        file: "cluster/repair/anti-entropy/merkle-partition.ts",
        find: "if (!isChanged) this.unsavedFrom",
        replace: "this.unsavedFrom",
      },
    ],
  },
  {
    name: "chunks-keep-their-tree",
    what: "A new replication factor rebuilds no tree whose partition has only chunks of the bucket.",
    foundBy: "trees",
    edits: [
      {
        file: "cluster/repair/anti-entropy/factor-changes.ts",
        find: "[name, chunkBucketOf(name)]",
        replace: "[name]",
      },
    ],
  },
];
