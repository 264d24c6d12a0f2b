/**
 * Runs the jobs of `bench/tables.ts`, which compiles this file with the sources of each version. For each line of
 * input it flushes four memtables with interleaved keys, merges the four tables, and prints a `Trial`.
 */
import { createInterface } from "node:readline";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import "../../src/bun/native-kernels.ts";
import type { JobEnvironment } from "../../src/ports/workers.ts";
import { mergeTables } from "../../src/storage/compaction/merge-tables.ts";
import { PUT_ENTRY } from "../../src/storage/iterators/entry-iterator.ts";
import { flushMemtable } from "../../src/storage/memory/flush-memtable.ts";
import { Memtable } from "../../src/storage/memory/memtable.ts";
import { removeTable } from "../../src/storage/remove-unused.ts";
import { alwaysDue } from "../../src/storage/table/block-summary.ts";
import type { TableMetadata } from "../../src/storage/table/table-metadata.ts";

export interface Trial {
  /** Entries a second. */
  readonly flush: number;
  readonly compaction: number;
  /** Of all tables that were written. */
  readonly checksums: string;
}

const MEMTABLE_BYTES = 512 * 1024;

const [directory, valueBytes, compression] = process.argv.slice(2);
const disk = new BunDisk(directory!);
// Without a rate limit the jobs only read the clock. A fixed time makes the files comparable.
const environment = {
  disk,
  clock: { wallMs: () => 0, monoMs: () => 0 },
} as unknown as JobEnvironment;
const common = {
  blockBytes: 2048,
  blobValueBytes: Infinity,
  isUncompressed: compression !== "zstd",
};

/** Half of each value is random. */
function filled(id: number, length: number): Memtable {
  const prng = new Prng(id);
  const memtable = new Memtable(MEMTABLE_BYTES, id, 0);
  const value = new Uint8Array(length);
  for (let sequence = id * 1e6; memtable.hasRoomFor(1, length + 64); sequence++) {
    const key = utf8(`${10 + prng.below(64)}carts\0user:${prng.u32()}/cart`);
    value.set(prng.bytes(length / 2));
    memtable.put(PUT_ENTRY, key, value, sequence, prng.u32() | 0);
  }
  return memtable;
}

async function trial(memtables: readonly Memtable[]): Promise<Trial> {
  const inputs: TableMetadata[] = [];
  const startMs = performance.now();
  for (const { bytes, usedWords, walId: tableId } of memtables) {
    const job = { ...common, memory: bytes.buffer as SharedArrayBuffer, usedWords, tableId };
    inputs.push((await flushMemtable(environment, job, zstdCompression, alwaysDue))!);
  }
  const flushedMs = performance.now();
  const job = {
    ...common,
    inputs,
    firstOutputId: 10,
    outputIdCount: 1,
    tableBytesMax: Infinity,
    isBottommost: true,
    bytesPerSecond: 0,
    wastedBlobs: new Set<number>(),
  };
  const { outputs } = await mergeTables(environment, job, zstdCompression);
  const mergedMs = performance.now();
  const tables = [...inputs, ...outputs];
  for (const table of tables) removeTable(disk, table);
  const { entryCount } = outputs[0]!;
  return {
    flush: (1000 * entryCount) / (flushedMs - startMs),
    compaction: (1000 * entryCount) / (mergedMs - flushedMs),
    checksums: tables.map((table) => table.checksum).join(),
  };
}

const memtables = [1, 2, 3, 4].map((id) => filled(id, Number(valueBytes)));
for await (const line of createInterface({ input: process.stdin }))
  if (line !== "") console.log(JSON.stringify(await trial(memtables)));
