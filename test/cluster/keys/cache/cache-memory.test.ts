import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { CacheMemory } from "../../../../src/cluster/keys/cache/cache-memory.ts";
import { CACHE_POLICIES } from "../../../../src/quorum/operation.ts";
import { CacheTwin } from "../../../support/models/cache-twin.ts";

const START_MS = Date.UTC(2026, 0, 1);
const hashOf = (key) => Bun.hash.xxHash32(key) | 0;

/** Two keys in three have hashes of which the index sees the same. */
const crowdedHashOf = (key) => (hashOf(key) % 3 === 0 ? hashOf(key) : hashOf(key) & 0x7fff0003);

test.each(CACHE_POLICIES)("%s: a cache holds what its slow twin holds, step by step", (policy) => {
  for (const seed of ["a", "b", "c"]) {
    const prng = new Prng(`${policy}/${seed}`);
    const bytesMax = 65_536 + prng.below(40_000);
    const cache = new CacheMemory(bytesMax, policy);
    const twin = new CacheTwin(cache["memory"].blockCount, policy);
    let nowMs = START_MS;
    for (let step = 0; step < 2500; step++) {
      nowMs += prng.below(300);
      const key = `key-${Math.floor(prng.float() ** 2 * 900)}`;
      const hash = crowdedHashOf(key);
      const dice = prng.float();
      if (dice < 0.05) {
        cache.delete(utf8(key), hash);
        twin.delete(key);
      } else if (dice < 0.5) {
        const size = prng.chance(0.05) ? prng.below(6000) : prng.below(200);
        const record = new Uint8Array(size).fill(step);
        // No two end in the same second, so that there is one who ends first.
        const expiresAtMs = prng.chance(0.7) ? nowMs + (prng.below(500) * 10_000 + step) * 1000 : 0;
        const ends = prng.chance(0.1) ? nowMs + 2000 : expiresAtMs;
        const expected = twin.write(key, record, ends, nowMs);
        expect(cache.write(utf8(key), hash, record, ends, nowMs)).toBe(expected);
      } else expect(cache.read(utf8(key), hash)).toEqual(twin.read(key));
      expect(cache.entryCount).toBe(twin.entries.size);
      expect(cache.counters.evictions).toBe(twin.evictions);
    }
    expect(cache.counters.evictions > 100).toBe(policy !== "no-eviction");
    for (const [key, { record }] of twin.entries)
      expect(cache.read(utf8(key), crowdedHashOf(key))).toEqual(record);
  }
});

test.each(CACHE_POLICIES)("%s: a sweep frees exactly the expired entries, in steps", (policy) => {
  const cache = new CacheMemory(4 * 1024 * 1024, policy);
  const keys = Array.from({ length: 900 }, (_, at) => `key-${at}`);
  const expiries = [0, START_MS + 1000, START_MS + 9000];
  for (const [at, key] of keys.entries())
    cache.write(utf8(key), crowdedHashOf(key), utf8(key), expiries[at % 3], START_MS);
  const sweep = (nowMs) => [0, 1, 2, 3].map(() => cache.sweep(nowMs));
  expect(sweep(START_MS + 5000)).toEqual([false, false, false, true]);
  expect(keys.filter((key) => cache.read(utf8(key), crowdedHashOf(key)))).toEqual(
    keys.filter((_, at) => at % 3 !== 1),
  );
  sweep(START_MS + 9000);
  expect([cache.entryCount, cache.counters.evictions]).toEqual([300, 0]);
});

test.each(CACHE_POLICIES)(
  "%s: all memory of a cache is within its bytes, whatever it is given",
  (policy) => {
    const prng = new Prng(`bytes/${policy}`);
    for (let round = 0; round < 12; round++) {
      const bytesMax = 65_536 + prng.below(2_000_000);
      const cache = new CacheMemory(bytesMax, policy);
      for (let step = 0; step < 400; step++) {
        const key = utf8(`${step}`.padEnd(1 + prng.below(256), "x"));
        const record = new Uint8Array(Math.floor(prng.float() ** 6 * (bytesMax / 8)));
        if (!cache.fits(key.length, record.length)) continue;
        cache.write(key, hashOf(key), record, START_MS + step * 1000, START_MS);
        expect(cache.bytes).toBeLessThanOrEqual(bytesMax);
      }
      const held = bytesHeldBy(cache);
      expect(held).toBeLessThanOrEqual(bytesMax);
      expect(held).toBeGreaterThan(bytesMax * 0.99);
    }
  },
);

test("values of any length come back whole, and belong to the reader", () => {
  const cache = new CacheMemory(4_000_000, "lru");
  for (const length of [0, 1, 27, 28, 29, 88, 89, 16_383, 16_384, 16_385, 300_001]) {
    const record = Uint8Array.from({ length }, (_, i) => i * 7 + length);
    const key = utf8(`key of ${length}`);
    cache.write(key, length, record, 0, START_MS);
    const read = cache.read(key, length);
    expect(read).toEqual(record);
    read.fill(0);
    cache.write(utf8("another"), 5, new Uint8Array(20_000).fill(9), 0, START_MS);
    expect(cache.read(key, length)).toEqual(record);
  }
});

/** Of all typed arrays that can be reached from it. */
function bytesHeldBy(root) {
  const seen = new Set();
  const walk = (value) => {
    if (typeof value !== "object" || value === null || seen.has(value)) return 0;
    seen.add(value);
    if (!ArrayBuffer.isView(value))
      return Object.values(value).reduce((sum, member) => sum + walk(member), 0);
    if (seen.has(value.buffer)) return 0;
    seen.add(value.buffer);
    return value.buffer.byteLength;
  };
  return walk(root);
}

test.each(CACHE_POLICIES)(
  "%s: entries keep their value, expiry and order when memory is returned",
  (policy) => {
    const cache = new CacheMemory(4 * 1024 * 1024, policy);
    const write = (key, record, endMs) =>
      cache.write(utf8(key), crowdedHashOf(key), record, endMs, START_MS);
    const read = (key) => cache.read(utf8(key), crowdedHashOf(key));
    const keys = Array.from({ length: 100 }, (_, at) => `key-${at}`);
    for (const [at, key] of keys.entries()) {
      write(key, utf8(key), at % 2 === 0 ? START_MS + (60 + at) * 1000 : 0);
      write(`brief-${at}`, new Uint8Array(30_000), START_MS + 1000);
    }
    expect(cache.trim(START_MS)).toBe(false);
    while (!cache.sweep(START_MS + 5000));
    expect(cache.trim(START_MS + 5000)).toBe(true);
    expect([cache.entryCount, cache.committedBytes]).toEqual([100, cache.bytes]);
    cache.limitTo(cache.bytes + 8);
    const evicts = policy !== "no-eviction";
    expect(write("new", utf8("v"), 0)).toBe(evicts);
    expect(keys.map(read)).toEqual(
      keys.map((key, at) => (evicts && at === 0 ? undefined : utf8(key))),
    );
    while (!cache.sweep(START_MS + 200_000));
    expect(keys.filter(read)).toEqual(keys.filter((_, at) => at % 2 === 1));
  },
);
