import { afterEach, expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { KeyCount } from "../../../../src/cluster/local/keyspace/key-count.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { OneNode } from "../../../harness/parts/one-node.ts";

const ALL = Array.from({ length: 16 }, (_, partition) => partition);

let node: OneNode | undefined;
afterEach(async () => {
  await node?.close();
  node = undefined;
});

test("KeyCount counts what a GET would show, and nothing else", async () => {
  node = await OneNode.start();
  const { store } = node.opened;
  const count = () => new KeyCount(store, node!.clock).in(ALL);
  const own = new WriteBatch();
  for (let mark = 0; mark < 50; mark++) own.put(systemKey(`mark-${mark}`), utf8("of the node"));
  await store.apply(own);
  expect([store.stats().entryCount >= 50, await count()]).toEqual([true, 0]);

  await node.put("once", "a", { idempotencyKey: "retry-1" });
  for (const value of ["a", "b", "c"]) await node.put("often", value);
  const { context } = await node.put("twice", "first");
  for (const value of ["left", "right"]) await node.put("twice", value, { context });
  await node.put("deleted", "x");
  await node.delete("deleted");
  await node.put("short", "x", { expiry: { kind: "after", ttlMs: 1000 } });
  expect(await count()).toBe(4);
  node.clock.advance(2000);
  expect(await count()).toBe(3);
  expect(await new KeyCount(store, node.clock).in([])).toBe(0);
});

test("KeyCount reports the damage that it meets", async () => {
  node = await OneNode.start();
  const damage = new CorruptionError("Cannot read table", "000001.sst", 0);
  const reported: unknown[] = [];
  const store = Object.create(node.opened.store, {
    snapshot: {
      value: () => {
        throw damage;
      },
    },
    reportDamage: { value: (thrown: unknown) => reported.push(thrown) },
  });
  expect(await new KeyCount(store, node.clock).in(ALL)).toBe(store.stats().entryCount);
  expect(reported).toEqual([damage]);
});

test("KeyCount sees a new key at once, and one that expires within ten seconds", async () => {
  node = await OneNode.start();
  const keys = new KeyCount(node.opened.store, node.clock);
  expect(await keys.in(ALL)).toBe(0);
  await node.put("short", "x", { expiry: { kind: "after", ttlMs: 1000 } });
  expect(await keys.in(ALL)).toBe(1);
  node.clock.advance(11_000);
  expect(await keys.in(ALL)).toBe(0);
});

test("KeyCount answers in time with what it knew, however long a count takes", async () => {
  node = await OneNode.start();
  const { clock } = node;
  const keys = new KeyCount(node.opened.store, clock);
  await Promise.all(Array.from({ length: 600 }, (_, i) => node!.put(`k${i}`, "v")));
  expect(await keys.in(ALL)).toBe(600);
  await node.put("one-more", "v");
  // The event loop belongs to others after the first turn.
  const turn = Promise.withResolvers<void>();
  clock.sleep = () => turn.promise;
  const late = keys.in(ALL);
  clock.advance(100);
  expect(await late).toBe(600);
  turn.resolve();
  expect(await keys.in(ALL)).toBe(601);
});

test("KeyCount of many keys is an estimate", async () => {
  node = await OneNode.start();
  await Promise.all(Array.from({ length: 1200 }, (_, i) => node!.put(`k${i}`, "v")));
  const estimate = await new KeyCount(node.opened.store, node.clock, 1000).in(ALL);
  expect([estimate % 100, Math.abs(estimate - 1200) <= 200]).toEqual([0, true]);
});

test("KeyCount takes no expired key for a live one when it cannot finish", async () => {
  node = await OneNode.start();
  const { clock, opened } = node;
  const brief = { expiry: { kind: "after", ttlMs: 1000 } } as const;
  await Promise.all(Array.from({ length: 600 }, (_, i) => node!.put(`k${i}`, "v", brief)));
  const inPartOfOnePartition = () => new KeyCount(opened.store, clock, 10).in(ALL);
  expect(await inPartOfOnePartition()).toBeGreaterThanOrEqual(600);
  clock.advance(2000);
  expect(await inPartOfOnePartition()).toBe(0);

  const [paused, turn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  clock.sleep = () => (paused.resolve(), turn.promise);
  const keys = new KeyCount(opened.store, clock);
  const late = keys.in(ALL);
  await paused.promise;
  clock.advance(100);
  expect(await late).toBe(0);
  turn.resolve();
  expect(await keys.in(ALL)).toBe(0);
});
