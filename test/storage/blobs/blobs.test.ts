/**
 * Large values lie beside the tables. Invariants:
 *
 *   - a reader cannot tell: gets and scans, in both directions, before and after compactions, restarts and snapshots
 *   - compaction moves references, and no value but those of a blob of which less than half is needed
 *   - a blob goes with the last table that refers to it, and no reader that has begun misses it
 *   - a damaged value is lost alone
 *   - a store that has no use for large values keeps the format that it has
 */
import { expect, test } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { CorruptionError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { BlobUses } from "../../../src/storage/blobs/blob-uses.ts";
import { fileName, parseFileName } from "../../../src/storage/file-names.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import {
  type OpenStore,
  openStore,
  repair,
  SMALL_OPTIONS,
} from "../../harness/parts/open-store.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";

const OPTIONS = {
  ...SMALL_OPTIONS,
  memtableBytes: 1 << 20,
  walSegmentBytes: 1 << 20,
  blobValueBytes: 1000,
  level0Trigger: 100,
};
const COUNT = 30;

const worldOn = (disk: SimDisk) => {
  const prng = new Prng("blobs");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  return { disk, clock: new StillClock(), random };
};

const open = (disk: SimDisk, options = OPTIONS): Promise<OpenStore> =>
  openStore(worldOn(disk), options);

const keyOf = (i: number): string => `key-${String(i).padStart(3, "0")}`;
/** Every third one is small. */
const valueOf = (i: number, version = 0): string =>
  `${version}/${i}/`.padEnd(i % 3 === 0 ? 10 : 1000 + i, i % 2 === 0 ? "ab" : "x");

async function fill({ store }: OpenStore, from = 0, to = COUNT, version = 0): Promise<void> {
  for (let i = from; i < to; i++)
    await store.apply(new WriteBatch().put(utf8(keyOf(i)), utf8(valueOf(i, version))));
  await store.flush();
}

async function remove({ store }: OpenStore, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i++) await store.apply(new WriteBatch().delete(utf8(keyOf(i))));
  await store.flush();
}

function read({ store }: OpenStore, key: string): string {
  try {
    const found = store.get(utf8(key));
    return found === undefined ? "absent" : utf8Text(found.value)!;
  } catch (error) {
    if (error instanceof CorruptionError) return "lost";
    throw error;
  }
}

/** What a scan shows, either way, and that a `get` shows the same. */
function shown(opened: OpenStore): [string, string][] {
  const snapshot = opened.store.snapshot();
  const entries = snapshot.iterator();
  const text = (bytes: Uint8Array, start: number, end: number) =>
    utf8Text(bytes.slice(start, end))!;
  const here = (): [string, string] => [
    text(entries.keyBytes, entries.keyStart, entries.keyEnd),
    text(entries.valueBytes, entries.valueStart, entries.valueEnd),
  ];
  const forwards: [string, string][] = [];
  for (entries.seekToFirst(); entries.isValid; entries.next()) forwards.push(here());
  const backwards: [string, string][] = [];
  for (entries.seekToLast(); entries.isValid; entries.previous()) backwards.push(here());
  snapshot.close();
  expect(backwards.reverse()).toEqual(forwards);
  for (const [key, value] of forwards) expect(read(opened, key)).toBe(value);
  return forwards;
}

const all = (from = 0, version = 0): [string, string][] =>
  Array.from({ length: COUNT - from }, (_, i) => [keyOf(from + i), valueOf(from + i, version)]);

const blobsOn = (disk: SimDisk): string[] =>
  disk.list("").filter((name) => parseFileName(name)?.kind === "blob");

const bytesOf = (disk: SimDisk, names: readonly string[]): number =>
  names.reduce((sum, name) => sum + disk.sizeOf(name), 0);

test("a read says that its value lasts only if a blob has it, and then later writes leave it alone", async () => {
  const opened = await open(new SimDisk({ seed: "blobs" }));
  const { store } = opened;
  await fill(opened);
  await store.apply(new WriteBatch().put(utf8(keyOf(6)), utf8(valueOf(6))));
  const indexes = [1, 3, 2, 6, 2];
  const reads = indexes.map((i) => store.get(utf8(keyOf(i)))!);
  expect(reads.map(({ isLasting }) => isLasting)).toEqual([true, false, true, false, true]);
  await fill(opened, 0, COUNT, 1);
  await store.compact();
  expect(shown(opened)).toEqual(all(0, 1));
  for (const at of [0, 2, 4]) expect(utf8Text(reads[at]!.value)).toBe(valueOf(indexes[at]!));
});

test("large values are read as they were written, through compactions and restarts", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const first = await open(disk);
  await fill(first);
  expect(shown(first)).toEqual(all());
  expect(blobsOn(disk)).toHaveLength(1);
  const before = blobsOn(disk);
  await first.store.compact();
  expect(shown(first)).toEqual(all());
  expect(blobsOn(disk)).toEqual(before);
  expect(first.store.stats().compactionBytesWritten).toBeLessThan(4000);
  expect(first.store.stats().tableBytes).toBeGreaterThan(bytesOf(disk, before));
  await first.close();
  const second = await open(disk);
  expect(shown(second)).toEqual(all());
  expect(await second.store.scrub()).toMatchObject({ damaged: 0 });
  await second.close();
});

test("readers of a hot value share one copy, and get the new one after a write", async () => {
  const opened = await open(new SimDisk({ seed: "blobs" }), {
    ...OPTIONS,
    blockCacheBytes: 2 ** 22,
  });
  const get = (i) => opened.store.get(utf8(keyOf(i))).value;
  for (const version of [0, 1]) {
    await fill(opened, 0, COUNT, version);
    for (let pass = 0; pass < 3; pass++) expect(shown(opened)).toEqual(all(0, version));
    expect(get(1).buffer).toBe(get(1).buffer);
  }
  await opened.close();
});

test("a blob goes when nothing refers to it, but not before the last reader", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const opened = await open(disk);
  await fill(opened);
  const reader = opened.store.snapshot();
  await remove(opened, 0, COUNT);
  await opened.store.compact();
  expect(blobsOn(disk)).toHaveLength(1);
  const entries = reader.iterator();
  entries.seek(utf8(keyOf(7)));
  const { valueBytes, valueStart, valueEnd } = entries;
  expect(utf8Text(valueBytes.subarray(valueStart, valueEnd))).toBe(valueOf(7));
  reader.close();
  await opened.close();
  expect(blobsOn(disk)).toEqual([]);
});

test("of a blob that is mostly unused, the rest is written anew", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const opened = await open(disk);
  await fill(opened);
  const [whole] = blobsOn(disk);
  const wholeBytes = disk.sizeOf(whole!);
  await remove(opened, 0, 20);
  await opened.store.compact();
  await opened.close();
  const again = await open(disk);
  for (let turn = 0; turn < 1000 && blobsOn(disk).includes(whole!); turn++) await Promise.resolve();
  expect(blobsOn(disk)).toHaveLength(1);
  expect(bytesOf(disk, blobsOn(disk))).toBeLessThan(wholeBytes / 2);
  expect(shown(again)).toEqual(all(20));
  await again.close();
});

test("other compactions write no blob anew, however little of it is needed", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const opened = await open(disk, { ...OPTIONS, tableBytes: 1000 });
  for (let from = 0; from < COUNT; from += 6) await fill(opened, from, from + 6);
  for (let from = 0; from < COUNT; from += 6) await remove(opened, from, from + 5);
  const before = blobsOn(disk);
  expect(before).toHaveLength(5);
  const left = shown(opened);
  const writtenBytes = opened.store.stats().compactionBytesWritten;
  await opened.store.compactor.compactAll();
  expect(blobsOn(disk)).toEqual(before);
  expect(opened.store.stats().compactionBytesWritten - writtenBytes).toBeLessThan(4000);
  for (let turn = 0; turn < 3000; turn++) await Promise.resolve();
  expect(blobsOn(disk).some((name) => before.includes(name))).toBe(false);
  expect(shown(opened)).toEqual(left);
  await opened.close();
});

test("mostly unused blobs have their turn as far as there is room for copies, and one always", async () => {
  const disk = new SimDisk({ seed: "uses" });
  const tables = [1, 2, 3, 4].map((id) => {
    disk.create(fileName("blob", id)).append(new Uint8Array(1000));
    return { blobs: [{ id, bytes: id === 2 ? 500 : 100 }] };
  });
  const uses = new BlobUses({ disk });
  for (const table of tables) uses.hold(table);
  const idsFor = (bytes: number) => [...uses.wasted(bytes, Infinity, () => true)];
  expect([0, 999, 1000, 1e9].map(idsFor)).toEqual([[1], [1], [1, 3], [1, 3, 4]]);
  expect([...uses.wasted(1e9, 250, (id) => id !== 1)]).toEqual([3, 4]);
  expect([...uses.wasted(1e9, 99, () => true)]).toEqual([]);
  expect(uses.garbageBytes).toBe(3200);
  uses.unlist(tables[0]!);
  expect(uses.garbageBytes).toBe(2300);
  await uses.letGo(tables[0]!);
  expect(idsFor(1000)).toEqual([3, 4]);
  expect(blobsOn(disk)).toHaveLength(3);
});

test("a value that is damaged in its blob is lost alone, and found by a scrub", async () => {
  for (const how of ["get", "scrub"]) {
    const disk = new SimDisk({ seed: "blobs" });
    const opened = await open(disk, { ...OPTIONS, readMode: "read" });
    await fill(opened);
    await opened.store.compact();
    damageOf(disk).flipBit(blobsOn(disk)[0]!, 8 * 20);
    if (how === "get") expect(read(opened, keyOf(1))).toBe("lost");
    else expect(await opened.store.scrub()).toMatchObject({ damaged: 1 });
    for (let turn = 0; turn < 300; turn++) await Promise.resolve();
    expect(opened.store.lostRanges).toHaveLength(1);
    for (let i = 0; i < COUNT; i++)
      expect(read(opened, keyOf(i))).toBe(i === 1 ? "lost" : valueOf(i));
    await opened.store.apply(new WriteBatch().put(utf8(keyOf(1)), utf8("new")));
    expect(read(opened, keyOf(1))).toBe("new");
    await opened.close();
  }
});

test("a snapshot has the blobs of its tables, and repair keeps them", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const opened = await open(disk);
  await fill(opened);
  const summary = await opened.store.diskSnapshots.take("s", opened.directory.identityOfSnapshot());
  expect(summary.bytes).toBeGreaterThan(bytesOf(disk, blobsOn(disk)));
  await remove(opened, 0, COUNT);
  await opened.store.compact();
  await opened.close();
  const copy = new SimDisk({ seed: "copy", image: copyOfSnapshot(disk.image, "s") });
  const restored = await open(copy);
  expect(shown(restored)).toEqual(all());
  await restored.close();
  copy.unlink("CURRENT");
  expect(await repair(worldOn(copy), true, OPTIONS)).toMatchObject({ losses: [] });
  const repaired = await open(copy);
  expect(shown(repaired)).toEqual(all());
  await repaired.close();
});

test("a value from a table of before goes into a blob with its next compaction", async () => {
  const disk = new SimDisk({ seed: "blobs" });
  const before = await open(disk, { ...OPTIONS, blobValueBytes: Infinity });
  await fill(before);
  await before.store.flush();
  await before.close();
  const opened = await open(disk);
  expect(blobsOn(disk)).toEqual([]);
  await opened.store.compact();
  expect(blobsOn(disk)).toHaveLength(1);
  expect(shown(opened)).toEqual(all());
  await opened.close();
});
