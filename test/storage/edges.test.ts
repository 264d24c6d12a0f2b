/** Edges that a review found: each test failed once. */
import { expect, spyOn, test } from "bun:test";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { CorruptionError, HutchError } from "../../src/base/errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import type { Disk } from "../../src/ports/disk.ts";
import { DiskError } from "../../src/ports/disk.ts";
import { loggerTo } from "../../src/ports/logger.ts";
import type { Workers } from "../../src/ports/workers.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { parseFileName } from "../../src/storage/file-names.ts";
import { createStorageJobs, keepEverything } from "../../src/storage/jobs.ts";
import { readWholeFile, scanLog } from "../../src/storage/log/log-scan.ts";
import { Memtable } from "../../src/storage/memory/memtable.ts";
import { UsedArena } from "../../src/storage/memory/used-arena.ts";
import { FROZEN_MEMTABLES_MAX } from "../../src/storage/options.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import type { StoreOptions } from "../../src/storage/store.ts";
import { propertiesOffset } from "../../src/storage/table/footer.ts";
import { TableFile } from "../../src/storage/table/table-file.ts";
import { damageOf } from "../support/disk-damage.ts";
import { InlineWorkers } from "../../src/bun/workers/inline-workers.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { openStore, repair, SMALL_OPTIONS } from "../harness/parts/open-store.ts";
import type { World } from "../harness/parts/open-store.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";

const BIG: StoreOptions = { ...SMALL_OPTIONS, memtableBytes: 1 << 20, walSegmentBytes: 1 << 20 };

function worldOn(disk: Disk, workers?: Workers): World {
  const prng = new Prng("edges");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random, ...(workers && { workers }) };
}

const put = (key: string, value: string): WriteBatch =>
  new WriteBatch().put(utf8(key), utf8(value));

async function settle(): Promise<void> {
  for (let i = 0; i < 100; i++) await Promise.resolve();
}

/** Workers whose flushes never end; everything else runs. */
class StuckFlushes implements Workers {
  private readonly inline: InlineWorkers;
  flushes = 0;

  constructor(disk: Disk) {
    this.inline = new InlineWorkers(createStorageJobs(zstdCompression, keepEverything), {
      disk,
      clock: new StillClock(),
    });
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  run<Job, Result>(kind: string, job: Job): Promise<Result> {
    if (kind !== "flush") return this.inline.run(kind, job);
    this.flushes++;
    return new Promise(() => undefined);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

test("a log tail that is lost while the store is down is refused at every start, not only the first", async () => {
  const disk = new SimDisk({ seed: "tail" });
  const opened = await openStore(worldOn(disk), BIG);
  for (let i = 0; i < 10; i++) await opened.store.apply(put(`k${i}`, "v"));
  await opened.close();
  const next = disk.kill();
  const name = next.list("").find((file) => parseFileName(file)?.kind === "wal")!;
  const batches = scanLog(name, readWholeFile(next, name)).records.filter(
    (record) => record.type === 1,
  );
  const file = next.open(name, "read-write");
  file.truncate(batches[6]!.end);
  file.close();
  for (let start = 0; start < 3; start++)
    await expect(openStore(worldOn(next), BIG)).rejects.toThrow(
      "ends before the last acknowledged write",
    );
  await expect(repair(worldOn(next), false, BIG)).rejects.toThrow("writes 8 to 10 are missing");
});

test("no more than the named number of memtables wait for a flush; then writers wait, and none is refused", async () => {
  const disk = new SimDisk({ seed: "frozen" });
  const stuck = new StuckFlushes(disk);
  const { store } = await openStore(worldOn(disk, stuck));
  let waiting: Promise<void> | undefined;
  for (let i = 0; i < 2000 && waiting === undefined; i++) {
    waiting = store.admit();
    if (waiting === undefined) await store.apply(put(`key-${i}`, "x".repeat(100)));
  }
  expect(waiting).toBeInstanceOf(Promise);
  expect(store.stats().frozenMemtables).toBeLessThanOrEqual(FROZEN_MEMTABLES_MAX);
});

test("a write behind a rotation is acknowledged while the flush of the memtable before is still running", async () => {
  const disk = new SimDisk({ seed: "rotation" });
  const stuck = new StuckFlushes(disk);
  const { store } = await openStore(worldOn(disk, stuck));
  for (let i = 0; stuck.flushes === 0; i++) await store.apply(put(`key-${i}`, "x".repeat(200)));
  await store.apply(put("after", "1"));
  expect(store.stats().frozenMemtables).toBe(1);
});

test("nothing behind a segment that the manifest does not list yet is acknowledged before it is", async () => {
  const disk = new SimDisk({ seed: "registration" });
  const clock = new ManualClock();
  const { store } = await openStore({ ...worldOn(disk, new StuckFlushes(disk)), clock });
  disk.faults.failNth("syncDirectory", 1, "too-many-files");
  const acknowledged: string[] = [];
  for (let i = 0; store.stats().frozenMemtables < FROZEN_MEMTABLES_MAX; i++) {
    const key = `key-${i}`;
    void store.apply(put(key, "x".repeat(200))).then(() => acknowledged.push(key));
  }
  await settle();
  const early = [...acknowledged];
  const next = await openStore(worldOn(disk.copy()));
  for (const key of early) expect(next.store.get(utf8(key))?.value).toHaveLength(200);
  clock.advance(1000);
  await settle();
  expect(acknowledged.length).toBeGreaterThan(early.length);
});

test("a power loss while no segment is listed yet leaves no table that keeps the store from opening", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const disk = new SimDisk({ seed: `unlisted-${seed}` });
    const { store } = await openStore({ ...worldOn(disk), clock: new ManualClock() });
    disk.syncDirectorySoon = () => Promise.reject(new DiskError("too-many-files", "", "none left"));
    for (let memtable = 0; memtable < 2; memtable++) {
      for (let i = 0; store.stats().frozenMemtables === 0; i++)
        store.apply(put(`key-${i}`, "x".repeat(200))).catch(() => undefined);
      await settle();
    }
    await openStore(worldOn(disk.powerLoss("strict")));
  }
});

test.each(["read", "size", "sizeOf", "open", "list"] as const)(
  "a start whose n-th %s fails forgets nothing, and the next one finds all",
  async (kind) => {
    const written = new SimDisk({ seed: kind });
    const { store } = await openStore(worldOn(written), BIG);
    for (let i = 0; i < 20; i++) await store.apply(put(`key-${i}`, "x".repeat(200)));
    for (let nth = 1, hasFailed = true; hasFailed; nth++) {
      const disk = written.copy();
      disk.faults.failNth(kind, nth, "io");
      const meet = spyOn(disk.faults, "meet");
      await openStore(worldOn(disk), BIG).catch(() => undefined);
      hasFailed = meet.mock.results.some(({ value }) => value === "io");
      disk.faults.clearPlanned();
      const next = await openStore(worldOn(disk.kill()), BIG);
      for (let i = 0; i < 20; i++)
        expect(next.store.get(utf8(`key-${i}`))?.value).toHaveLength(200);
    }
  },
);

test("a memtable for which there is no memory is continued later, and the next start finds all", async () => {
  const disk = new SimDisk({ seed: "memory" });
  const opened = await openStore(worldOn(disk));
  const taking = spyOn(UsedArena.prototype, "take").mockImplementationOnce(() => {
    throw new RangeError("Out of memory");
  });
  for (let i = 0; i < 100; i++) await opened.store.apply(put(`key-${i}`, "x".repeat(200)));
  expect(taking.mock.calls.length).toBeGreaterThan(2);
  taking.mockRestore();
  await settle();
  const { store } = await openStore(worldOn(disk.powerLoss("strict")));
  for (let i = 0; i < 100; i++) expect(store.get(utf8(`key-${i}`))?.value).toHaveLength(200);
});

test("an old memtable for which there is no memory is flushed later, and the node goes on", async () => {
  const clock = new ManualClock();
  const { store } = await openStore({ ...worldOn(new SimDisk()), clock }, BIG);
  await store.apply(put("a", "1"));
  const taking = spyOn(UsedArena.prototype, "take").mockImplementationOnce(() => {
    throw new RangeError("Out of memory");
  });
  clock.advance(BIG.memtableAgeMs);
  expect(taking).toHaveBeenCalledTimes(1);
  expect(store.stats().frozenMemtables).toBe(0);
  clock.advance(BIG.memtableAgeMs);
  expect(store.stats().frozenMemtables).toBe(1);
  taking.mockRestore();
});

test("a write that finds out that the disk has failed is told so", async () => {
  const disk = new SimDisk();
  const { store } = await openStore(worldOn(disk));
  const before = store.apply(put("a", "1"));
  disk.faults.failNth("append", 2, "io"); // the first is the head of the next log segment
  expect(() => store.apply(put("b", "x".repeat(100_000)))).toThrow("Cannot use the store");
  await expect(before).rejects.toMatchObject({ code: "write-indeterminate" });
});

test("a write for which there is no memory leaves nothing behind, and the next start finds all others", async () => {
  const disk = new SimDisk();
  const opened = await openStore(worldOn(disk), BIG);
  const { reserve } = ByteWriter.prototype;
  const reserving = spyOn(ByteWriter.prototype, "reserve").mockImplementation(function (
    this: ByteWriter,
    more,
  ) {
    if (more >= 100_000) throw new RangeError("Out of memory");
    reserve.call(this, more);
  });
  const { store } = opened;
  expect(() => store.apply(put("first", "x".repeat(100_000)))).toThrow(RangeError);
  const before = store.apply(put("a", "1"));
  expect(() => store.apply(put("second", "x".repeat(100_000)))).toThrow(RangeError);
  await Promise.all([before, store.apply(put("b", "2"))]);
  reserving.mockRestore();
  const next = await openStore(worldOn(disk.copy().kill()), BIG);
  const values = ["first", "a", "second", "b"].map((key) => next.store.get(utf8(key))?.value);
  expect(values).toEqual([undefined, utf8("1"), undefined, utf8("2")]);
  await opened.close();
});

test("where there is no memory to index more keys, the next start finds all that was written", async () => {
  const disk = new SimDisk();
  const { store } = await openStore(worldOn(disk), BIG);
  // The method is private.
  const index = Memtable.prototype as unknown as { growIndex(): void };
  const growing = spyOn(index, "growIndex").mockImplementationOnce(() => {
    throw new RangeError("Out of memory");
  });
  const written: string[] = [];
  for (let start = 10_000; start < 35_000; start += 1000) {
    const keys = Array.from({ length: 1000 }, (_, i) => String(start + i));
    const batch = new WriteBatch();
    for (const key of keys) batch.put(utf8(key), utf8(""));
    const isTaken = await Promise.try(() => store.apply(batch)).then(
      () => true,
      () => false,
    );
    if (isTaken) written.push(...keys);
  }
  expect(written).toHaveLength(24_000);
  growing.mockRestore();
  const next = await openStore(worldOn(disk.kill()), BIG);
  expect(written.filter((key) => next.store.get(utf8(key)) === undefined)).toEqual([]);
});

test("a repair that is killed behind its new manifest has left a store that opens, and no sequence comes again", async () => {
  const disk = new SimDisk();
  const { store, close } = await openStore(worldOn(disk));
  await store.apply(put("a", "1"));
  await store.apply(new WriteBatch().delete(utf8("a")));
  await store.flush();
  const { lastSequence } = store;
  await close();
  let killed: SimDisk | undefined;
  const unlinking = spyOn(disk, "unlink").mockImplementation((path) => {
    if (parseFileName(path)?.kind === "table") killed ??= disk.copy();
    SimDisk.prototype.unlink.call(disk, path);
  });
  await repair(worldOn(disk), true);
  unlinking.mockRestore();
  for (const left of [disk, killed!.kill()]) {
    const next = await openStore(worldOn(left));
    expect(next.store.lastSequence).toBe(lastSequence);
  }
});

test("a log for which there is no memory is not taken for a damaged one", async () => {
  const written = new SimDisk();
  const { store } = await openStore(worldOn(written), BIG);
  await store.apply(put("a", "1"));
  const disk = written.kill();
  const open = disk.open.bind(disk);
  const opening = spyOn(disk, "open").mockImplementation((path, mode) => {
    const file = open(path, mode);
    const isLog = parseFileName(path)?.kind === "wal";
    return isLog ? Object.create(file, { size: { value: () => 2 ** 52 } }) : file;
  });
  const options: StoreOptions = { ...BIG, onDamagedLog: "quarantine" };
  await expect(openStore(worldOn(disk), options)).rejects.toThrow(RangeError);
  opening.mockRestore();
  const next = await openStore(worldOn(disk.kill()), options);
  expect(next.store.get(utf8("a"))?.value).toEqual(utf8("1"));
});

test("a repair that finds no descriptor for a file does not set it aside", async () => {
  const written = new SimDisk();
  const { store } = await openStore(worldOn(written));
  const keys = Array.from({ length: 40 }, (_, i) => `key-${i}`);
  for (const key of keys) await store.apply(put(key, "x".repeat(200)));
  await settle();
  const left = written.kill();
  for (let nth = 1, hasFailed = true; hasFailed; nth++) {
    const disk = left.copy();
    disk.faults.failNth("open", nth, "too-many-files");
    const meet = spyOn(disk.faults, "meet");
    const done = await repair(worldOn(disk), true).catch(() => undefined);
    hasFailed = meet.mock.results.some(({ value }) => value === "too-many-files");
    disk.faults.clearPlanned();
    if (done === undefined) await repair(worldOn(disk), true);
    expect(disk.list("").filter((name) => name.endsWith(".corrupt"))).toEqual([]);
    const next = await openStore(worldOn(disk));
    expect(keys.filter((key) => next.store.get(utf8(key)) === undefined)).toEqual([]);
  }
});

test("of a damaged log nothing is removed that was not replayed, whichever read of it fails", async () => {
  const written = new SimDisk({ seed: "twice" });
  const stuck = new StuckFlushes(written);
  const { store } = await openStore(worldOn(written, stuck), BIG);
  const keys = Array.from({ length: 30 }, (_, i) => `key-${i}`);
  for (const key of keys) {
    await store.apply(put(key, "x".repeat(200)));
    if (key === "key-9" || key === "key-19") void store.flush();
  }
  const damaged = written.kill();
  const segments = damaged.list("").filter((name) => parseFileName(name)?.kind === "wal");
  expect(segments).toHaveLength(3);
  damageOf(damaged).flipBit(segments[2]!, 8 * 100);
  const options: StoreOptions = { ...BIG, onDamagedLog: "quarantine" };
  for (let nth = 1, hasFailed = true; hasFailed; nth++) {
    const disk = damaged.copy();
    disk.faults.failNth("read", nth, "io");
    const meet = spyOn(disk.faults, "meet");
    await openStore(worldOn(disk), options).catch(() => undefined);
    hasFailed = meet.mock.results.some(({ value }) => value === "io");
    disk.faults.clearPlanned();
    const again = disk.kill();
    const next = await openStore(worldOn(again), options);
    const left = next.store.snapshot().iteratorWithLost();
    const found = new Set<string>();
    for (left.seekToFirst(); left.isValid; left.next())
      found.add(utf8Text(left.keyBytes.slice(left.keyStart, left.keyEnd))!);
    const kept = again.list("");
    const isGone = (key: string, i: number): boolean =>
      !found.has(key) && !kept.includes(`${segments[Math.floor(i / 10)]}.corrupt`);
    expect([nth, ...keys.filter(isGone)]).toEqual([nth]);
  }
});

test("with fsync os a kill -9 loses nothing, also right behind a rotation, and no segment stays open", async () => {
  let disk = new SimDisk({ seed: "os" });
  const options: StoreOptions = { ...SMALL_OPTIONS, fsync: "os" };
  const acknowledged = new Map<string, string>();
  for (let life = 0; life < 20; life++) {
    const { store } = await openStore(worldOn(disk), options);
    for (const [key, value] of acknowledged)
      expect(store.get(utf8(key))?.value).toEqual(utf8(value));
    for (let i = 0; i < 40 + life; i++) {
      const [key, value] = [`key-${life}-${i}`, "y".repeat(120)];
      await store.apply(put(key, value));
      acknowledged.set(key, value);
    }
    await store.flush();
    expect(disk.list("").filter((name) => name.endsWith(".wal")).length).toBeLessThanOrEqual(2);
    await store.apply(put(`last-${life}`, "z"));
    acknowledged.set(`last-${life}`, "z");
    disk = disk.kill();
  }
});

test("with fsync os a power loss takes nothing that was there at a clean stop, however many segments there were", async () => {
  const options: StoreOptions = { ...SMALL_OPTIONS, fsync: "os" };
  for (let seed = 0; seed < 5; seed++) {
    const disk = new SimDisk({ seed: `os-stop-${seed}` });
    const opened = await openStore(worldOn(disk), options);
    let count = 0;
    while (opened.store.stats().frozenMemtables < FROZEN_MEMTABLES_MAX)
      void opened.store.apply(put(`key-${count++}`, "y".repeat(120)));
    await opened.close();
    const { store } = await openStore(worldOn(disk.powerLoss("strict")), options);
    for (let i = 0; i < count; i++) expect(store.get(utf8(`key-${i}`))?.value).toHaveLength(120);
  }
});

test("a scan does not show what may have been overwritten or deleted in a lost range", async () => {
  const disk = new SimDisk({ seed: "stale" });
  const opened = await openStore(worldOn(disk), BIG);
  for (let i = 0; i < 20; i++) await opened.store.apply(put(`key-${10 + i}`, "old"));
  await opened.store.flush();
  await opened.store.compact();
  for (let i = 0; i < 20; i++)
    await opened.store.apply(
      i % 2 === 0 ? put(`key-${10 + i}`, "new") : new WriteBatch().delete(utf8(`key-${10 + i}`)),
    );
  await opened.store.flush();
  await opened.close();
  const next = disk.kill();
  const tables = next.list("").filter((name) => parseFileName(name)?.kind === "table");
  damageOf(next).overwrite(tables.at(-1)!, new Uint8Array([0xff, 0xff]), 12);
  const again = await openStore(worldOn(next), BIG);
  for (let i = 0; i < 20; i++) {
    try {
      again.store.get(utf8(`key-${10 + i}`));
    } catch {
      // reported; the read asks for the quarantine
    }
  }
  await settle();
  expect(again.store.stats().lostRanges).toBeGreaterThan(0);
  const snapshot = again.store.snapshot();
  const iterator = snapshot.iterator();
  const shown: string[] = [];
  for (iterator.seekToFirst(); iterator.isValid; iterator.next())
    shown.push(
      new TextDecoder().decode(iterator.valueBytes.slice(iterator.valueStart, iterator.valueEnd)),
    );
  expect(shown.filter((value) => value === "old")).toEqual([]);
  snapshot.close();
  await again.close();
});

test("what was refused for want of space does not come back after a power loss", async () => {
  for (let seed = 0; seed < 60; seed++) {
    const disk = new SimDisk({ seed: `refused-${seed}` });
    const { store } = await openStore(worldOn(disk), BIG);
    await store.apply(put("kept", "1"));
    await settle();
    disk.faults.quotaBytes = disk.image.usedBytes() + 150;
    const refused = await Promise.allSettled(
      Array.from({ length: 5 }, (_, i) => store.apply(put(`refused-${i}`, "x".repeat(40)))),
    );
    const names = refused.flatMap((outcome, i) => {
      if (outcome.status === "fulfilled") return [];
      expect((outcome.reason as HutchError).code).toBe("disk-full");
      return [`refused-${i}`];
    });
    disk.faults.quotaBytes = 2 ** 40;
    const again = await openStore(worldOn(disk.powerLoss("strict")), BIG);
    for (const name of names) expect(again.store.get(utf8(name))).toBeUndefined();
    expect(again.store.get(utf8("kept"))?.value).toEqual(utf8("1"));
  }
});

test("what was taken back for want of space is not called durable to those who ask later", async () => {
  const disk = new SimDisk({ seed: "taken-back" });
  const { store } = await openStore(worldOn(disk), BIG);
  await store.apply(put("kept", "1"));
  disk.faults.failNth("append", 1, "no-space");
  const refused = store.apply(put("refused", "2"));
  const { sequence } = store.get(utf8("refused"))!;
  await expect(refused).rejects.toThrow("no space left");
  await expect(store.whenDurable(sequence)).rejects.toThrow("no space left");
  expect(store.whenDurable(store.lastSequence)).toBeUndefined();
});

test("what a snapshot has seen stays refused when a later write has taken its place in the log", async () => {
  const disk = new SimDisk({ seed: "taken-place" });
  const { store } = await openStore(worldOn(disk), BIG);
  await store.apply(put("kept", "1"));
  disk.faults.failNth("append", 1, "no-space");
  const refused = store.apply(put("refused", "2"));
  using snapshot = store.snapshot();
  const { sequence } = store.get(utf8("refused"))!;
  await expect(refused).rejects.toThrow("no space left");
  await store.apply(put("later", "3"));
  expect(store.get(utf8("later"))?.sequence).toBe(sequence);
  expect(snapshot.whenDurable(store.get(utf8("kept"))!.sequence)).toBeUndefined();
  await expect(snapshot.whenDurable(sequence)).rejects.toThrow("no space left");
});

test("damage on a disk without room does not stop the store", async () => {
  const disk = new SimDisk({ seed: "full-damage" });
  const opened = await openStore(worldOn(disk), { ...BIG, readMode: "read", blockCacheBytes: 0 });
  for (let i = 0; i < 20; i++) await opened.store.apply(put(`key-${10 + i}`, "v"));
  await opened.store.flush();
  const table = disk.list("").find((name) => parseFileName(name)?.kind === "table")!;
  damageOf(disk).overwrite(table, new Uint8Array([0xff]), 12);
  disk.faults.quotaBytes = 1;
  for (let i = 0; i < 20; i++) {
    try {
      opened.store.get(utf8(`key-${10 + i}`));
    } catch (error) {
      expect((error as HutchError).code).toBe("data-corrupt");
    }
  }
  await settle();
  expect(opened.store.failure).toBeUndefined();
});

test("a table that does not open is no absence on a disk without room, and is replaced when there is some", async () => {
  const disk = new SimDisk({ seed: "closed" });
  const opened = await openStore(worldOn(disk), BIG);
  for (let i = 0; i < 100; i++) await opened.store.apply(put(`key-${100 + i}`, "x".repeat(300)));
  await opened.store.flush();
  await opened.close();
  const next = disk.kill();
  const table = next.list("").find((name) => parseFileName(name)?.kind === "table")!;
  const { file, footer } = TableFile.openPath(next, table, -1);
  file.close();
  damageOf(next).flipBit(table, 8 * propertiesOffset(footer));
  next.faults.quotaBytes = next.image.usedBytes() + 4096;
  const clock = new ManualClock();
  const opening = openStore({ ...worldOn(next), clock }, BIG);
  for (let i = 0; i < 3; i++) {
    await settle();
    clock.advance(5000);
  }
  const { store } = await opening;
  expect(() => store.get(utf8("key-100"))).toThrow("is damaged");
  expect(store.stats().lostRanges).toBe(1);
  next.faults.quotaBytes = 2 ** 40;
  clock.advance(60_000);
  await settle();
  expect(store.get(utf8("key-100"))?.value).toHaveLength(300);
  expect(store.stats().lostRanges).toBe(0);
});

test("a damaged table that cannot be replaced for want of room is no busy loop", async () => {
  const disk = new SimDisk({ seed: "full-scrub" });
  const clock = new ManualClock();
  let tries = 0;
  const logger = loggerTo((_, event) => {
    if (event !== "table_damaged") return;
    tries++;
    if (tries > 100) disk.faults.quotaBytes = 2 ** 40; // a busy loop ends here
  });
  const options = { ...BIG, readMode: "read", blockCacheBytes: 0 } as const;
  const { store } = await openStore({ ...worldOn(disk), clock, logger }, options);
  for (let i = 0; i < 20; i++) await store.apply(put(`key-${10 + i}`, "v".repeat(300)));
  await store.flush();
  const table = disk.list("").find((name) => parseFileName(name)?.kind === "table")!;
  damageOf(disk).flipBit(table, 8 * 30);
  disk.faults.quotaBytes = 1;
  clock.leap(10 * BIG.scrubIntervalMs);
  for (let i = 0; i < 20; i++) {
    expect(() => store.get(utf8("key-10"))).toThrow(CorruptionError);
    await settle();
    clock.advance(1000);
  }
  expect(tries).toBeGreaterThan(1);
  expect(tries).toBeLessThan(6);
});

test("after a failure nobody is told that what was pending is durable", async () => {
  const disk = new SimDisk({ seed: "failure" });
  const { store } = await openStore(worldOn(disk), BIG);
  disk.faults.failNth("sync", 1, "io");
  await store.apply(put("k", "v")).catch(() => undefined);
  const read = store.get(utf8("k"));
  if (read !== undefined) await expect(store.whenDurable(read.sequence)!).rejects.toThrow();
});

test("a repair writes tables of the size that the last level has in a store so large", async () => {
  const world = worldOn(new SimDisk({ seed: "large repair" }));
  const opened = await openStore(world, BIG);
  const prng = new Prng("values");
  const batch = new WriteBatch();
  for (let i = 0; i < 2000; i++) batch.put(utf8(`k${i}`), prng.bytes(400));
  await opened.store.apply(batch);
  await opened.close();
  await repair(world, false, { ...BIG, tableBytes: 256 });
  const tables = world.disk.list("").filter((file) => parseFileName(file)?.kind === "table");
  expect(tables.length).toBeWithin(256, 1024);
});
