/** A store with many SSTables: its start leaves the event loop free, and it gives up maps on request. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { type LogFields, loggerTo } from "../../src/ports/logger.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { REMAPS_MAX } from "../../src/storage/map-budget.ts";
import { type Store, type StoreOptions, WriteBatch } from "../../src/storage/store.ts";
import { OPEN_REPORT_MS, OPEN_TURN_MS } from "../../src/storage/table-set.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";
import { SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";

const OPTIONS: StoreOptions = { ...SMALL_OPTIONS, memtableBytes: 1 << 20, tableBytes: 1024 };
const KEY_COUNT = 4000;
const keyOf = (i: number): Uint8Array => utf8(`key-${String(i).padStart(5, "0")}`);
const valueOf = (i: number): Uint8Array => new Prng(`value ${i}`).bytes(100);

function worldOn(disk: SimDisk) {
  const prng = new Prng("many tables");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random };
}

async function write(store: Store, step: number): Promise<void> {
  const batch = new WriteBatch();
  for (let i = 0; i < KEY_COUNT; i += step) batch.put(keyOf(i), valueOf(i));
  await store.apply(batch);
  await store.flush();
}

async function filled() {
  const disk = new SimDisk();
  const opened = await openStore(worldOn(disk), OPTIONS);
  await write(opened.store, 1);
  await write(opened.store, 2);
  await opened.store.compact();
  const tableCount = opened.store.openTables.length;
  expect(tableCount).toBeGreaterThan(REMAPS_MAX);
  return { disk, tableCount, ...opened };
}

function mappedBytesOf(store: Store): number {
  const mapped = store.openTables.filter(({ isMapped }) => isMapped);
  expect(store.stats().mappedTables).toBe(mapped.length);
  return mapped.reduce((sum, { metadata }) => sum + metadata.fileBytes, 0);
}

test("a start opens its tables in short turns, and logs its progress", async () => {
  const { disk, tableCount, close } = await filled();
  await close();
  const world = worldOn(disk);
  const tableMs = 15;
  let [nowMs, turnMs, longestMs] = [0, 0, 0];
  const map = disk.map.bind(disk);
  spyOn(world.clock, "monoMs").mockImplementation(() => nowMs);
  spyOn(world.clock, "sleep").mockImplementation(async () => void (turnMs = nowMs));
  spyOn(disk, "map").mockImplementation((path) => {
    nowMs += tableMs;
    longestMs = Math.max(longestMs, nowMs - turnMs);
    return map(path);
  });
  const reports: (LogFields | undefined)[] = [];
  const logger = loggerTo((_, event, fields) => event === "tables_opening" && reports.push(fields));

  const { store } = await openStore({ ...world, logger }, OPTIONS);

  expect(store.stats().mappedTables).toBe(tableCount);
  expect(longestMs).toBeLessThan(OPEN_TURN_MS + tableMs);
  expect(reports).toEqual([{ done: Math.ceil(OPEN_REPORT_MS / tableMs), tables: tableCount }]);
});

test("a limit of the maps holds through flushes, compactions and scrubs, and the newest tables keep theirs", async () => {
  const { store } = await filled();
  const bytesMax = mappedBytesOf(store) / 4;
  const expectAtLimit = (): void => {
    expect(mappedBytesOf(store)).toBeLessThanOrEqual(bytesMax);
    expect(mappedBytesOf(store)).toBeGreaterThan(0.9 * bytesMax);
    for (let i = 0; i < KEY_COUNT; i += 13) expect(store.get(keyOf(i))?.value).toEqual(valueOf(i));
  };

  store.limitMaps(bytesMax);
  expectAtLimit();
  await write(store, 100);
  expect(store.openTables[0]!.isMapped).toBe(true);
  expectAtLimit();
  await store.compact();
  expectAtLimit();
  await store.scrub();
  expectAtLimit();
});

test("a scan goes on while its table loses the map", async () => {
  const { store } = await filled();
  using snapshot = store.snapshot();
  const iterator = snapshot.iterator();
  let count = 0;
  for (iterator.seek(keyOf(0)); iterator.isValid; iterator.next(), count++) {
    if (count % 7 === 0) store.limitMaps(count % 2 === 0 ? 0 : Infinity);
    const { valueBytes, valueStart, valueEnd } = iterator;
    expect(valueBytes.subarray(valueStart, valueEnd)).toEqual(valueOf(count));
  }
  expect(count).toBe(KEY_COUNT);
});

test("a higher limit maps the tables again in bounded steps", async () => {
  const { store, tableCount } = await filled();
  const counts = [0, Infinity, Infinity, Infinity].map((bytesMax) => {
    store.limitMaps(bytesMax);
    return store.stats().mappedTables;
  });
  expect(counts).toEqual([0, REMAPS_MAX, 2 * REMAPS_MAX, tableCount]);
});

test("a higher limit maps no table that is unverified since a crash", async () => {
  const { disk } = await filled();
  const { store } = await openStore(worldOn(disk.kill()), OPTIONS);
  store.limitMaps(0);
  store.limitMaps(Infinity);
  expect(mappedBytesOf(store)).toBe(0);
});
