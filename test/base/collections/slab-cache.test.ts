import { describe, expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { SlabCache } from "../../../src/base/collections/slab-cache.ts";

const hitOf = (cache, key) =>
  cache.find(key) ? cache.ring.bytes.slice(cache.ring.start, cache.ring.end) : undefined;

describe("SlabCache", () => {
  test("a hit is the value that was added last, through many rounds of the ring", () => {
    for (let seed = 0; seed < 20; seed++) {
      const prng = new Prng(`slabs/${seed}`);
      const bytesMax = prng.pick([2048, 5000, 20_000, 100_000]);
      const keys = Array.from(
        { length: 60 },
        (_, at) => (at - 30) * prng.pick([1, 2 ** 24, 2 ** 47]),
      );
      const cache = new SlabCache(bytesMax);
      const twin = new Map();
      let hits = 0;
      for (let step = 0; step < 3000; step++) {
        const key = prng.pick(keys);
        if (prng.chance(0.4)) {
          twin.set(key, prng.bytes(prng.below(prng.pick([1, 100, bytesMax / 6]))));
          cache.add(key, twin.get(key));
        } else if (prng.chance(0.002)) {
          cache.clear();
          twin.clear();
        } else {
          const hit = hitOf(cache, key);
          if (hit !== undefined && ++hits > 0) expect(hit).toEqual(twin.get(key));
        }
        expect(cache.heldBytes).toBeLessThanOrEqual(bytesMax);
      }
      expect(hits).toBeGreaterThan(30);
    }
  });

  test("nearly all entries that fit are kept, and an entry in use outlives the others", () => {
    const cache = new SlabCache(1 << 20);
    const value = new Uint8Array(2000);
    for (let key = 0; key < 5000; key++) {
      cache.add(key, value);
      expect(cache.find(0)).toBe(true);
    }
    const newest = Array.from({ length: 350 }, (_, age) => 4999 - age);
    expect(newest.filter((key) => cache.find(key)).length).toBeGreaterThan(340);
    expect(cache.find(1)).toBe(false);
  });

  test("memory is taken as the cache fills, and given back by clear()", () => {
    const cache = new SlabCache(8 * 2 ** 30);
    expect([cache.find(0), cache.heldBytes]).toEqual([false, 0]);
    const small = new SlabCache(1 << 20);
    small.add(1, new Uint8Array(10));
    expect(small.heldBytes).toBeLessThan((1 << 20) / 5);
    small.clear();
    expect([small.find(1), small.heldBytes]).toEqual([false, 0]);
  });
});
