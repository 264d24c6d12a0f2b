/**
 * Write amplification at sizes that no bench can fill: a model of the tables, driven by the store's own
 * `pickCompaction`, `boundCompaction`, `LevelSizes` and `applyLevelsEdit`.
 *
 * Keys are spread evenly, as hashed keys are, and each is written once. A table is a key range whose bytes are spread
 * evenly over it. A merge adds up its inputs and cuts the sum into tables. Compaction always keeps up, which is the
 * costly case: a level 0 that waits is merged in larger batches. The write-ahead log is not counted.
 *
 *   bun test/harness/scale/write-model.ts [GB]
 */
import { Prng } from "../../../src/base/prng.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import type { Compaction } from "../../../src/storage/compaction/compaction.ts";
import { boundCompaction } from "../../../src/storage/compaction/fit-compaction.ts";
import { type CompactionOptions, LevelSizes } from "../../../src/storage/compaction/level-sizes.ts";
import { InheritedBytes, pickCompaction } from "../../../src/storage/compaction/pick-compaction.ts";
import {
  applyLevelsEdit,
  EMPTY_LEVELS,
  levelBytes,
  type Levels,
} from "../../../src/storage/levels/levels.ts";
import { TABLE_FORMAT_VERSION } from "../../../src/storage/table/footer.ts";
import type { TableMetadata } from "../../../src/storage/table/table-metadata.ts";

export type ModelOptions = CompactionOptions & { readonly memtableBytes: number };

export interface WriteAmplification {
  /** Bytes that flushes and compactions wrote for each byte stored, from the empty store on. */
  readonly overall: number;
  /** The same for the last fifth of the data: what a write costs at this size. */
  readonly atSize: number;
  readonly tables: number;
  /** The inputs of the largest merge, which is the free disk space that it needs. */
  readonly largestCompactionBytes: number;
}

const DEFAULTS: ModelOptions = loadConfig({ flags: {}, environment: {} }).config;
const KEY_BYTES = 6;
export const KEY_COUNT = 2 ** (8 * KEY_BYTES);
const ENTRY_BYTES = 1100;

/** Fills a store with `storeBytes`. A terabyte takes some seconds. */
export function modelWriteAmplification(
  storeBytes: number,
  options: ModelOptions = DEFAULTS,
): WriteAmplification {
  const model = new WriteModel(options);
  model.fillTo(0.8 * storeBytes);
  const { flushedBytes, writtenBytes } = model;
  model.fillTo(storeBytes);
  return {
    overall: model.writtenBytes / model.flushedBytes,
    atSize: (model.writtenBytes - writtenBytes) / (model.flushedBytes - flushedBytes),
    tables: model.levels.tables.flat().length,
    largestCompactionBytes: model.largestCompactionBytes,
  };
}

export class WriteModel {
  levels: Levels = EMPTY_LEVELS;
  flushedBytes = 0;
  writtenBytes = 0;
  largestCompactionBytes = 0;
  private readonly options: ModelOptions;
  private readonly inherited = new InheritedBytes();
  private readonly prng = new Prng("write-model");
  private nextId = 1;

  constructor(options: ModelOptions = DEFAULTS) {
    this.options = options;
  }

  fillTo(bytes: number): void {
    while (this.flushedBytes < bytes) {
      this.flush();
      while (this.compactOnce() !== undefined) continue;
    }
  }

  /** Memtables differ a little in size, so that the tables of different levels do not line up by accident. */
  flush(): void {
    const bytes = this.options.memtableBytes * (this.prng.between(950, 1000) / 1000);
    this.add(0, [this.table(0, KEY_COUNT, bytes)]);
    this.flushedBytes += bytes;
    this.writtenBytes += bytes;
  }

  /** Returns the step that was taken. */
  compactOnce(): Compaction | undefined {
    const step = pickCompaction(this.levels, this.options, this.inherited);
    return step && this.compact(step);
  }

  /** Takes `step` or a part of it, as the compactor does on a disk with room, and returns that. */
  compact(step: Compaction): Compaction {
    const compaction = boundCompaction(this.levels, step, this.options);
    const { inputs, targetLevel, isMove } = compaction;
    const tableBytes = new LevelSizes(this.levels, this.options).tableBytes(targetLevel);
    this.add(targetLevel, isMove ? inputs : this.merge(compaction, tableBytes), inputs);
    if (isMove) return compaction;
    this.writtenBytes += levelBytes(inputs);
    this.largestCompactionBytes = Math.max(this.largestCompactionBytes, levelBytes(inputs));
    return compaction;
  }

  add(level: number, tables: readonly TableMetadata[], gone: readonly TableMetadata[] = []): void {
    const added = tables.map((table) => ({ level, table }));
    this.levels = applyLevelsEdit(this.levels, { added, removed: gone.map(({ id }) => id) });
  }

  /** A table of the keys in [start, end). */
  table(start: number, end: number, fileBytes: number): TableMetadata {
    const id = this.nextId++;
    return {
      id,
      version: TABLE_FORMAT_VERSION,
      fileBytes,
      entryCount: Math.ceil(fileBytes / ENTRY_BYTES),
      deletionCount: 0,
      smallestKey: keyOf(start),
      largestKey: keyOf(end - 1),
      smallestSequence: id,
      largestSequence: id,
      checksum: 0,
      blobs: [],
    };
  }

  private merge({ inputs, splitKey }: Compaction, tableBytes: number): TableMetadata[] {
    if (splitKey !== undefined) return this.split(inputs[0]!, numberOf(splitKey));
    const edges = inputs.flatMap(edgesOf).sort((a, b) => a.key - b.key);
    const outputs: TableMetadata[] = [];
    let start = edges[0]!.key;
    let [position, bytes, bytesPerKey] = [start, 0, 0];
    for (const { key, change } of edges) {
      while (bytes + (key - 1 - position) * bytesPerKey > tableBytes) {
        position += Math.max(1, Math.ceil((tableBytes - bytes) / bytesPerKey));
        outputs.push(this.table(start, position, tableBytes));
        [start, bytes] = [position, 0];
      }
      bytes += (key - position) * bytesPerKey;
      position = key;
      bytesPerKey += change;
    }
    return [...outputs, this.table(start, position, bytes)];
  }

  private split(
    { smallestKey, largestKey, fileBytes }: TableMetadata,
    at: number,
  ): TableMetadata[] {
    const [start, end] = [numberOf(smallestKey), numberOf(largestKey) + 1];
    const lowerBytes = (fileBytes * (at - start)) / (end - start);
    return [this.table(start, at, lowerBytes), this.table(at, end, fileBytes - lowerBytes)];
  }
}

/** Where the bytes for each key rise and fall by those of `table`. */
function edgesOf(table: TableMetadata): { key: number; change: number }[] {
  const [start, end] = [numberOf(table.smallestKey), numberOf(table.largestKey) + 1];
  const change = table.fileBytes / (end - start);
  return [
    { key: start, change },
    { key: end, change: -change },
  ];
}

function keyOf(number: number): Uint8Array {
  const key = new Uint8Array(KEY_BYTES);
  for (let at = KEY_BYTES - 1, left = number; at >= 0; at--, left = Math.floor(left / 256))
    key[at] = left % 256;
  return key;
}

function numberOf(key: Uint8Array): number {
  return key.reduce((number, byte) => number * 256 + byte, 0);
}

if (import.meta.main) console.log(modelWriteAmplification(Number(Bun.argv[2] ?? 1000) * 1e9));
