/** The values in blobs are read within the interval, and neither that nor their damage stops writes. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { fileName, filesOf, SCRUB_FILE } from "../../../src/storage/file-names.ts";
import { AgedStore } from "../../support/aged-store.ts";
import { damageOf } from "../../support/disk-damage.ts";

const INTERVAL_MS = 600_000;
const VALUE_BYTES = 5000;
const COUNT = 200;

function filled(changes = {}): AgedStore {
  const aged = new AgedStore("scrub", { scrubIntervalMs: INTERVAL_MS, ...changes });
  aged.put("large", COUNT, VALUE_BYTES);
  aged.wait(aged.store.compact());
  return aged;
}

/** Writes between the large values, so that compactions replace every table again and again. */
function stir(aged: AgedStore, forMs: number): void {
  for (let passedMs = 0; passedMs < forMs; passedMs += 10_000) {
    aged.put("small", 16, 100);
    aged.wait(aged.store.compact());
    aged.world.run(10_000);
  }
}

/** Notes the times at which each value in a blob is read from now on, also after a restart. */
function watchReads(aged: AgedStore, reads = new Map<string, number[]>()) {
  const { disk, machine } = aged;
  const open = disk.open.bind(disk);
  disk.open = (name, mode) => {
    const file = open(name, mode);
    const read = file.read.bind(file);
    if (name.endsWith(".blob"))
      file.read = (bytes, offset) => {
        reads.getOrInsert(`${name}@${offset}`, []).push(machine.clock.wallMs());
        return read(bytes, offset);
      };
    return file;
  };
  return reads;
}

test("a slow scrub refuses no write, and a table that is replaced meanwhile is not damaged", () => {
  const aged = filled({ scrubBytesPerSecond: 20_000 });
  aged.put("filler", 300, 1000);
  let result;
  void aged.store.scrub().then((ended) => (result = ended));
  const { compactions } = aged.store.stats();
  let pinsMax = 0;
  while (result === undefined) {
    aged.put("filler", 64, 1000);
    aged.world.run(1000);
    pinsMax = Math.max(pinsMax, aged.store.stats().pinnedViews);
  }
  expect(aged.store.stats().compactions - compactions).toBeGreaterThan(10);
  expect(aged.store.stats()).toMatchObject({ refusedWrites: 0, quarantinedTables: 0 });
  expect(result).toMatchObject({ damaged: 0, postponed: 0 });
  expect(result.bytes).toBeGreaterThan(COUNT * VALUE_BYTES);
  expect(pinsMax).toBe(1);
  aged.expectContents();
});

test.each([
  ["an idle node", true],
  ["a busy node", false],
])("%s reads each value once in every interval, through compactions and restarts", (_, isIdle) => {
  const aged = filled({ mayScrub: () => isIdle });
  const { clock } = aged.machine;
  const startMs = clock.wallMs();
  const reads = watchReads(aged);
  for (let third = 0; third < 7; third++) {
    stir(aged, INTERVAL_MS / 3);
    aged.restart();
    watchReads(aged, reads);
  }
  const endMs = aged.machine.clock.wallMs();
  expect(reads.size).toBe(COUNT);
  for (const times of reads.values()) {
    const gaps = [...times, endMs].map((atMs, at) => atMs - (times[at - 1] ?? startMs));
    expect(Math.max(...gaps)).toBeLessThan(INTERVAL_MS);
    expect(times.length).toBeLessThanOrEqual(5);
  }
  expect(endMs - aged.store.scrubProgress.verifiedSince).toBeLessThan(INTERVAL_MS);
});

test("a compaction does not date the values that it has not read", () => {
  const aged = filled({ mayScrub: () => false });
  const writtenMs = aged.machine.clock.wallMs();
  stir(aged, INTERVAL_MS / 10);
  expect(aged.store.scrubProgress.verifiedSince).toBeLessThanOrEqual(writtenMs);
});

test("a mark that is corrupt, or from a clock that was ahead, begins a new round", () => {
  for (const spoil of ["flip", "clock"]) {
    const aged = filled();
    if (spoil === "clock") aged.machine.clock.step(100 * INTERVAL_MS);
    aged.world.run(INTERVAL_MS / 4);
    if (spoil === "clock") aged.machine.clock.step(-100 * INTERVAL_MS);
    else aged.disk.open(SCRUB_FILE, "read-write").write(utf8("9"), 0);
    aged.restart();
    const reads = watchReads(aged);
    aged.world.run(INTERVAL_MS);
    expect(reads.size).toBe(COUNT);
  }
});

test("a flipped bit in a blob costs the reads of that blob, and the one table that has lost a value", () => {
  const aged = new AgedStore("flip", { tableBytes: 4096, blobValueBytes: 200 });
  for (let flush = 0; flush < 4; flush++) aged.put(`large${flush}-`, COUNT, 300);
  aged.wait(aged.store.compact());
  aged.world.run(100);
  const { id, name } = filesOf(aged.disk, "blob")[0]!;
  const refers = ({ metadata }) => metadata.blobs.some((use) => use.id === id);
  expect(aged.store.openTables.filter(refers).length).toBeGreaterThan(3);
  damageOf(aged.disk).flipBit(name, 8 * 20);
  const reads = watchReads(aged);
  const lost = [...aged.model.keys()].filter((key) => {
    try {
      return aged.store.get(utf8(key)) === undefined;
    } catch {
      return true;
    }
  });
  aged.world.run(100);
  expect(new Set(reads.keys().map((place) => place.split("@")[0]))).toEqual(new Set([name]));
  expect(aged.store.stats()).toMatchObject({ quarantinedTables: 1, lostRanges: 1 });
  expect(aged.disk.list("").filter((file) => file.endsWith(".corrupt"))).toHaveLength(1);
  expect(lost).toHaveLength(1);
  aged.model.delete(lost[0]!);
  aged.expectContents();
});

test("a table whose Bloom filter is corrupt loses nothing, reads no blob, and leaves no copy", () => {
  const aged = filled();
  const { metadata, tableFile } = aged.store.openTables[0]!;
  const { indexOffset, indexBytes } = tableFile.footer;
  damageOf(aged.disk).flipBit(tableFile.path, 8 * (indexOffset + indexBytes));
  aged.restart();
  aged.world.run(100);
  expect(aged.store.stats()).toMatchObject({ quarantinedTables: 1, lostRanges: 0 });
  expect(aged.disk.bytesRead).toBeLessThan(10 * metadata.fileBytes);
  expect(aged.disk.list("").filter((file) => file.startsWith(tableFile.path))).toEqual([]);
  aged.expectContents();
});

test("a missing blob loses its values alone", () => {
  const aged = filled();
  const { name } = filesOf(aged.disk, "blob")[0]!;
  const valueCount = Math.floor(aged.disk.sizeOf(name) / VALUE_BYTES);
  aged.disk.unlink(name);
  aged.restart();
  const lost = [...aged.model.keys()].filter((key) => aged.store.getOrLost(utf8(key)) === "lost");
  expect(lost).toHaveLength(valueCount);
  for (const key of lost) aged.model.delete(key);
  aged.expectContents();
});

test("values that fill a young store just after its round are read within the interval", () => {
  const aged = new AgedStore("young", { scrubIntervalMs: INTERVAL_MS });
  aged.put("first", 2, VALUE_BYTES);
  aged.wait(aged.store.scrub());
  aged.wait(aged.store.compact());
  aged.world.run(5000);
  aged.put("large", COUNT, VALUE_BYTES);
  aged.wait(aged.store.compact());
  const reads = watchReads(aged);
  aged.world.run(INTERVAL_MS - 5000);
  expect(reads.size).toBe(COUNT + 2);
});

test("level 0 is merged while the quarantine looks for a value that a compaction could not copy", () => {
  const aged = new AgedStore("copy", { tableBytes: 65_536 });
  aged.put("first", 1, VALUE_BYTES);
  aged.wait(aged.store.flush());
  damageOf(aged.disk).flipBit(fileName("blob", aged.store.openTables[0]!.metadata.id), 8 * 20);
  const { quarantine } = aged.store;
  // Each step of the check finds nothing, as in a store with thousands of tables.
  const checkBlob = quarantine.checkBlob;
  let stepCount = 0;
  quarantine.checkBlob = (_, lower) =>
    aged.machine.clock.sleep(10).then(() => (stepCount++, lower));
  aged.store.compactor.crowdedBlobs = ({ inputs }) =>
    new Set(inputs.flatMap(({ blobs }) => blobs.map(({ id }) => id)));
  for (let flush = 0; flush < 25; flush++) {
    aged.put("small", 1, 100);
    aged.wait(aged.store.flush());
    aged.world.run(200);
  }
  expect(stepCount).toBeGreaterThan(10);
  expect(aged.store.stats()).toMatchObject({ refusedWrites: 0, lostRanges: 0 });
  quarantine.checkBlob = checkBlob;
  aged.world.run(1000);
  expect(aged.store.lostRanges).toHaveLength(1);
});
