import { expect, test } from "bun:test";
import { mergeInto } from "../../../src/storage/compaction/compaction.ts";
import { joinIfTiny } from "../../../src/storage/compaction/join-level-0.ts";
import { KEY_COUNT, WriteModel } from "../../harness/scale/write-model.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { runHotValues } from "./hot-values.scenes.ts";

const MIB = 2 ** 20;
const TINY = { sequences: [7, 8, 9, 10], tableMib: 1, baseMib: 100 };

test.each([
  ["tiny tables", 0, {}],
  ["tables of ordinary size", 6, { tableMib: 5 }],
  ["tables above the maximum", 6, { tableMib: 10, baseMib: 10_000 }],
  ["one table", 6, { sequences: [10] }],
  ["an ingested table that is newer than a memtable", 6, { sequences: [8, 9, 10, 12] }],
])("level 0 with %s is merged into level %i", (_, level, traits) => {
  const { sequences, tableMib, baseMib } = { ...TINY, ...traits };
  const model = new WriteModel();
  model.add(6, [model.table(0, KEY_COUNT, baseMib * MIB)]);
  for (const largestSequence of sequences)
    model.add(0, [{ ...model.table(0, KEY_COUNT, tableMib * MIB), largestSequence }]);
  const { levels } = model;
  const step = mergeInto(levels, 0, levels.tables[0], 6);
  expect(joinIfTiny(step, { levels, flushedSequence: 10 }, 32 * MIB).targetLevel).toBe(level);
});

test.each(freshSeeds(2))("overwrites of a few values leave the others alone (seed %i)", (seed) =>
  expect(runHotValues(seed)).toBe(""),
);
