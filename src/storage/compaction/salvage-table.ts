/**
 * Salvages a corrupt SSTable. The readable blocks go into a new table. For every other block its possible key range is
 * reported, so that exactly these keys are fetched from other replicas or, without any, reported to the operator. The
 * same goes for a key whose value in a blob is unreadable.
 *
 * The new table alone must not be trusted about a lost range, because the lost block may have held a newer entry of a
 * key than any older table. A corrupt piece of the index loses its run of blocks. If the footer is gone, or both the
 * run directory and part of the index, the block offsets are unknown and everything counts as lost.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { BlockCursor } from "../../kernels/block-kernels.ts";
import type { Disk } from "../../ports/disk.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { BlobReader } from "../blobs/blob-reader.ts";
import { decodeReference } from "../blobs/blob.ts";
import { BLOB_ENTRY, type EntryKind } from "../iterators/entry-iterator.ts";
import { disjoint, keyBehind, type LostRange, rangeFrom } from "../levels/lost-ranges.ts";
import { BlockCache } from "../table/block-cache.ts";
import { alwaysDue, type DueOf } from "../table/block-summary.ts";
import type { Compression } from "../table/compression.ts";
import { SparseIndex } from "../table/sparse-index.ts";
import { TableFile } from "../table/table-file.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import { TableWriter } from "../table/table-writer.ts";

export interface SalvageJob {
  readonly input: TableMetadata;
  readonly outputId: number;
  readonly blockBytes: number;
  /** Only the values in these blobs are read, and of the others only the file must open. All are read if omitted. */
  readonly suspectBlobs?: ReadonlySet<number>;
}

export interface SalvageResult {
  /** `undefined` if no entry could be read. */
  readonly output: TableMetadata | undefined;
  /** Ascending, with adjacent ranges joined; empty if no data block and no index is corrupt. */
  readonly lost: readonly LostRange[];
}

/**
 * Throws `DiskError` if the output cannot be written, or the input cannot be opened for a reason other than corruption.
 */
export async function salvageTable(
  { disk, clock }: JobEnvironment,
  { input, outputId, blockBytes, suspectBlobs }: SalvageJob,
  compression: Compression,
  dueOf: DueOf = alwaysDue,
): Promise<SalvageResult> {
  const opened = openDamaged(disk, input);
  if (opened === undefined)
    return { output: undefined, lost: [rangeFrom(input.smallestKey, undefined, input)] };
  const createdMs = clock.wallMs();
  const options = {
    blockBytes,
    compression,
    origin: "salvage",
    createdMs,
    dueOf,
  } as const;
  const blobs = new BlobReader(disk, compression);
  let writer: TableWriter | undefined;
  try {
    writer = new TableWriter(disk, outputId, options);
    const copy = new BlockCopy(blobs, writer, input, suspectBlobs);
    for (let run = 0; run < opened.index.directory.runCount; run++)
      copy.addRun(opened, run, compression);
    const output = writer.entryCount > 0 ? writer.finish() : undefined;
    return { output, lost: disjoint(copy.lost) };
  } finally {
    writer?.abandon();
    blobs.close();
    opened.file.close();
  }
}

interface OpenedTable {
  readonly file: TableFile;
  readonly index: SparseIndex;
}

/** Returns `undefined` if the table's blocks cannot be located. */
function openDamaged(disk: Disk, input: TableMetadata): OpenedTable | undefined {
  let file: TableFile | undefined;
  try {
    const opened = (file = TableFile.open(disk, input));
    const stored = attempt(CorruptionError, () => opened.readDirectory());
    const directory = stored ?? file.deriveDirectory();
    return { file, index: new SparseIndex(file, directory, new BlockCache(0)) };
  } catch (thrown) {
    file?.close();
    if (thrown instanceof CorruptionError) return undefined;
    throw thrown;
  }
}

class BlockCopy {
  readonly lost: LostRange[] = [];
  private readonly cursor = new BlockCursor();
  private readonly blobs: BlobReader;
  private readonly writer: TableWriter;
  private readonly input: TableMetadata;
  private readonly suspectBlobs: SalvageJob["suspectBlobs"];

  constructor(
    blobs: BlobReader,
    writer: TableWriter,
    input: TableMetadata,
    suspectBlobs: SalvageJob["suspectBlobs"],
  ) {
    this.suspectBlobs = suspectBlobs;
    this.blobs = blobs;
    this.writer = writer;
    this.input = input;
  }

  /** Copies the readable blocks of one run. */
  addRun({ file, index }: OpenedTable, run: number, compression: Compression): void {
    const { runs } = index.directory;
    const runEnd = run + 1 < runs.blockCount ? runs.separator(run + 1) : undefined;
    const blocks = attempt(CorruptionError, () => blocksOf(index, run));
    if (blocks === undefined) this.lost.push(rangeFrom(runs.separator(run), runEnd, this.input));
    for (const [at, { separator, offset, end }] of (blocks ?? []).entries()) {
      try {
        this.add(file.readBlock(offset, end, compression));
      } catch (thrown) {
        if (!(thrown instanceof CorruptionError || thrown instanceof DecodeError)) throw thrown;
        // Exactly the keys that the block can hold: up to the next separator.
        this.lost.push(rangeFrom(separator, blocks?.[at + 1]?.separator ?? runEnd, this.input));
      }
    }
  }

  /**
   * Entries before a place that does not decode are kept: they verified, and the block's range counts as lost anyway.
   */
  private add(block: Uint8Array): void {
    const { cursor } = this;
    for (let more = cursor.seekToFirst(block, 0, block.length); more; more = cursor.next()) {
      const { keyBytes, keyLength, sequence, valueStart, valueEnd } = cursor;
      // Only kinds 0, 1 and 2 are ever written, and the block has passed its checksum.
      const kind = cursor.kind as EntryKind;
      if (kind !== BLOB_ENTRY || this.isReadable(block, valueStart, valueEnd))
        this.writer.add(keyBytes, 0, keyLength, kind, sequence, block, valueStart, valueEnd);
      else {
        const key = keyBytes.slice(0, keyLength);
        this.lost.push(rangeFrom(key, keyBehind(key), this.input));
      }
    }
  }

  private isReadable(block: Uint8Array, start: number, end: number): boolean {
    const reference = decodeReference(block, start, end);
    const { blobs, suspectBlobs } = this;
    const isSuspect = suspectBlobs?.has(reference.blobId) ?? true;
    const check = (): unknown => (isSuspect ? blobs.read(reference) : blobs.open(reference.blobId));
    return attempt(CorruptionError, check) !== undefined;
  }
}

interface BlockPlace {
  readonly separator: Uint8Array;
  readonly offset: number;
  readonly end: number;
}

/** Throws `CorruptionError` where the run's piece of the index is damaged. */
function blocksOf(index: SparseIndex, run: number): BlockPlace[] {
  const piece = index.pieceOf(run);
  return Array.from({ length: piece.blockCount }, (_, at) => ({
    separator: piece.separator(at),
    offset: piece.blockOffset(at),
    end: piece.blockEnd(at),
  }));
}
