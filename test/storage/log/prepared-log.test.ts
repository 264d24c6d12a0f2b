/** The zeros behind the last record of the log: what they save, what they cost, and that recovery is not misled. */
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { type Logger, silentLogger } from "../../../src/ports/logger.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { CURRENT_FILE, filesOf } from "../../../src/storage/file-names.ts";
import { RECORD_HEADER_BYTES } from "../../../src/storage/log/log-format.ts";
import { type LogScan, readLog } from "../../../src/storage/log/log-scan.ts";
import {
  PREPARED_BYTES_MAX,
  PREPARING_WRITE_BYTES_MAX,
  SegmentTail,
} from "../../../src/storage/log/segment-tail.ts";
import { openStore, repair } from "../../harness/parts/open-store.ts";
import {
  COUNT,
  ROOMY,
  has,
  losePowerWithTwoSegments,
  put,
  worldOn,
} from "./prepared-log.scenes.ts";

const logOf = (disk: SimDisk): LogScan => readLog(disk, filesOf(disk, "wal").at(-1)!.name);
const zerosOf = ({ bytes, soundEnd }: LogScan): number => bytes.length - soundEnd;

/** A store with `COUNT` acknowledged writes and the mark behind them. */
async function written(options = ROOMY) {
  const disk = new SimDisk({ seed: "prepared" });
  const opened = await openStore(worldOn(disk), options);
  for (let i = 0; i < COUNT; i++) await put(opened.store, i);
  for (let turn = 0; turn < 50; turn++) await Promise.resolve();
  return { disk, store: opened.store, close: () => opened.close() };
}

function zero(disk: SimDisk, name: string, start: number, end: number): void {
  const file = disk.open(name, "read-write");
  file.write(new Uint8Array(end - start), start);
  file.close();
}

test("few commits grow the file, and it has no more zeros than records or than the maximum", async () => {
  const { disk, store } = await written();
  const { name } = logOf(disk);
  const sizes = new Set<number>();
  for (let i = 0; i < 1000; i++) {
    await put(store, i);
    const { walBytes } = store.stats();
    sizes.add(disk.sizeOf(name));
    expect(disk.sizeOf(name) - walBytes).toBeLessThanOrEqual(
      Math.min(walBytes, PREPARED_BYTES_MAX),
    );
  }
  expect(sizes.size).toBeLessThan(10);
});

test("no zeros follow a large write, a write in mode os, or a clean stop", async () => {
  const large = await written();
  await put(large.store, 0, PREPARING_WRITE_BYTES_MAX);
  await put(large.store, 0, PREPARED_BYTES_MAX);
  for (let turn = 0; turn < 50; turn++) await Promise.resolve();
  expect(zerosOf(logOf(large.disk))).toBe(0);
  expect(zerosOf(logOf((await written({ ...ROOMY, fsync: "os" })).disk))).toBe(0);
  const stopped = await written();
  expect(zerosOf(logOf(stopped.disk))).toBeGreaterThan(0);
  await stopped.close();
  expect(zerosOf(logOf(stopped.disk.powerLoss()))).toBe(0);
});

test("after a kill, neither recovery nor repair reports the zeros as a loss", async () => {
  const disk = (await written()).disk.kill();
  expect((await repair(worldOn(disk.copy()), false, ROOMY)).losses).toEqual([]);
  const warnings: string[] = [];
  const logger: Logger = { ...silentLogger, warn: (event) => void warnings.push(event) };
  const { store } = await openStore(worldOn(disk, logger), ROOMY);
  expect(has(store, COUNT - 1)).toBe(true);
  expect(warnings).toEqual([]);
});

test("an acknowledged record that turns into zeros is damage", async () => {
  const disk = (await written()).disk.kill();
  const { name, records } = logOf(disk);
  for (const { payloadStart, end } of records.filter(
    (record) => record.end > record.payloadStart,
  )) {
    const damaged = disk.copy();
    zero(damaged, name, payloadStart - RECORD_HEADER_BYTES, end);
    await expect(openStore(worldOn(damaged), ROOMY)).rejects.toMatchObject({
      code: "data-refused",
    });
  }
});

test("a segment before acknowledged writes has been trimmed, so zeros at its end are damage", async () => {
  const next = await losePowerWithTwoSegments();
  const { name, records, bytes } = readLog(next, filesOf(next, "wal")[0]!.name);
  zero(next, name, records[10]!.end, bytes.length);
  await expect(openStore(worldOn(next.copy()), ROOMY)).rejects.toThrow(`"${name}": it is damaged`);
  next.unlink(CURRENT_FILE);
  await expect(repair(worldOn(next), false, ROOMY)).rejects.toThrow(`"${name}": damaged`);
});

test.each(["strict", "metadata-ordered"] as const)(
  "%s: an overwrite that is torn out of order is dropped",
  async (profile) => {
    const { disk, store } = await written();
    const { soundEnd, bytes } = logOf(disk);
    disk.faults.syncDelayMs = "never";
    for (let i = COUNT; i < COUNT + 60; i++) void put(store, i, 100);
    await Promise.resolve();
    expect(logOf(disk).soundEnd).toBeGreaterThan(soundEnd + 4000);
    expect(logOf(disk).bytes.length).toBe(bytes.length);
    let reordered = 0;
    for (let seed = 0; seed < 30; seed++) {
      const next = disk.copy().powerLoss(profile, new Prng(`torn/${seed}`));
      const { records, allRecords } = logOf(next);
      if (allRecords.length > records.length) reordered++;
      const after = (await openStore(worldOn(next), ROOMY)).store;
      const kept = Array.from({ length: COUNT + 60 }, (_, i) => has(after, i));
      expect(kept.lastIndexOf(true)).toBeGreaterThanOrEqual(COUNT - 1);
      expect(kept.slice(0, kept.lastIndexOf(true))).not.toContain(false);
    }
    expect(reordered).toBeGreaterThan(0);
  },
);

test("batches that a full disk refused inside the zeros never come back", async () => {
  for (let seed = 0; seed < 20; seed++) {
    const { disk, store } = await written();
    for (let draw = 0; draw < seed; draw++) disk.prng.u32(); // another part of the write lands
    disk.faults.failNth("append", 1, "no-space");
    const refused = await Promise.allSettled([100, 101, 102, 103].map((i) => put(store, i, 100)));
    expect(refused).toMatchObject(Array(4).fill({ reason: { code: "disk-full" } }));
    if (seed % 2 === 0) await put(store, COUNT, 10);
    const next = seed % 4 < 2 ? disk.kill() : disk.powerLoss();
    const after = (await openStore(worldOn(next), ROOMY)).store;
    expect([COUNT - 1, COUNT, 100].map((i) => has(after, i))).toEqual([
      true,
      seed % 2 === 0,
      false,
    ]);
  }
});

test("a disk that turns read-only refuses the write for certain, as nothing needs cutting back", async () => {
  const { disk, store } = await written();
  disk.faults.isReadOnly = true;
  await expect(put(store, COUNT)).rejects.toMatchObject({ code: "disk-full" });
});

test("a disk without space for the zeros takes every record that fits", () => {
  const disk = new SimDisk();
  disk.faults.quotaBytes = 3000;
  const tail = new SegmentTail(disk.create("log"), true);
  const record = new Uint8Array(1400).fill(1);
  tail.write(record);
  tail.write(record);
  tail.write(record.subarray(0, 100));
  expect(disk.sizeOf("log")).toBe(3000);
  expect(() => tail.write(record)).toThrow("no-space");
  tail.cutBack();
  expect(disk.sizeOf("log")).toBe(2900);
  expect(tail.bytes).toBe(2900);
});
