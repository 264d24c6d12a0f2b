import { describe, expect, test } from "bun:test";
import { compareBytes } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { zstdCompression } from "../../../src/bun/compression.ts";
import { DiskError } from "../../../src/ports/disk.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { salvageTable, type SalvageResult } from "../../../src/storage/compaction/salvage-table.ts";
import { verifyTable } from "../../../src/storage/scrub/verify-table.ts";
import { fileName } from "../../../src/storage/file-names.ts";
import {
  bloomOffset,
  directoryOffset,
  propertiesOffset,
} from "../../../src/storage/table/footer.ts";
import { TRAILER_BYTES } from "../../../src/storage/table/section.ts";
import { TableFile } from "../../../src/storage/table/table-file.ts";
import type { TableMetadata } from "../../../src/storage/table/table-metadata.ts";
import {
  type Entry,
  find,
  openTable,
  put,
  randomEntries,
  show,
  StepClock,
  writeTable,
} from "../table/support.ts";
import { damageOf } from "../../support/disk-damage.ts";

const PATH = fileName("table", 1);

function salvage(disk: SimDisk, input: TableMetadata): Promise<SalvageResult> {
  const job = { input, outputId: 2, blockBytes: 4096 };
  return salvageTable({ disk, clock: new StepClock() }, job, zstdCompression);
}

/** What it finds; `undefined` for nothing. */
function verify(disk: SimDisk, table: TableMetadata, bytesPerSecond = 0, clock = new StepClock()) {
  return verifyTable({ disk, clock }, { table, bytesPerSecond }).catch((thrown) => thrown);
}

function smallTable(disk: SimDisk): { entries: Entry[]; metadata: TableMetadata } {
  const entries = randomEntries(new Prng("salvage"), { count: 60 });
  return { entries, metadata: writeTable(disk, 1, entries, { blockBytes: 200 }) };
}

/** Each entry is in the output as it was, or its key is in a lost range; the sum of both is never less. */
function expectAccounted(disk: SimDisk, entries: readonly Entry[], result: SalvageResult): number {
  const table = result.output && openTable(disk, result.output, "map");
  let missing = 0;
  for (const entry of entries) {
    const found = table && find(table, entry.key);
    if (found !== undefined) expect(show(found)).toBe(show(entry));
    else {
      missing++;
      expect(
        result.lost.some(
          (range) =>
            compareBytes(range.start, entry.key) <= 0 &&
            compareBytes(entry.key, range.end) <= 0 &&
            entry.sequence <= range.sequenceMax,
        ),
      ).toBe(true);
    }
  }
  table?.close();
  return missing;
}

describe("salvageTable", () => {
  test("after a flip anywhere, every entry is in the new table or in a lost range", async () => {
    const disk = new SimDisk();
    const { entries, metadata } = smallTable(disk);
    const { footer } = TableFile.open(disk, metadata);
    for (let offset = 0; offset < metadata.fileBytes; offset += 3) {
      damageOf(disk).flipBit(PATH, offset * 8);
      const result = await salvage(disk, metadata);
      const missing = expectAccounted(disk, entries, result);
      const isData = offset < footer.indexOffset;
      const isTail =
        offset >= bloomOffset(footer) - TRAILER_BYTES && offset < metadata.fileBytes - 64;
      if (isData) expect(missing).toBeLessThan(entries.length / 2);
      if (isData) expect(result.lost.length).toBe(1);
      if (isTail)
        expect(result).toMatchObject({ lost: [], output: { entryCount: entries.length } });
      if (!isData && !isTail) expect(missing).toBe(entries.length);
      if (result.output) disk.unlink(fileName("table", 2));
      damageOf(disk).flipBit(PATH, offset * 8);
    }
  });

  test("a damaged piece of the index loses its run of blocks, and no other", async () => {
    const disk = new SimDisk();
    const entries = Array.from({ length: 200 }, (_, i) => put(`key-${1000 + i}`, i + 1, "value"));
    const metadata = writeTable(disk, 1, entries, { blockBytes: 1 });
    const { index } = openTable(disk, metadata, "read");
    damageOf(disk).flipBit(PATH, 8 * index.indexPieceOf(1).offset);
    const result = await salvage(disk, metadata);
    expect(expectAccounted(disk, entries, result)).toBe(64);
    expect(result.lost.length).toBe(1);
  });

  test("ranges of neighbouring blocks are joined, others are not", async () => {
    const disk = new SimDisk();
    const { entries, metadata } = smallTable(disk);
    const table = openTable(disk, metadata, "read");
    expect(table.index.blockCount).toBeGreaterThan(8);
    for (const block of [2, 3, 6]) damageOf(disk).flipBit(PATH, 8 * table.index.blockOffset(block));
    const result = await salvage(disk, metadata);
    expectAccounted(disk, entries, result);
    expect(result.lost.map((range) => [range.start, range.end])).toEqual([
      [table.index.separator(2), table.index.separator(4)],
      [table.index.separator(6), table.index.separator(7)],
    ]);
  });

  test("of a table that is gone everything is lost, and nothing is written", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    disk.unlink(PATH);
    const { output, lost } = await salvage(disk, metadata);
    expect(output).toBeUndefined();
    expect(lost).toEqual([
      {
        start: metadata.smallestKey,
        end: new Uint8Array([...metadata.largestKey, 0]),
        sequenceMax: metadata.largestSequence,
      },
    ]);
    expect(disk.list("")).toEqual([]);
  });

  test("a disk that takes no new table is told of, and no file stays open", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    disk.faults.openFilesMax = 2;
    for (let attempt = 0; attempt < 5; attempt++) {
      disk.faults.failNth("create", 1, "no-space");
      await expect(salvage(disk, metadata)).rejects.toThrow("no-space");
    }
    expect((await salvage(disk, metadata)).output).toBeDefined();
  });

  test("a table whose every block is unreadable gives no output and no file", async () => {
    const disk = new SimDisk();
    const { entries, metadata } = smallTable(disk);
    damageOf(disk).failReads(PATH, 0, TableFile.open(disk, metadata).footer.indexOffset);
    const result = await salvage(disk, metadata);
    expect(result.output).toBeUndefined();
    expect(result.lost.length).toBe(1);
    expect(expectAccounted(disk, entries, result)).toBe(entries.length);
    expect(disk.list("")).toEqual([PATH]);
  });

  test("a full disk is an error and leaves nothing", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    disk.faults.quotaBytes = disk.image.usedBytes() + 500;
    const failure = await salvage(disk, metadata).catch((thrown) => thrown);
    expect(failure).toBeInstanceOf(DiskError);
    expect(disk.list("")).toEqual([PATH]);
  });
});

describe("verifyTable", () => {
  test("finds a flip of every single byte, and nothing in an intact table", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    expect(await verify(disk, metadata)).toBeUndefined();
    for (let offset = 0; offset < metadata.fileBytes; offset++) {
      damageOf(disk).flipBit(PATH, offset * 8 + (offset % 8));
      expect(await verify(disk, metadata)).toMatchObject({ name: "CorruptionError", file: PATH });
      damageOf(disk).flipBit(PATH, offset * 8 + (offset % 8));
    }
  });

  test("names the place of the first section that is damaged", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    const tableFile = TableFile.open(disk, metadata);
    const index = tableFile.readIndex();
    const { footer } = tableFile;
    const inFileOrder = [index.blockOffset(1), index.blockOffset(4), directoryOffset(footer)];
    // The properties say where the filters end, so they are read before all other sections.
    const offsets = [...inFileOrder.toReversed(), propertiesOffset(footer)];
    for (const offset of offsets) {
      damageOf(disk).flipBit(PATH, 8 * offset);
      expect(await verify(disk, metadata)).toMatchObject({ offset });
    }
  });

  test("an unreadable range is damage", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    damageOf(disk).failReads(PATH, 10, 11);
    expect(await verify(disk, metadata)).toMatchObject({ offset: 0 });
  });

  test("a missing or shorter file is damage of the whole file", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    damageOf(disk).truncate(PATH, 100);
    expect(await verify(disk, metadata)).toMatchObject({ file: PATH, offset: -1 });
    disk.unlink(PATH);
    expect(await verify(disk, metadata)).toMatchObject({ offset: -1 });
  });

  test("no descriptor left is not damage", async () => {
    const disk = new SimDisk();
    const { metadata } = smallTable(disk);
    disk.faults.openFilesMax = 0;
    expect(await verify(disk, metadata)).toBeInstanceOf(DiskError);
  });

  test("a scrub keeps to its rate", async () => {
    const disk = new SimDisk();
    const entries = Array.from({ length: 300 }, (_, i) => put(`k${1000 + i}`, i, "x".repeat(1000)));
    const metadata = writeTable(disk, 1, entries);
    const clock = new StepClock();
    await verify(disk, metadata, 100_000, clock);
    expect(clock.nowMs).toBeGreaterThan(2500);
    expect(clock.nowMs).toBeLessThan(3500);
  });
});
