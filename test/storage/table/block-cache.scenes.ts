/** Lookups and iterators hold their values while other lookups overwrite the block cache. No value may change. */
import { equalBytes } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { zstdCompression } from "../../../src/bun/compression.ts";
import { hashKey } from "../../../src/kernels/kernels.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { EntryLookup } from "../../../src/storage/iterators/entry-iterator.ts";
import { BlockCache } from "../../../src/storage/table/block-cache.ts";
import { TableIterator } from "../../../src/storage/table/table-iterator.ts";
import { Table } from "../../../src/storage/table/table.ts";
import { put, reading, writeTable } from "./support.ts";
import type { Scenes } from "../../planted/scenes.ts";

const ENTRY_COUNT = 300;
const STEPS = 600;

function lookUp(table, key) {
  const words = new Uint32Array(4);
  hashKey(key, 0, key.length, words);
  const result = new EntryLookup();
  table.get(key, ...words, result);
  return result;
}

function seek(table, key) {
  const iterator = new TableIterator(table);
  iterator.seek(key);
  return iterator;
}

/** What is wrong, "" for nothing. */
export function runBlockCache(seed) {
  const prng = new Prng(seed);
  const disk = new SimDisk();
  const cache = new BlockCache(prng.pick([8, 16, 64]) * 1024);
  const tables = [1, 2].map((id) => {
    const entries = Array.from({ length: ENTRY_COUNT }, (_, at) =>
      put(`k${1000 + at}`, 1, `${id}:${at}.`.repeat(prng.between(1, 60))),
    );
    const compression = prng.chance(0.8) ? zstdCompression : undefined;
    const metadata = writeTable(disk, id, entries, { compression, blockBytes: 512 });
    const options = { mode: prng.pick(["map", "read"]), cache, ...reading(disk) };
    return { entries, table: Table.open(disk, metadata, options) };
  });
  const held = Array.from({ length: STEPS }, () => {
    const { entries, table } = prng.pick(tables);
    const { key, value } = entries[prng.below(prng.pick([10, ENTRY_COUNT]))];
    if (prng.chance(0.002)) cache.slabs.clear();
    return { value, found: (prng.chance(0.8) ? lookUp : seek)(table, key) };
  });
  const step = held.findIndex(
    ({ value, found }) =>
      !equalBytes(found.valueBytes.subarray(found.valueStart, found.valueEnd), value),
  );
  return step < 0 ? "" : `the value of step ${step} is wrong at the end`;
}

export const NAMED_SCENES: Scenes = {
  "block cache": (seed) => runBlockCache(seed),
};
