import { describe, expect, test } from "bun:test";
import { SecondChanceCache } from "../../../src/base/collections/second-chance.ts";
import { SlotMap, SlotSet } from "../../../src/base/collections/slots.ts";
import { Prng } from "../../../src/base/prng.ts";

describe("SlotSet", () => {
  test("holds what a Set would, whatever comes and goes", () => {
    const random = new Prng(1);
    const items = Array.from({ length: 50 }, (_, name) => ({ slot: -1, name }));
    const slots = new SlotSet();
    const twin = new Set();
    for (let step = 0; step < 5000; step++) {
      const item = items[random.below(items.length)];
      const isAdding = random.below(100) < (step % 1000 < 500 ? 70 : 20);
      for (const set of [slots, twin]) set[isAdding ? "add" : "delete"](item);
      expect(slots.size).toBe(twin.size);
      if (step % 50 === 0) expect(new Set(slots)).toEqual(twin);
    }
    slots.clear();
    expect([slots.size, items.every(({ slot }) => slot === -1)]).toEqual([0, true]);
  });

  test("may lose items while it is iterated", () => {
    const slots = new SlotSet();
    const items = [1, 2, 3, 4].map((name) => ({ slot: -1, name }));
    items.forEach((item) => slots.add(item));
    const seen = [];
    for (const item of slots) {
      seen.push(item.name);
      slots.delete(item);
      slots.delete(items[3]);
    }
    expect(seen).toEqual([1, 2, 3]);
  });
});

test("SlotMap gives what a Map would, in its order", () => {
  const random = new Prng(2);
  const slots = new SlotMap();
  const twin = new Map();
  for (let step = 0; step < 5000; step++) {
    const key = random.below(40);
    if (random.below(100) < 55) for (const map of [slots, twin]) map.set(key, { step });
    else expect(slots.delete(key)).toBe(twin.delete(key));
    expect(slots.get(key)).toEqual(twin.get(key));
    expect(slots.size).toBe(twin.size);
    if (step % 50 === 0) expect([...slots.values()]).toEqual([...twin.values()]);
  }
});

describe("SecondChanceCache", () => {
  test("stays within its bounds and gives back what was set last", () => {
    const random = new Prng(3);
    const cache = new SecondChanceCache(1000, 30);
    const last = new Map();
    for (let step = 0; step < 20_000; step++) {
      const key = random.below(80);
      const kind = random.below(10);
      if (kind === 0) cache.delete(key);
      else if (kind < 5) {
        const bytes = random.below(200);
        cache.set(key, { step, bytes }, bytes);
        last.set(key, step);
      }
      const found = cache.get(key);
      if (found !== undefined) expect(found.step).toBe(last.get(key));
      expect(cache.usedBytes).toBeLessThanOrEqual(1000);
      expect(cache.count).toBeLessThanOrEqual(30);
    }
    const kept = Array.from({ length: 80 }, (_, key) => cache.get(key)?.bytes ?? 0);
    expect(kept.reduce((sum, bytes) => sum + bytes)).toBe(cache.usedBytes);
  });

  test("keeps what is used and drops what is not", () => {
    const cache = new SecondChanceCache(100);
    for (let key = 0; key < 10; key++) cache.set(key, key, 10);
    for (let key = 10; key < 200; key++) {
      cache.get(3);
      cache.set(key, key, 10);
    }
    expect([cache.get(3), cache.get(4), cache.count]).toEqual([3, undefined, 10]);
  });
});
