/**
 * The compaction job: several tables in, disjoint tables in key order out. Runs in a worker.
 *
 *   inputs -> merge (newest version of each key) -> retention -> drop deletes at the bottom -> outputs of up to
 *     `tableBytesMax`
 *
 * - Every input block is verified on the way. One that is bad stops the job with a `CorruptionError` that names its
 *   table: it is never copied forward, and never left out silently.
 * - All or nothing: on any failure, a full disk included, the outputs written so far are removed. Inputs are never
 *   touched; they go when the outputs are in the manifest.
 * - A block that comes out unchanged is decoded like any other, but not compressed again.
 * - Values in blobs stay where they are, except those in `wastedBlobs`, which are rewritten.
 * - A delete entry may be dropped only if no older table can hold its key (`isBottommost`). Only `retain` knows what a
 *   value means, and whether it may be dropped.
 */
import { EMPTY_BYTES, compareBytes } from "../../base/bytes.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { BlobReader } from "../blobs/blob-reader.ts";
import { type BlobReference, decodeReference } from "../blobs/blob.ts";
import {
  BLOB_ENTRY,
  DELETE_ENTRY,
  type EntryIterator,
  PUT_ENTRY,
} from "../iterators/entry-iterator.ts";
import { MergingIterator } from "../iterators/merging-iterator.ts";
import { levelBytes } from "../levels/levels.ts";
import type { Retain } from "../options.ts";
import type { Bounds } from "../range/range-parts.ts";
import { removeTable } from "../remove-unused.ts";
import { BlockCache } from "../table/block-cache.ts";
import { alwaysDue, type DueOf } from "../table/block-summary.ts";
import type { Compression } from "../table/compression.ts";
import { Table } from "../table/table.ts";
import { type TableMetadata, writtenBytesOf } from "../table/table-metadata.ts";
import { TableWriter } from "../table/table-writer.ts";
import { type Hurry, RateLimiter } from "./rate-limiter.ts";
import { TableIterator } from "../table/table-iterator.ts";

export interface MergeJob {
  /** Of equal keys the highest sequence wins, whatever the order here. */
  readonly inputs: readonly TableMetadata[];
  /** Outputs take ids from here on; the last one is not split any more, however long it gets. */
  readonly firstOutputId: number;
  readonly outputIdCount: number;
  /** Where an output is ended; exceeded by one entry and the tail of the file. */
  readonly tableBytesMax: number;
  /** No output has both a smaller key and one from this key on. */
  readonly splitKey?: Uint8Array | undefined;
  /** All entries of these ranges are left out; ascending and disjoint. */
  readonly dropped?: readonly Bounds[] | undefined;
  readonly blockBytes: number;
  /** New blocks are not compressed. */
  readonly isUncompressed?: boolean;
  /** No table outside `inputs` holds older entries of these keys: delete entries are dropped. */
  readonly isBottommost: boolean;
  /** The rate limit for entries read; zero for none. */
  readonly bytesPerSecond: number;
  readonly hurry?: Hurry;
  /** See `TableWriterOptions`. */
  readonly blobValueBytes: number;
  /** Values in these are rewritten, so that nothing refers to them any more. */
  readonly wastedBlobs: ReadonlySet<number>;
}

export interface MergeResult {
  /** Ascending and disjoint; empty if no entry was kept. */
  readonly outputs: readonly TableMetadata[];
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** The rate limiter is asked every so many bytes. */
const STEP_BYTES = 64 * 1024;
/** After so many blocks in a row from one input, the next one is likely to stay unchanged too. */
const UNDISTURBED_BLOCKS_MIN = 2;

/** Throws `CorruptionError` for a damaged input, `DiskError` (`no-space` among others) from the outputs. */
export async function mergeTables(
  environment: JobEnvironment,
  job: MergeJob,
  compression: Compression,
  retain: Retain = () => true,
  dueOf: DueOf = alwaysDue,
): Promise<MergeResult> {
  const tables: Table[] = [];
  const blobs = new BlobReader(environment.disk, compression);
  const outputs = new MergeOutputs(environment, job, compression, blobs, dueOf);
  try {
    const options = { mode: "scan", cache: new BlockCache(0), compression, blobs } as const;
    // One by one, so that those already open are closed when the next does not open.
    for (const input of job.inputs) tables.push(Table.open(environment.disk, input, options));
    await outputs.takeAll(
      tables.map((table) => new TableIterator(table, true)),
      retain,
    );
    return { ...outputs.finish(), bytesRead: levelBytes(job.inputs) };
  } catch (thrown) {
    outputs.remove();
    throw thrown;
  } finally {
    for (const table of tables) table.close();
    blobs.close();
  }
}

function hasReached({ keyBytes, keyStart, keyEnd }: EntryIterator, key: Uint8Array): boolean {
  return compareBytes(keyBytes.subarray(keyStart, keyEnd), key) >= 0;
}

/**
 * Returns whether `source` has a further entry.
 *
 * @param ahead the ranges that it has not passed yet, with the nearest last
 */
function skipDropped(source: EntryIterator, ahead: Bounds[]): boolean {
  while (source.isValid && ahead.length > 0 && hasReached(source, ahead.at(-1)!.lower)) {
    const { upper } = ahead.pop()!;
    if (!hasReached(source, upper)) source.seek(upper);
  }
  return source.isValid;
}

function referenceOf(entry: EntryIterator): BlobReference | undefined {
  if (entry.kind !== BLOB_ENTRY) return undefined;
  return decodeReference(entry.valueBytes, entry.valueStart, entry.valueEnd);
}

function isRetained(
  entry: EntryIterator,
  reference: BlobReference | undefined,
  retain: Retain,
): boolean {
  if (entry.kind === DELETE_ENTRY) return false;
  const { keyBytes, keyStart, keyEnd } = entry;
  if (reference !== undefined)
    return retain(keyBytes, keyStart, keyEnd, reference.head, 0, reference.head.length);
  return retain(keyBytes, keyStart, keyEnd, entry.valueBytes, entry.valueStart, entry.valueEnd);
}

/** The output tables, one open at a time. */
class MergeOutputs {
  private readonly environment: JobEnvironment;
  private readonly job: MergeJob;
  private readonly compression: Compression;
  private readonly blobs: BlobReader;
  private readonly dueOf: DueOf;
  private readonly finished: TableMetadata[] = [];
  private writer: TableWriter | undefined;
  /** The input of the last entry, and how many of its blocks have begun since an entry of another one. */
  private lastRun: TableIterator | undefined;
  private undisturbedBlocks = 0;

  constructor(
    environment: JobEnvironment,
    job: MergeJob,
    compression: Compression,
    blobs: BlobReader,
    dueOf: DueOf,
  ) {
    this.environment = environment;
    this.job = job;
    this.compression = compression;
    this.blobs = blobs;
    this.dueOf = dueOf;
  }

  /** Every entry that is still needed. */
  async takeAll(runs: readonly TableIterator[], retain: Retain): Promise<void> {
    const source = new MergingIterator(runs);
    const limiter = new RateLimiter(
      this.environment.clock,
      this.job.bytesPerSecond,
      this.job.hurry,
    );
    let stepBytes = 0;
    let { splitKey } = this.job;
    const dropped = this.job.dropped?.toReversed() ?? [];
    for (source.seekToFirst(); skipDropped(source, dropped); source.next()) {
      if (splitKey !== undefined && hasReached(source, splitKey)) {
        this.endTable();
        splitKey = undefined;
      }
      const reference = referenceOf(source);
      if (isRetained(source, reference, retain))
        stepBytes += this.put(runs[source.runIndex]!, reference);
      else if (!this.job.isBottommost) this.delete(source);
      else this.lastRun = undefined;
      stepBytes += source.keyEnd - source.keyStart;
      if (stepBytes < STEP_BYTES) continue;
      await limiter.spend(stepBytes);
      stepBytes = 0;
    }
  }

  /** Returns how many bytes of the value were moved. */
  private put(entry: TableIterator, reference: BlobReference | undefined): number {
    const { keyBytes, keyStart, keyEnd, kind, sequence } = entry;
    const writer = this.open();
    this.offerBlock(writer, entry);
    if (reference !== undefined && this.job.wastedBlobs.has(reference.blobId)) {
      const value = this.blobs.read(reference);
      writer.add(keyBytes, keyStart, keyEnd, PUT_ENTRY, sequence, value, 0, value.length);
      return value.length;
    }
    // A reference from a table of version 1 has no due time, so its value is read once.
    if (reference !== undefined && reference.dueMs === undefined) {
      const value = this.blobs.read(reference);
      const dueMs = this.dueOf(keyBytes, keyStart, keyEnd, value, 0, value.length);
      writer.addReference(keyBytes, keyStart, keyEnd, sequence, { ...reference, dueMs });
      return value.length;
    }
    const { valueBytes, valueStart, valueEnd } = entry;
    writer.add(keyBytes, keyStart, keyEnd, kind, sequence, valueBytes, valueStart, valueEnd);
    return valueEnd - valueStart;
  }

  /** An entry of another input shifts the limits of all later blocks, so they are aligned again where that pays. */
  private offerBlock(writer: TableWriter, run: TableIterator): void {
    if (run !== this.lastRun) this.undisturbedBlocks = 0;
    this.lastRun = run;
    const block = run.enteredBlock;
    if (block === undefined) return;
    const isAligned = this.undisturbedBlocks++ >= UNDISTURBED_BLOCKS_MIN;
    writer.offer({ content: block.bytes, section: block.section }, isAligned);
  }

  private delete(entry: EntryIterator): void {
    const { keyBytes, keyStart, keyEnd, sequence } = entry;
    this.open().add(keyBytes, keyStart, keyEnd, DELETE_ENTRY, sequence, EMPTY_BYTES, 0, 0);
  }

  finish(): { outputs: readonly TableMetadata[]; bytesWritten: number } {
    this.endTable();
    const bytesWritten = this.finished.reduce((sum, table) => sum + writtenBytesOf(table), 0);
    return { outputs: this.finished, bytesWritten };
  }

  /** Removes all outputs, as far as the disk allows. Start-up removes any orphans. */
  remove(): void {
    this.writer?.abandon();
    this.writer = undefined;
    for (const table of this.finished) removeTable(this.environment.disk, table);
    this.finished.length = 0;
  }

  private open(): TableWriter {
    if (this.isFull()) this.endTable();
    this.writer ??= new TableWriter(this.environment.disk, this.nextId(), {
      blockBytes: this.job.blockBytes,
      compression: this.job.isUncompressed === true ? undefined : this.compression,
      origin: "compaction",
      createdMs: this.environment.clock.wallMs(),
      blobValueBytes: this.job.blobValueBytes,
      dueOf: this.dueOf,
    });
    return this.writer;
  }

  private isFull(): boolean {
    if (this.writer === undefined) return false;
    if (this.writer.fileBytes + this.writer.ownBlobBytes < this.job.tableBytesMax) return false;
    return this.finished.length + 1 < this.job.outputIdCount;
  }

  private nextId(): number {
    return this.job.firstOutputId + this.finished.length;
  }

  private endTable(): void {
    if (this.writer === undefined) return;
    this.finished.push(this.writer.finish());
    this.writer = undefined;
  }
}
