/** A stream of large values is written once, to the blob of the log segment. `power-loss.test.ts` has the crashes. */
import { expect, test } from "bun:test";
import { CorruptionError } from "../../../src/base/errors.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { filesOf } from "../../../src/storage/file-names.ts";
import { loadManifest } from "../../../src/storage/levels/manifest.ts";
import { type Store, WriteBatch } from "../../../src/storage/store.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { openStore, repair } from "../../harness/parts/open-store.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import { appendDuringSync } from "./log-blob.scenes.ts";
import {
  keyOf,
  OPTIONS,
  settle,
  streamingStore,
  VALUE_BYTES,
  valueOf,
  worldOn,
} from "./streaming-store.ts";

const blobsOn = (disk: SimDisk): string[] => filesOf(disk, "blob").map(({ name }) => name);
const newestBlob = (disk: SimDisk): string =>
  filesOf(disk, "wal").at(-1)!.name.replace(".wal", ".blob");

function expectValues(store: Store, from: number, to: number): void {
  for (let index = from; index < to; index++)
    expect(store.get(keyOf(index))?.value).toEqual(valueOf(index));
}

test("the used bytes include the values that are not flushed yet", async () => {
  const { store } = await streamingStore(new SimDisk(), 10);
  const usedValues = (): number => Math.round(store.stats().usedBytes / VALUE_BYTES);
  expect(usedValues()).toBe(10);
  await store.flush();
  expect(usedValues()).toBe(10);
});

test("log and memtable hold references, and a flush writes no value again", async () => {
  const disk = new SimDisk();
  const { store, put } = await streamingStore(disk, 10);
  const durable = put(10);
  expectValues(store, 0, 11);
  await durable;
  const { walBytes, flushedBytes } = store.stats();
  expect(walBytes).toBeLessThan(VALUE_BYTES);
  const blob = newestBlob(disk);
  await store.flush();
  await store.compact();
  expect(store.stats().flushedBytes - flushedBytes).toBeLessThan(VALUE_BYTES);
  expect(disk.sizeOf(blob)).toBe(10 * (VALUE_BYTES + 5));
  expectValues(store, 0, 11);
  expect(await store.scrub()).toMatchObject({ damaged: 0 });
});

test("the size of a value is known from its reference, also without its blob", async () => {
  const disk = new SimDisk();
  const { store } = await streamingStore(disk, 3);
  await store.apply(new WriteBatch().put(keyOf(3), valueOf(3).slice(0, 10)).delete(keyOf(2)));
  const sizes = () => [0, 1, 2, 3, 4].map((index) => store.sizeOf(keyOf(index)));
  expect(sizes()).toEqual([VALUE_BYTES, VALUE_BYTES, 0, 10, 0]);
  const blob = newestBlob(disk);
  await store.flush();
  damageOf(disk).flipBit(blob, 100);
  expect(sizes()).toEqual([VALUE_BYTES, VALUE_BYTES, 0, 10, 0]);
  expect(() => store.get(keyOf(1))).toThrow(CorruptionError);
});

test("a value that is appended during a sync gets a sync of its own", () => appendDuringSync());

test("a blob ends at the size of a memtable, and a segment after a pause has none", async () => {
  const disk = new SimDisk();
  const { store } = await streamingStore(disk, 49);
  expect(
    blobsOn(disk)
      .map((name) => Math.floor(disk.sizeOf(name) / VALUE_BYTES))
      .sort(),
  ).toEqual([0, 1, 16, 16, 16]);
  await store.apply(new WriteBatch().delete(keyOf(99)));
  await store.flush();
  await settle();
  expect(blobsOn(disk)).toHaveLength(4);
  expectValues(store, 0, 49);
});

test("while no flush ends, the blob stops at the size of a segment, and then chunks wait", async () => {
  const disk = new SimDisk();
  const { store, put } = await streamingStore(disk, 1, { isFlushing: false });
  let count = 1;
  while (count < 100 && store.admit("chunk") === undefined) await put(count++);
  expect(count).toBe(1 + 32 + 8);
  expect(disk.sizeOf(newestBlob(disk))).toBe(32 * (VALUE_BYTES + 5));
  expect(store.admit("delete")).toBeUndefined();
  expectValues(store, 0, count);
});

test("with fsync os values go through the log", async () => {
  const { store } = await streamingStore(new SimDisk(), 5, {
    options: { ...OPTIONS, fsync: "os" },
  });
  expect(store.stats().walBytes).toBeGreaterThan(5 * VALUE_BYTES);
});

test("a scan keeps the blob of its memtable, which is removed afterwards", async () => {
  const disk = new SimDisk();
  const { store } = await streamingStore(disk, 3);
  const blob = newestBlob(disk);
  const snapshot = store.snapshot();
  await store.apply(new WriteBatch().delete(keyOf(1)).delete(keyOf(2)));
  await store.compact();
  await settle();
  const entries = snapshot.iterator();
  const values: Uint8Array[] = [];
  for (entries.seekToFirst(); entries.isValid; entries.next())
    values.push(entries.valueBytes.slice(entries.valueStart, entries.valueEnd));
  expect(values).toEqual([0, 1, 2].map(valueOf));
  snapshot.close();
  await settle();
  expect(blobsOn(disk)).not.toContain(blob);
});

test("recovery keeps the blobs that the log refers to, and no others", async () => {
  for (const count of [1, 5]) {
    const before = new SimDisk();
    await streamingStore(before, count);
    const disk = before.powerLoss();
    const { store } = await openStore(worldOn(disk), OPTIONS);
    expectValues(store, 0, count);
    expect(blobsOn(disk)).toHaveLength(count === 1 ? 1 : 2);
  }
});

test("a node snapshot has the values, and later ones do not change its files", async () => {
  const disk = new SimDisk();
  const { store, directory, put } = await streamingStore(disk, 5);
  const blob = newestBlob(disk);
  await store.diskSnapshots.take("s", directory.identityOfSnapshot());
  const bytes = disk.sizeOf(`snapshots/s/${blob}`);
  await put(5);
  expect(disk.sizeOf(`snapshots/s/${blob}`)).toBe(bytes);
  const copy = new SimDisk({ image: copyOfSnapshot(disk.image, "s") });
  // A log segment that the snapshot lacks would keep its entry forever, and prevent a downgrade.
  expect(loadManifest(copy, directory.logOwner).state.blobWalIds).toEqual([]);
  expectValues((await openStore(worldOn(copy), OPTIONS)).store, 0, 5);
});

test("a corrupt value is lost alone, before and after a restart", async () => {
  for (const isRestarted of [false, true]) {
    const disk = new SimDisk();
    let { store } = await streamingStore(disk, 5);
    damageOf(disk).flipBit(newestBlob(disk), 800);
    if (isRestarted) ({ store } = await openStore(worldOn(disk.kill()), OPTIONS));
    expect(() => store.get(keyOf(1))).toThrow(CorruptionError);
    await settle();
    expect(store.lostRanges).toHaveLength(1);
    expect(store.getOrLost(keyOf(1))).toBe("lost");
    expectValues(store, 2, 5);
  }
});

test("a missing blob loses its keys, and says so", async () => {
  const before = new SimDisk();
  await streamingStore(before, 3);
  const disk = before.kill();
  disk.unlink(newestBlob(disk));
  const { store } = await openStore(worldOn(disk), OPTIONS);
  expect([1, 2].map((index) => store.getOrLost(keyOf(index)))).toEqual(["lost", "lost"]);
  expectValues(store, 0, 1);
});

test("repair keeps logged values, and reports a corrupt one as a loss", async () => {
  for (const isDamaged of [false, true]) {
    const before = new SimDisk();
    await streamingStore(before, 5);
    const disk = before.kill();
    if (isDamaged) {
      damageOf(disk).flipBit(newestBlob(disk), 800);
      await expect(repair(worldOn(disk), false, OPTIONS)).rejects.toThrow("in its blob");
    }
    const { losses } = await repair(worldOn(disk), isDamaged, OPTIONS);
    expect(losses).toHaveLength(isDamaged ? 1 : 0);
    const { store } = await openStore(worldOn(disk), OPTIONS);
    expect(store.get(keyOf(1))?.value).toEqual(isDamaged ? undefined : valueOf(1));
    expectValues(store, 2, 5);
  }
});

test("a full disk refuses a value without a trace, and later values survive a power loss", async () => {
  for (const freeBytes of [0, VALUE_BYTES / 2, VALUE_BYTES + 10]) {
    const disk = new SimDisk();
    const { store, put } = await streamingStore(disk, 3);
    disk.faults.quotaBytes = disk.image.usedBytes() + freeBytes;
    await expect(Promise.try(put, 99)).rejects.toMatchObject({ code: "disk-full" });
    expect(store.get(keyOf(99))).toBeUndefined();
    expect(disk.sizeOf(newestBlob(disk)) % (VALUE_BYTES + 5)).toBe(0);
    disk.faults.quotaBytes = Infinity;
    await put(3);
    const after = await openStore(worldOn(disk.powerLoss()), OPTIONS);
    expectValues(after.store, 0, 4);
    expect(after.store.get(keyOf(99))).toBeUndefined();
  }
});

test("after a failed sync of the blob the store stops, and the log has no reference", async () => {
  const disk = new SimDisk();
  const { store, put } = await streamingStore(disk, 3);
  disk.faults.failNth("sync", 1, "io");
  await expect(put(3)).rejects.toMatchObject({ code: "write-indeterminate" });
  expect(store.failure?.code).toBe("io-error");
  const after = await openStore(worldOn(disk.kill()), OPTIONS);
  expectValues(after.store, 0, 3);
  expect(after.store.get(keyOf(3))).toBeUndefined();
});

test("references in the log survive a crash before the first table", async () => {
  const disk = new SimDisk();
  await streamingStore(disk, 3, { isFlushing: false });
  expect(filesOf(disk, "blob")).toHaveLength(1);
  const after = await openStore(worldOn(disk.kill()), OPTIONS);
  for (const index of [0, 1, 2])
    expect(after.store.get(keyOf(index))?.value).toEqual(valueOf(index));
  await after.close();
});
