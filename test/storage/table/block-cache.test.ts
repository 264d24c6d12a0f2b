import { describe, expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { BlockCache } from "../../../src/storage/table/block-cache.ts";
import { runBlockCache } from "./block-cache.scenes.ts";

describe("BlockCache", () => {
  test("values and iterators outlive their blocks in the cache", () => {
    for (let seed = 0; seed < 10; seed++) expect(runBlockCache(seed)).toBe("");
  });

  test("stays within its bytes, whatever is added", () => {
    const prng = new Prng("cache");
    const cache = new BlockCache(100_000);
    const table = cache.tableKey();
    let hits = 0;
    for (let i = 0; i < 5000; i++) {
      const index = prng.below(300);
      if (cache.get(table, index) !== undefined) hits++;
      else cache.add(table, index, new Uint8Array(prng.below(20_000)));
      expect(cache.slabs.heldBytes).toBeLessThanOrEqual(100_000);
    }
    expect(hits).toBeGreaterThan(0);
  });

  test("keeps a block and its stub apart", () => {
    const cache = new BlockCache(100_000);
    const [first, second] = [cache.tableKey(), cache.tableKey()];
    cache.add(first, 0, new Uint8Array(1));
    cache.addStub(first, 0, new Uint8Array(2));
    cache.addStub(second, 7, new Uint8Array(3));
    expect(cache.get(first, 0)).toHaveLength(1);
    expect(cache.getStub(first, 0)).toHaveLength(2);
    expect(cache.getStub(second, 7)).toHaveLength(3);
    expect(cache.get(second, 7)).toBeUndefined();
    expect(cache.getStub(second, 0)).toBeUndefined();
  });

  test("a block that was used outlives those that were not", () => {
    const cache = new BlockCache(10_000);
    const table = cache.tableKey();
    for (let index = 0; index < 100; index++) {
      cache.add(table, index, new Uint8Array(800));
      expect(cache.get(table, 0)).toBeDefined();
    }
    expect(cache.get(table, 50)).toBeUndefined();
    expect(cache.get(table, 99)).toBeDefined();
  });

  test("tables do not share blocks, and a cache of zero bytes keeps none", () => {
    const cache = new BlockCache(10_000);
    const [first, second] = [cache.tableKey(), cache.tableKey()];
    cache.add(first, 1, new Uint8Array([1]));
    expect(cache.get(second, 1)).toBeUndefined();
    const none = new BlockCache(0);
    none.add(none.tableKey(), 0, new Uint8Array(0));
    expect([none.get(0, 0), none.slabs.heldBytes]).toEqual([undefined, 0]);
  });

  test("one large block does not drive out the rest", () => {
    const cache = new BlockCache(10_000);
    const table = cache.tableKey();
    cache.add(table, 0, new Uint8Array(100));
    cache.add(table, 1, new Uint8Array(9000));
    expect([cache.get(table, 0)?.length, cache.get(table, 1)]).toEqual([100, undefined]);
  });
});
