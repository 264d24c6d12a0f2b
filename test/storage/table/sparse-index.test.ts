import { describe, expect, test } from "bun:test";
import { hex } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { hashKey } from "../../../src/kernels/kernels.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { RUN_BLOCKS } from "../../../src/storage/table/run-directory.ts";
import { TableFile } from "../../../src/storage/table/table-file.ts";
import { TableIterator } from "../../../src/storage/table/table-iterator.ts";
import { runDamagedIndex } from "./damaged-index.scenes.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { backwards, forwards, openTable, randomEntries, showAll, writeTable } from "./support.ts";

const seed = freshSeed();

test(`a flipped bit behind the data blocks never gives a wrong answer (seed ${seed})`, () => {
  expect(runDamagedIndex(seed)).toBe("");
});

function tagOf(key) {
  const words = new Uint32Array(4);
  hashKey(key, 0, key.length, words);
  return words[2] & 0xffff;
}

/** The first byte of a value is its due time; an empty value is never due. */
const dueOf = (_key, _start, _end, bytes, start, end) => (start < end ? bytes[start] : Infinity);

describe.each([
  [1, "map"],
  [2, "map"],
  [2, "read"],
] as const)(`SparseIndex of version %d, by %s (seed ${seed})`, (version, mode) => {
  const prng = new Prng(seed);
  const disk = new SimDisk();
  const entries = randomEntries(prng, { count: 1500 });
  const metadata = writeTable(disk, 1, entries, { blockBytes: 100, version, dueOf });
  const table = openTable(disk, metadata, mode);
  const { index } = table;

  test("answers as the whole index does", () => {
    const whole = TableFile.open(disk, metadata).readIndex();
    expect(index.blockCount).toBeGreaterThan(4 * RUN_BLOCKS);
    const blocks = Array.from({ length: whole.blockCount }, (_, block) => block);
    const others = randomEntries(prng, { count: 300 }).map(({ key }) => key);
    const keys = [...others, ...blocks.map((block) => whole.separator(block))];
    const answersOf = (of) => [
      keys.map((key) => [of.find(key), of.findBefore(key)]),
      blocks.map((block) => [of.blockOffset(block), of.blockEnd(block), hex(of.separator(block))]),
    ];
    expect(answersOf(index)).toEqual(answersOf(whole));
  });

  test("lets an iterator cross the runs in both directions", () => {
    expect(showAll(forwards(new TableIterator(table)))).toEqual(showAll(entries));
    expect(showAll(backwards(new TableIterator(table)))).toEqual(showAll(entries).reverse());
  });

  const tags = new Set(entries.slice(0, 20).map(({ key }) => tagOf(key)));
  test.each([
    ["due time", { wants: (dueMs) => dueMs < 3 }, ({ value }) => value[0] < 3],
    ["sequence", { wants: (_, most) => most > 2 ** 50 }, ({ sequence }) => sequence > 2 ** 50],
    [
      "tag",
      { wants: () => true, wantsTag: (tag) => tags.has(tag) },
      ({ key }) => tags.has(tagOf(key)),
    ],
  ])(
    "selects by %s exactly the blocks with such an entry, or all without summaries",
    (_, selection, isWanted) => {
      const runs = Array.from({ length: index.directory.runCount }, (_none, run) => run);
      const selected = runs.flatMap((run) => index.selectedBlocks(run, selection));
      const wanted = [...new Set(entries.filter(isWanted).map(({ key }) => index.find(key)))];
      if (version === 1) expect(selected.length).toBe(index.blockCount);
      else expect(selected).toEqual(wanted);
    },
  );
});
