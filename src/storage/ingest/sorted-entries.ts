/**
 * Entries in key order, in shared memory, and the job that writes them as one SSTable in a worker.
 *
 *   memory   key | value | key | value | ...
 *   bounds   entry i has its key in [bounds[2i], bounds[2i + 1]) and its value from there to bounds[2i + 2]
 */
import { bisect } from "../../base/bisect.ts";
import { compareRanges } from "../../base/bytes.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { PUT_ENTRY } from "../iterators/entry-iterator.ts";
import type { DueOf } from "../table/block-summary.ts";
import { type Compression, compressContent } from "../table/compression.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { TableWriter } from "../table/table-writer.ts";

/** Each entry counts as at least so many bytes, which bounds the memory of `bounds`. */
const ENTRY_BYTES_MIN = 64;

/** Pieces of a table that decide whether its blocks are compressed. */
const SAMPLES = 64;

export interface IngestJob {
  readonly memory: SharedArrayBuffer;
  readonly bounds: Uint32Array;
  /** One for each entry; 1 for an entry that is left out. */
  readonly superseded: Uint8Array;
  /** Of all entries. */
  readonly sequence: number;
  readonly tableId: number;
  readonly blockBytes: number;
  /** See `TableWriterOptions`. */
  readonly blobValueBytes: number;
  readonly tableVersion: number;
}

export class SortedEntries {
  count = 0;
  readonly memory: SharedArrayBuffer;
  readonly bounds: Uint32Array;
  readonly superseded: Uint8Array;
  private readonly bytes: Uint8Array;

  constructor(capacityBytes: number) {
    const countMax = Math.ceil(capacityBytes / ENTRY_BYTES_MIN);
    this.memory = new SharedArrayBuffer(capacityBytes);
    this.bytes = new Uint8Array(this.memory);
    this.bounds = new Uint32Array(2 * countMax + 1);
    this.superseded = new Uint8Array(countMax);
  }

  /** Of all keys and values. */
  get usedBytes(): number {
    return this.bounds[2 * this.count]!;
  }

  hasRoomFor(count: number, bytes: number): boolean {
    return (
      this.count + count <= this.superseded.length && this.usedBytes + bytes <= this.bytes.length
    );
  }

  /** Is `key` above all keys so far? */
  isNext(key: Uint8Array): boolean {
    return this.count === 0 || this.compare(this.count - 1, key) < 0;
  }

  /** Requires `hasRoomFor` and `isNext`. */
  add(key: Uint8Array, value: Uint8Array): void {
    const { count, usedBytes } = this;
    this.bytes.set(key, usedBytes);
    this.bytes.set(value, usedBytes + key.length);
    this.bounds[2 * count + 1] = usedBytes + key.length;
    this.bounds[2 * count + 2] = usedBytes + key.length + value.length;
    this.superseded[count] = 0;
    this.count++;
  }

  /** -1 where no entry has the key. */
  indexOf(key: Uint8Array): number {
    const index = bisect(this.count, (at) => this.compare(at, key) < 0);
    return index < this.count && this.compare(index, key) === 0 ? index : -1;
  }

  /** A copy, as is that of `valueAt`. */
  keyAt(index: number): Uint8Array {
    return this.bytes.slice(this.bounds[2 * index], this.bounds[2 * index + 1]);
  }

  valueAt(index: number): Uint8Array {
    return this.bytes.slice(this.bounds[2 * index + 1], this.bounds[2 * index + 2]);
  }

  private compare(index: number, key: Uint8Array): number {
    const { bytes, bounds } = this;
    return compareRanges(bytes, bounds[2 * index]!, bounds[2 * index + 1]!, key, 0, key.length);
  }
}

/** `undefined` where all entries are left out. Throws `DiskError`, and leaves no file then. */
export async function writeSortedEntries(
  { disk, clock }: JobEnvironment,
  job: IngestJob,
  compression: Compression,
  dueOf: DueOf,
): Promise<TableMetadata | undefined> {
  const { bounds, superseded, sequence, blockBytes, blobValueBytes } = job;
  if (!superseded.includes(0)) return undefined;
  const bytes = new Uint8Array(job.memory);
  const writer = new TableWriter(disk, job.tableId, {
    blockBytes,
    blobValueBytes,
    compression: isCompressible(job, compression) ? compression : undefined,
    version: job.tableVersion,
    dueOf,
    origin: "flush",
    createdMs: clock.wallMs(),
  });
  try {
    for (let i = 0; i < superseded.length; i++) {
      if (superseded[i] === 1) continue;
      const keyEnd = bounds[2 * i + 1]!;
      const valueEnd = bounds[2 * i + 2]!;
      writer.add(bytes, bounds[2 * i]!, keyEnd, PUT_ENTRY, sequence, bytes, keyEnd, valueEnd);
    }
    return writer.finish();
  } catch (error) {
    writer.abandon();
    throw error;
  }
}

/** Does any sample shrink? Trying each block is wasted on values that are compressed already. */
function isCompressible(
  { memory, bounds, blockBytes }: IngestJob,
  compression: Compression,
): boolean {
  const bytes = new Uint8Array(memory, 0, bounds.at(-1));
  const step = Math.max(blockBytes, Math.ceil(bytes.length / SAMPLES));
  for (let at = 0; at < bytes.length; at += step)
    if (compressContent(compression, bytes.slice(at, at + blockBytes)) !== undefined) return true;
  return false;
}
