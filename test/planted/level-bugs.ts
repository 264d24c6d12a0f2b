/** Mistakes in the levels of a store and in their compaction. */
import type { Edit, PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

function bug(name: string, what: string, edit: Edit): PlantedBug {
  return { name, what, foundBy: "deep store", edits: [edit] };
}

function joinBug(name: string, what: string, find: string, replace: string): PlantedBug {
  const file = "storage/compaction/join-level-0.ts";
  return { name, what, foundBy: "hot values", edits: [{ file, find, replace }] };
}

function stepBug(name: string, what: string, scenario: string, edit: Edit): PlantedBug {
  return { name, what, foundBy: "large merges", scenario, edits: [edit] };
}

const COMPACTOR = "storage/compaction/compactor.ts";

function yieldBug(
  name: string,
  what: string,
  scenario: string,
  edit: Omit<Edit, "file">,
): PlantedBug {
  return { name, what, foundBy: "busy store", scenario, edits: [{ file: COMPACTOR, ...edit }] };
}

export const LEVELS: readonly PlantedBug[] = [
  yieldBug(
    "request-takes-half",
    "A full compaction takes every other step of a store that is behind.",
    "aFullCompactionRefusesNoWrite",
    { find: "YIELDED_TURNS_MAX = 4", replace: "YIELDED_TURNS_MAX = 0" },
  ),
  yieldBug(
    "drop-takes-half",
    "Only a full compaction yields to writes, and a drop does not.",
    "aDropRefusesNoWrite",
    {
      find: "turn < YIELDED_TURNS_MAX &&",
      replace: "turn < YIELDED_TURNS_MAX && !this.dropping &&",
    },
  ),
  yieldBug(
    "request-starves",
    "A full compaction waits for as long as the store is behind.",
    "aFullCompactionEndsInAnOverloadedStore",
    { find: "YIELDED_TURNS_MAX = 4", replace: "YIELDED_TURNS_MAX = Infinity" },
  ),
  yieldBug(
    "drop-waits-for-room",
    "A drop on a full disk waits for a merge that has no room.",
    "aDropOnAFullDiskDoesNotYield",
    { find: 'YIELDED_TURNS_MAX && this.space.state === "ok"', replace: "YIELDED_TURNS_MAX" },
  ),
  stepBug(
    "step-merges-whole-level",
    "Only the free space limits a step.",
    "reclaimingTakesWrites",
    {
      file: COMPACTOR,
      find: "boundCompaction(levels, step, options)",
      replace: "step",
    },
  ),
  stepBug(
    "snapshot-unbounds-step",
    "A node snapshot lifts the bound of a step.",
    "aMergeBesideASnapshotWaitsForAllItsRoom",
    {
      file: COMPACTOR,
      find: "? bounded : undefined",
      replace: "? step : undefined",
    },
  ),
  stepBug(
    "parts-use-up-reserve",
    "The parts of a merge fill the reserve beside a node snapshot.",
    "aMergeBesideASnapshotWaitsForAllItsRoom",
    {
      file: COMPACTOR,
      find: "? bounded : undefined",
      replace: "? bounded : bounded",
    },
  ),
  joinBug(
    "join-drops-deletes",
    "A join in level 0 drops its delete entries.",
    "isBottommost: false",
    "isBottommost: true",
  ),
  joinBug(
    "join-keeps-blobs",
    "A join in level 0 keeps the blob of every flush.",
    "false, wastedBlobs }",
    "false, wastedBlobs: new Set() }",
  ),
  joinBug(
    "tiny-tables-merged-down",
    "Every four tiny flushes rewrite the base level.",
    "inputs.length < 2",
    "inputs.length < 200",
  ),
  bug("moved-table-forgotten", "A table that moves to another level counts as removed.", {
    file: "storage/table-set.ts",
    find: "new Set(edit.removed?.filter((id) => !moved.has(id)))",
    replace: "new Set(edit.removed)",
  }),
  bug("table-closed-with-level", "A table is closed with the first level that had it.", {
    file: "storage/store-view.ts",
    find: "if (this.tableUses.remove(table)) this.drop(table);",
    replace: "if (this.tableUses.remove(table) || true) this.drop(table);",
  }),
  bug("level-shared-by-length", "A view keeps a level whose number of tables is the same.", {
    file: "storage/table-set.ts",
    find: "level === shownLevels[at]",
    replace: "level.length === shownLevels[at]?.length",
  }),
  bug("level-0-passes-level", "Level 0 goes to the base level past a level that has tables.", {
    file: "storage/compaction/pick-compaction.ts",
    find: "Math.min(baseLevel, nextUsedLevel(levels, 0))",
    replace: "baseLevel",
  }),
  bug("level-0-sinks", "Level 0 sinks into an empty level as the disjoint levels do.", {
    file: "storage/compaction/pick-compaction.ts",
    find: "if (sourceLevel < 1) return undefined;",
    replace: "if (sourceLevel < 0) return undefined;",
  }),
  bug("pushed-deletions-dropped", "Deletions that are pushed down are dropped a level early.", {
    file: "storage/compaction/compaction.ts",
    find: "isNothingBelow(levels, targetLevel, inputs);",
    replace: "isNothingBelow(levels, targetLevel + 1, inputs);",
  }),
  {
    ...bug(
      "upgrade-drops-deletions",
      "A table that is rewritten in its level loses its deletions.",
      {
        file: "storage/compaction/compaction.ts",
        find: "isNothingBelow(levels, level, inputs);",
        replace: "true;",
      },
    ),
    foundBy: "table upgrade",
  },
  bug("level-0-in-steps", "A full compaction takes the newest tables of level 0 first.", {
    file: "storage/compaction/pick-full.ts",
    find: "level === 0 ? tables : runFrom(",
    replace: "runFrom(",
  }),
  bugOfTest(
    "header-gap-too-short",
    "A block leaves two bytes for the first varint that needs three.",
    ["kernels/block-encoder.test.ts", "each varint of an entry is right"],
    ["kernels/block-kernels", "value < 0x4000", "value <= 0x4000"],
  ),
];
