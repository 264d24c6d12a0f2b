/** Large records among small ones: what looks for keys unpacks none of them, and who reads a value gets it whole. */
import { describe, expect, test } from "bun:test";
import { equalBytes, utf8 } from "../../../src/base/bytes.ts";
import { CorruptionError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { fileName } from "../../../src/storage/file-names.ts";
import type { EntryIterator } from "../../../src/storage/iterators/entry-iterator.ts";
import { MergingIterator } from "../../../src/storage/iterators/merging-iterator.ts";
import { BlockCache } from "../../../src/storage/table/block-cache.ts";
import { type ReadMode, Table } from "../../../src/storage/table/table.ts";
import { TableIterator } from "../../../src/storage/table/table-iterator.ts";
import { ArrayIterator } from "../iterators/array-iterator.ts";
import {
  CountingCompression,
  type Entry,
  LARGE_BYTES,
  put,
  randomEntries,
  reading,
  writeTable,
} from "./support.ts";
import { damageOf } from "../../support/disk-damage.ts";

const MODES = ["map", "read"] as const;

class CapturingDisk extends SimDisk {
  lastMap: Uint8Array | undefined;
  override map(path: string): Uint8Array {
    return (this.lastMap = super.map(path));
  }
}

function open(
  disk: SimDisk,
  id: number,
  entries: readonly Entry[],
  mode: ReadMode,
  compression: CountingCompression | undefined,
  blockBytes = 2048,
): Table {
  const metadata = writeTable(disk, id, entries, { compression, blockBytes });
  const cache = new BlockCache(1 << 20);
  return Table.open(disk, metadata, { mode, cache, ...reading(disk, compression) });
}

/** Every third one is large, and of them every other is noise, which is not compressed. */
function mixedEntries(prng: Prng, count: number): Entry[] {
  const noise = prng.bytes(LARGE_BYTES);
  return randomEntries(prng, { count }).map((entry, i) => {
    if (i % 3 !== 1 || entry.kind !== 0) return entry;
    const value = i % 2 === 0 ? noise.slice() : new Uint8Array(LARGE_BYTES + i).fill(i);
    return { ...entry, value };
  });
}

function expectSameEntry(iterator: EntryIterator, twin: EntryIterator, isValueRead: boolean): void {
  expect(iterator.isValid).toBe(twin.isValid);
  if (!twin.isValid) return;
  const keyOf = ({ keyBytes, keyStart, keyEnd }: EntryIterator) => keyBytes.slice(keyStart, keyEnd);
  expect(keyOf(iterator)).toEqual(keyOf(twin));
  expect([iterator.kind, iterator.sequence]).toEqual([twin.kind, twin.sequence]);
  expect(iterator.valueEnd - iterator.valueStart).toBe(twin.valueEnd - twin.valueStart);
  if (!isValueRead) return;
  const value = iterator.valueBytes.subarray(iterator.valueStart, iterator.valueEnd);
  expect(equalBytes(value, twin.valueBytes.subarray(twin.valueStart, twin.valueEnd))).toBe(true);
}

describe("an iterator over large records", () => {
  for (const mode of MODES)
    test(`moves like its twin, whether values are read or not, ${mode}`, () => {
      for (let seed = 0; seed < 12; seed++) {
        const prng = new Prng(`large/${seed}`);
        const entries = mixedEntries(prng, prng.between(1, 30));
        const compression = prng.chance(0.5) ? new CountingCompression() : undefined;
        // Of 1 MiB: a block with several large records has no stub.
        const blockBytes = prng.pick([2048, 2048, 1 << 20]);
        const table = open(new SimDisk(), 1, entries, mode, compression, blockBytes);
        const iterator = new TableIterator(table, prng.chance(0.2));
        const twin = new ArrayIterator(entries);
        for (let step = 0; step < 100; step++) {
          moveBoth(iterator, twin, prng, entries);
          expectSameEntry(iterator, twin, prng.chance(0.3));
        }
      }
    });

  for (const mode of MODES)
    for (const isCompressed of [false, true]) {
      const title = `${mode}, ${isCompressed ? "zstd" : "plain"}`;

      test(`unpacks and reads a block only where its value is read, ${title}`, () => {
        const disk = new SimDisk();
        const compression = new CountingCompression();
        const tables = [1, 2, 3].map((id) => {
          const entries = Array.from({ length: 8 }, (_, i) => ({
            ...put(`key-${i}-${id}`, id, ""),
            value: new Uint8Array(LARGE_BYTES).fill(id),
          }));
          return open(disk, id, entries, mode, isCompressed ? compression : undefined);
        });
        const iterator = new MergingIterator(tables.map((table) => new TableIterator(table)));
        const seekAll = (): void => {
          for (let i = 0; i <= 8; i++) {
            iterator.seek(utf8(`key-${i}`));
            if (iterator.isValid) iterator.next();
            iterator.seekBefore(utf8(`key-${i}`));
            if (iterator.isValid) iterator.previous();
          }
        };
        seekAll();
        const readsBefore = disk.calls.length;
        seekAll();
        expect(disk.calls.length).toBe(readsBefore);
        expect(compression.unpacked).toBe(0);
        iterator.seek(utf8("key-3-2"));
        for (let times = 0; times < 2; times++)
          expect(iterator.valueBytes[iterator.valueStart]).toBe(2);
        expect(compression.unpacked).toBe(isCompressed ? 1 : 0);
        // Nobody holds it once the position has moved on.
        const held = tables.flatMap((table) => Object.values(table).filter((v) => v !== table.map));
        expect(held.filter((value) => value?.length >= LARGE_BYTES)).toEqual([]);
      });

      test(`a damaged block is never passed over, nor its value given out, ${title}`, () => {
        const disk = new CapturingDisk();
        const entries = [put("a", 1, "small"), put("b", 2, ""), put("c", 3, "small")];
        const noise = new Prng("noise").bytes(LARGE_BYTES);
        noise.fill(7, LARGE_BYTES / 3);
        entries[1] = { ...entries[1]!, value: noise };
        const compression = isCompressed ? new CountingCompression() : undefined;
        const table = open(disk, 1, entries, mode, compression);
        const flip = (): void => {
          const offset = table.index.blockEnd(1) - 100;
          if (mode === "map") disk.lastMap![offset]! ^= 1;
          else damageOf(disk).flipBit(fileName("table", 1), 8 * offset);
        };
        const iterator = new TableIterator(table);
        flip();
        expect(() => iterator.seek(utf8("b"))).toThrow(CorruptionError);
        expect(iterator.isValid).toBe(false);
        flip();
        iterator.seek(utf8("b"));
        flip();
        expect(() => iterator.valueBytes).toThrow(CorruptionError);
        flip();
        expect(iterator.valueBytes[iterator.valueStart]).toBe(noise[0]!);
      });
    }
});

function moveBoth(
  iterator: EntryIterator,
  twin: EntryIterator,
  prng: Prng,
  entries: readonly Entry[],
): void {
  const key = prng.chance(0.7) ? prng.pick(entries).key : prng.bytes(3);
  const way = prng.below(twin.isValid ? 12 : 4);
  for (const one of [iterator, twin])
    if (way === 0) one.seekToFirst();
    else if (way === 1) one.seekToLast();
    else if (way === 2) one.seek(key);
    else if (way === 3) one.seekBefore(key);
    else if (way < 8) one.next();
    else one.previous();
}
