/** At rest, tables and blobs take at most 1.3 times the live bytes plus one table, whatever made the others dead. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { REST_MS } from "../../../src/storage/reclaim/reclaimer.ts";
import { AGED_OPTIONS, AgedStore } from "../../support/aged-store.ts";
import { sliced } from "../../support/long-run.ts";
import { SNAPSHOT_SCENARIOS } from "./snapshots.scenes.ts";

const RESTED_MS = REST_MS + 20_000;
const twoFifths = (index: number): boolean => index % 5 < 2;

function expectBound(aged: AgedStore): void {
  expect(aged.diskBytes).toBeLessThanOrEqual(1.3 * aged.liveBytes + AGED_OPTIONS.tableBytes);
  aged.expectContents();
}

/** Two fifths of the values in its blobs are deleted, but no table has been merged since. */
function withDeadBlobs(changes = {}, before = (_: AgedStore): void => undefined): AgedStore {
  const aged = new AgedStore("blobs", changes);
  aged.put("large", 200, 5000);
  aged.wait(aged.store.compact());
  before(aged);
  aged.put("large", 200, 20, twoFifths);
  return aged;
}

/** The lengths of the values, and of those that replace two fifths of them. */
const DEATHS = [
  ["deleted values in blobs", 5000, 0],
  ["tombstones of values in blobs", 5000, 20],
  ["overwritten values in blobs", 5000, 5000],
  ["deleted values in tables", 1500, 0],
  ["tombstones of values in tables", 1500, 20],
  ["values in tables that have shrunk by half", 1500, 700],
] as const;

test.each(DEATHS)(
  "%s return their space, beside many small keys and across a restart",
  (...row) => {
    const [name, bytes, newBytes] = row;
    const aged = new AgedStore(name, { memtableBytes: 1 << 20, walSegmentBytes: 2 << 20 });
    aged.put("small", 1000, 10);
    aged.put("large", 300, bytes);
    aged.wait(aged.store.compact());
    aged.put("large", 300, newBytes, (index) => index % 5 < 3);
    aged.restart();
    expect(aged.diskBytes).toBeGreaterThan(1.3 * aged.liveBytes + AGED_OPTIONS.tableBytes);
    aged.world.run(RESTED_MS);
    expectBound(aged);
  },
);

test.each(sliced([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12], [1, 2, 3]))(
  "the bound holds at each rest of a random life, and a full compaction reaches 1.15 (seed %d)",
  (seed) => {
    const prng = new Prng(seed);
    const aged = new AgedStore(`life/${seed}`);
    for (let age = 0; age < 4; age++) {
      for (let burst = 0; burst < 6; burst++) {
        const share = prng.float();
        const bytes = prng.pick([0, 0, 20, 300, 1500, 4000, 9000]);
        aged.put(prng.pick(["a", "b", "c"]), 150, bytes, () => prng.float() < share);
        if (prng.below(6) === 0) aged.restart();
      }
      aged.world.run(RESTED_MS);
      expectBound(aged);
    }
    aged.put("a", 150, 0, twoFifths);
    expect(aged.wait(aged.store.compact())).toBe(0);
    aged.world.run(100);
    expect(aged.diskBytes).toBeLessThanOrEqual(1.15 * aged.liveBytes);
  },
);

test("values that die in the blob of the log return their space", () => {
  const aged = new AgedStore("log", { memtableBytes: 1 << 20, walSegmentBytes: 2 << 20 });
  aged.put("first", 20, 5000);
  aged.world.run(100);
  aged.put("stream", 60, 5000);
  aged.put("stream", 60, 5000);
  expect(aged.diskBytes).toBeGreaterThan(1.5 * aged.liveBytes);
  aged.world.run(RESTED_MS);
  expectBound(aged);
});

test.each([
  ["waits for the end of a short deletion", 100, false],
  ["does not wait for the end of a long one", 1500, true],
])("reclaiming %s", (name, pauseMs, isMergedMeanwhile) => {
  const aged = new AgedStore(name, { memtableBytes: 1 << 20, walSegmentBytes: 2 << 20 });
  aged.put("large", 300, 1500);
  aged.wait(aged.store.compact());
  aged.world.run(RESTED_MS);
  const before = aged.store.stats().compactionBytesWritten;
  for (const key of [...aged.model.keys()].slice(0, 200)) {
    aged.write(key, undefined);
    aged.world.run(pauseMs);
  }
  expect(aged.store.stats().compactionBytesWritten > before).toBe(isMergedMeanwhile);
  aged.world.run(RESTED_MS);
  expectBound(aged);
});

test("entries that retention rejects return their space", () => {
  let hasLapsed = false;
  const aged = new AgedStore("retention", {}, () => () => !hasLapsed);
  aged.put("lapsing", 300, 1000);
  aged.world.run(RESTED_MS);
  aged.expectContents();
  hasLapsed = true;
  aged.world.run(RESTED_MS);
  expect(aged.diskBytes).toBeLessThan(AGED_OPTIONS.tableBytes);
});

for (const [seed, scenario] of SNAPSHOT_SCENARIOS.entries())
  test(scenario.name, () => scenario(seed));

test("on a full disk a node snapshot pauses reclaiming, and the dead bytes are reported until it is gone", () => {
  const aged = withDeadBlobs({ diskReserveBytes: 900_000 }, (each) => each.takeSnapshot("kept"));
  aged.disk.faults.quotaBytes = aged.disk.image.usedBytes() + 890_000;
  const { compactionBytesWritten } = aged.store.stats();
  aged.world.run(RESTED_MS);
  expect(aged.store.stats()).toMatchObject({ compactionBytesWritten });
  expect(aged.store.stats().deadBytes).toBeWithin(330_000, 470_000);
  expect(aged.wait(aged.store.compact())).toBeWithin(390_000, 401_000);
  aged.wait(aged.store.diskSnapshots.remove("kept"));
  aged.world.run(RESTED_MS);
  expectBound(aged);
  expect(aged.store.stats().deadBytes).toBeLessThan(60_000);
});

test.each([10_000, 150_000])(
  "reclaiming stays out of the reserve, with %d bytes to spare",
  (spare) => {
    const reserveBytes = 300_000;
    const aged = withDeadBlobs({ diskReserveBytes: reserveBytes });
    aged.wait(aged.store.flush());
    aged.world.run(100);
    const { disk } = aged;
    disk.faults.quotaBytes = disk.image.usedBytes() + reserveBytes + spare;
    let leastBytes = Infinity;
    const unlinkSoon = disk.unlinkSoon.bind(disk);
    // The disk is fullest just before a step removes its inputs.
    disk.unlinkSoon = (name) => {
      leastBytes = Math.min(leastBytes, disk.space().freeBytes);
      return unlinkSoon(name);
    };
    aged.world.run(RESTED_MS);
    expect(leastBytes).toBeGreaterThanOrEqual(reserveBytes);
    if (spare > AGED_OPTIONS.tableBytes) expectBound(aged);
    else expect(aged.store.stats().deadBytes).toBeGreaterThan(300_000);
  },
);

test("under writes, deleted values return their space, and overwritten ones wait for a rest", () => {
  const merges = (newBytes: number): number[] => {
    const aged = new AgedStore("busy", { memtableBytes: 1 << 20, walSegmentBytes: 2 << 20 });
    aged.put("old", 400, 1000);
    aged.wait(aged.store.compact());
    const { compactions } = aged.store.stats();
    aged.put("old", 400, newBytes, twoFifths);
    for (let second = 0; second < 60; second++) {
      aged.put("hot", 1, 1000);
      aged.world.run(1000);
    }
    const busy = aged.store.stats().compactions;
    aged.world.run(RESTED_MS);
    expectBound(aged);
    return [busy - compactions, aged.store.stats().compactions - busy].map(Math.sign);
  };
  expect([merges(20), merges(1000)]).toEqual([
    [1, 0],
    [0, 1],
  ]);
});

test("a start merges nothing in a store without dead bytes, and a store at rest reads nothing", () => {
  const aged = new AgedStore("start");
  aged.put("old", 200, 5000);
  aged.wait(aged.store.compact());
  aged.put("new", 20, 5000);
  aged.restart();
  aged.world.run(200_000);
  const { bytesRead } = aged.disk;
  aged.world.run(200_000);
  expect(aged.store.stats()).toMatchObject({ compactions: 0, deadBytes: 0 });
  expect(aged.disk.bytesRead).toBe(bytesRead);
});

test("a pinned reader keeps its values while the space is reclaimed", () => {
  let reader;
  const aged = withDeadBlobs({}, ({ store }) => (reader = store.snapshot()));
  aged.world.run(RESTED_MS);
  const entries = reader.iterator();
  entries.seek(utf8("0/large0"));
  expect(entries.valueBytes).toHaveLength(5000);
  reader.close();
  aged.world.run(100);
  expectBound(aged);
});

test("a rewrite of the blobs ends although a flush has garbage that the manifest does not list yet", () => {
  const aged = new AgedStore("flushing", { memtableBytes: 1 << 20, walSegmentBytes: 2 << 20 });
  aged.put("first", 20, 5000);
  aged.world.run(100);
  aged.put("stream", 20, 5000);
  aged.put("stream", 20, 5000);
  const { tables, reclaimer } = aged.store;
  const append = tables.manifest.append.bind(tables.manifest);
  let isDone;
  tables.manifest.append = async (edit, applied) => {
    if (edit.flushedSequence !== undefined) isDone = await reclaimer.rewriteBlobs();
    return append(edit, applied);
  };
  aged.wait(aged.store.flush());
  expect(isDone).toBe(true);
});

test("a disk that refuses puts frees less than a tenth, and takes them again", () => {
  const aged = new AgedStore("full", { diskReserveBytes: 150_000 });
  aged.put("large", 1000, 1500);
  aged.wait(aged.store.compact());
  aged.put("large", 65, 20);
  aged.world.run(RESTED_MS);
  aged.disk.faults.quotaBytes = aged.disk.image.usedBytes() + 149_000;
  aged.world.run(1000);
  expect(aged.store.hasRoomFor("put")).toBe(false);
  aged.world.run(RESTED_MS);
  expect(aged.store.hasRoomFor("put")).toBe(true);
  aged.expectContents();
});
