import { expect, spyOn, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { CorruptionError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import type { ColdDisk } from "../../../src/simulated-world/page-cache.ts";
import {
  COLD_WAIT_MS_MAX,
  SAMPLE_EVERY,
  WARM_QUESTIONS,
} from "../../../src/storage/cold/cold-reads.ts";
import { PROBED_ENTRIES_MAX } from "../../../src/storage/cold/probed-entries.ts";
import { filesOf } from "../../../src/storage/file-names.ts";
import { HIDDEN_ENTRIES_MAX } from "../../../src/storage/iterators/scan-iterator.ts";
import { type EntryIterator, type Store, WriteBatch } from "../../../src/storage/store.ts";
import { Table } from "../../../src/storage/table/table.ts";
import { ManualClock } from "../../harness/fakes/manual-clock.ts";
import { SMALL_OPTIONS, openStore } from "../../harness/parts/open-store.ts";
import { passTurns } from "../../support/pass-turns.ts";
import { damageOf } from "../../support/disk-damage.ts";

const OPTIONS = {
  ...SMALL_OPTIONS,
  memtableBytes: 1 << 20,
  walSegmentBytes: 1 << 20,
  tableBytes: 32_768,
  readMode: "read",
  blockCacheBytes: 0,
} as const;
const COUNT = 2000;
const keyOf = (at: number): Uint8Array => utf8(`key-${String(at).padStart(5, "0")}`);
const keyAt = ({ keyBytes, keyStart, keyEnd }: EntryIterator) =>
  utf8Text(keyBytes.subarray(keyStart, keyEnd));

/** Short sleeps take no real time, and move the clock. */
class HurriedClock extends ManualClock {
  override async sleep(delayMs: number): Promise<void> {
    if (delayMs > 1) return super.sleep(delayMs);
    this.advance(delayMs);
  }
}

class RoomyDisk extends SimDisk {
  override get cacheBytes(): number {
    return 2 ** 30;
  }
}

async function coldStore(cold: ColdDisk = { fetchMs: { min: 1, max: 3 } }, Disk = SimDisk) {
  const clock = new HurriedClock();
  const disk = new Disk({ clock });
  disk.faults.cold = cold;
  const opened = await openStore({ disk, clock, random: new Prng("cold") }, OPTIONS);
  await write(opened.store, () => true, "put");
  await opened.store.compact();
  const cache = disk.pageCache!;
  const evict = (): void => {
    cache.evictAll();
    cache.blockingReadCount = 0;
    cache.prefetchedBytes = 0;
  };
  evict();
  return { ...opened, disk, clock, cache, evict };
}

async function write(store: Store, isChosen: (at: number) => boolean, kind: "put" | "delete") {
  const batch = new WriteBatch();
  for (let at = 0; at < COUNT; at++)
    if (isChosen(at) && kind === "put") batch.put(keyOf(at), utf8(`${at}`.padEnd(40, ".")));
    else if (isChosen(at)) batch.delete(keyOf(at));
  await store.apply(batch);
  await store.flush();
}

test("a lookup waits for its own bytes only, and a warm or absent key does not wait", async () => {
  const { store, cache } = await coldStore();
  expect(store.whenCached(utf8("other"))).toBeUndefined();
  await store.whenCached(keyOf(700));
  const other = store.whenCached(keyOf(1900));
  expect(other).toBeInstanceOf(Promise);
  expect(store.whenCached(keyOf(700))).toBeUndefined();
  await other;
  for (const at of [700, 1900]) expect(utf8Text(store.get(keyOf(at))!.value)).toStartWith(`${at}.`);
  expect(cache.blockingReadCount).toBe(0);
  expect(cache.prefetchedBytes).toBeLessThan(4096);
  expect(store.stats().pinnedViews).toBe(0);
});

/** The number of lookups in tables that `work` makes. */
function lookupsOf(work: () => unknown): number {
  using spy = spyOn(Table.prototype, "get");
  work();
  return spy.mock.calls.length;
}

const valueIn = (store: Store, key: Uint8Array) => store.get(key)?.value.toBase64();

test.each([
  ["value", keyOf(700)],
  ["deleted key", keyOf(701)],
  ["absent key", utf8("key-00700x")],
])("a warm %s is looked up once in a probing store, and again in a later turn", async (_, key) => {
  const { store } = await coldStore();
  await write(store, (at) => at === 701 || at % 100 === 50, "delete");
  const expected = valueIn(store, key);
  const plain = lookupsOf(() => store.get(key));
  expect(plain).toBeGreaterThan(0);
  expect(lookupsOf(() => expect(store.whenCached(key)).toBeUndefined())).toBe(plain);
  expect(lookupsOf(() => expect(valueIn(store, key)).toBe(expected))).toBe(0);
  await Promise.resolve();
  expect(lookupsOf(() => store.get(key))).toBe(plain);
});

test("a probe's result hides no later write, and serves no other key", async () => {
  const { store } = await coldStore();
  const expected = [700, 701].map((at) => valueIn(store, keyOf(at)));
  const reused = keyOf(700);
  expect(store.whenCached(reused)).toBeUndefined();
  reused.set(keyOf(701));
  expect([valueIn(store, keyOf(700)), valueIn(store, reused)]).toEqual(expected);
  const durable = store.apply(new WriteBatch().delete(keyOf(700)));
  expect(store.get(keyOf(700))).toBeUndefined();
  await durable;
});

test("of too many probes in one turn, the oldest is looked up again", async () => {
  const { store } = await coldStore();
  const keys = Array.from({ length: PROBED_ENTRIES_MAX + 1 }, (_, at) => keyOf(700 + at));
  const expected = keys.map((key) => valueIn(store, key));
  for (const key of keys) expect(store.whenCached(key)).toBeUndefined();
  expect(keys.map((key) => lookupsOf(() => store.get(key)) > 0)).toEqual(keys.map((_, at) => !at));
  expect(keys.map((key) => valueIn(store, key))).toEqual(expected);
});

test("a probe that has missed does not make its key absent", async () => {
  const { store } = await coldStore();
  const waiting = store.whenAllCached([keyOf(7), keyOf(1900)]);
  expect(waiting).toBeInstanceOf(Promise);
  for (const at of [7, 1900]) expect(utf8Text(store.get(keyOf(at))!.value)).toStartWith(`${at}.`);
  await waiting;
});

test("damage that a probe meets reaches the read and the quarantine", async () => {
  const { store, disk } = await coldStore();
  store.get(keyOf(0));
  for (const { name } of filesOf(disk, "table")) damageOf(disk).flipBit(name, 80);
  expect(store.whenCached(keyOf(0))).toBeUndefined();
  expect(() => store.get(keyOf(0))).toThrow(CorruptionError);
  await passTurns();
  expect(disk.list("").join()).toContain(".corrupt");
});

test("the first cold lookup in a table fetches its index, where memory allows", async () => {
  const { store } = await coldStore(undefined, RoomyDisk);
  await store.whenCached(keyOf(0));
  const { coldWaits } = store.stats();
  await store.whenCached(keyOf(500));
  expect([coldWaits, store.stats().coldWaits]).toEqual([2, 3]);
});

test("a block that never comes is read after all", async () => {
  const { store, clock } = await coldStore({ fetchMs: { min: 1e9, max: 1e9 } });
  const startMs = clock.monoMs();
  await store.whenCached(keyOf(7));
  expect(clock.monoMs() - startMs).toBe(COLD_WAIT_MS_MAX);
  using snapshot = store.snapshot();
  const scan = snapshot.scan();
  scan.seek(keyOf(900));
  await scan.settle();
  expect(keyAt(scan)).toBe("key-00900");
  expect(store.stats().abandonedColdWaits).toBe(2);
});

test("waits end when their snapshot or the store is closed", async () => {
  const opened = await coldStore({ fetchMs: { min: 500, max: 500 } });
  const { store } = opened;
  const snapshot = store.snapshot();
  const scan = snapshot.scan();
  scan.seek(keyOf(900));
  const waits = Promise.all([scan.settle(), store.whenCached(keyOf(7))]);
  snapshot.close();
  await opened.close();
  await waits;
  expect([scan.isValid, scan.isPaused, store.failure]).toEqual([false, false, undefined]);
});

test("a warm store that fits into memory is sampled, until a sample is cold", async () => {
  const { store, evict } = await coldStore(undefined, RoomyDisk);
  for (let asked = 0; asked <= WARM_QUESTIONS; asked++) await store.whenCached(keyOf(7));
  evict();
  let unasked = 0;
  for (; store.whenCached(keyOf(7)) === undefined; unasked++)
    expect(unasked).toBeLessThan(SAMPLE_EVERY);
  expect(unasked).toBeGreaterThan(0);
  expect(store.whenCached(keyOf(1900))).toBeInstanceOf(Promise);
});

test.each([true, false])(
  "a cold scan shows what a blocking one does (forwards: %p)",
  async (isForward) => {
    const { store, cache, evict } = await coldStore();
    await write(store, (at) => at % 7 === 0 || (at > 300 && at < 1500), "delete");
    await write(store, (at) => at % 700 === 0, "put");
    using snapshot = store.snapshot();
    const [scan, blocking] = [snapshot.scan(), snapshot.iterator()];
    const keysOf = async (iterator: typeof blocking): Promise<unknown[]> => {
      const keys = [];
      iterator.limit = keyOf(isForward ? 1950 : 50);
      if (isForward) iterator.seek(keyOf(50));
      else iterator.seekBefore(keyOf(1950));
      for (await scan.settle(); iterator.isValid; await scan.settle()) {
        keys.push(keyAt(iterator));
        if (isForward) iterator.next();
        else iterator.previous();
      }
      return keys;
    };
    const wanted = await keysOf(blocking);
    evict();
    expect(await keysOf(scan)).toEqual(wanted);
    expect(wanted).toHaveLength(604);
    expect(cache.blockingReadCount).toBe(0);
    // It reads ahead: there are some 500 blocks.
    expect(store.stats().coldWaits).toBeLessThan(60);
  },
);

test("a page ends in a long run of deletions, and a limit ends the walk over them", async () => {
  const { store, cache, evict } = await coldStore();
  const deletions = new WriteBatch();
  for (let at = 0; at < 1900; at++) deletions.delete(keyOf(at));
  await store.apply(deletions);
  evict();
  await store.whenPageCached({
    lower: keyOf(0),
    upper: keyOf(COUNT),
    entriesMax: 10,
    bytesMax: 1000,
  });
  using snapshot = store.snapshot();
  const scan = snapshot.scan();
  scan.seek(keyOf(0));
  expect([scan.isInPage, scan.position]).toEqual([false, keyOf(HIDDEN_ENTRIES_MAX)]);
  expect(cache.blockingReadCount).toBe(0);
  scan.limit = keyOf(10);
  scan.seek(keyOf(0));
  expect([scan.position, scan.reachedKey]).toEqual([undefined, keyOf(10)]);
});
