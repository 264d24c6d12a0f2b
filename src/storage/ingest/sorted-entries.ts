/**
 * Entries in key order, in shared memory, and the job that writes them as one SSTable in a worker.
 *
 *   memory   key | value | key | value | ...
 *   bounds   entry i has its key in [bounds[2i], bounds[2i + 1]) and its value from there to bounds[2i + 2]
 */
import { assert } from "../../base/assert.ts";
import { bisect } from "../../base/collections/bisect.ts";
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

/** The marks of entries. An entry is left out when the table is filled, or superseded by a later write. */
export const TAKEN = 0;
export const SUPERSEDED = 1;
export const LEFT_OUT = 2;

/** What the event loop and the workers share. */
export interface SharedEntries {
  readonly memory: SharedArrayBuffer;
  readonly bounds: Uint32Array;
  readonly marks: Uint8Array;
}

export function sharedEntries(capacityBytes: number): SharedEntries {
  const countMax = Math.ceil(capacityBytes / ENTRY_BYTES_MIN);
  return {
    memory: new SharedArrayBuffer(capacityBytes),
    bounds: new Uint32Array(new SharedArrayBuffer(4 * (2 * countMax + 1))),
    marks: new Uint8Array(new SharedArrayBuffer(countMax)),
  };
}

export interface IngestJob {
  readonly memory: SharedArrayBuffer;
  readonly bounds: Uint32Array;
  /** One for each entry, as they were when the table got its sequence. */
  readonly marks: Uint8Array;
  /** Of all entries. */
  readonly sequence: number;
  readonly tableId: number;
  readonly blockBytes: number;
  /** See `TableWriterOptions`. */
  readonly blobValueBytes: number;
}

export class SortedEntries {
  count = 0;
  readonly shared: SharedEntries;
  readonly bytes: Uint8Array;
  private readonly bounds: Uint32Array;

  constructor(shared: SharedEntries) {
    this.shared = shared;
    this.bytes = new Uint8Array(shared.memory);
    this.bounds = shared.bounds;
  }

  /** Is `key` above all keys so far? */
  isNext(key: Uint8Array): boolean {
    return this.count === 0 || this.compare(this.count - 1, key) < 0;
  }

  /** Key and value are views of `bytes` behind the entries so far, in this order. They move, and the views are void. */
  add(key: Uint8Array, value: Uint8Array, mark: number): void {
    const { count, bytes, bounds } = this;
    const start = bounds[2 * count]!;
    assert(count < this.shared.marks.length && this.isNext(key), "entries fit, and ascend");
    assert(
      start <= key.byteOffset && key.byteOffset < value.byteOffset,
      "no unread byte is overwritten",
    );
    bytes.copyWithin(start, key.byteOffset, key.byteOffset + key.length);
    bytes.copyWithin(start + key.length, value.byteOffset, value.byteOffset + value.length);
    bounds[2 * count + 1] = start + key.length;
    bounds[2 * count + 2] = start + key.length + value.length;
    this.shared.marks[count] = mark;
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
  const { bounds, marks, sequence, blockBytes, blobValueBytes } = job;
  if (!marks.includes(TAKEN)) return undefined;
  const bytes = new Uint8Array(job.memory);
  const writer = new TableWriter(disk, job.tableId, {
    blockBytes,
    blobValueBytes,
    compression: isCompressible(job, compression) ? compression : undefined,
    dueOf,
    origin: "flush",
    createdMs: clock.wallMs(),
  });
  try {
    for (let i = 0; i < marks.length; i++) {
      if (marks[i] !== TAKEN) continue;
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
