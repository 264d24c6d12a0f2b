/**
 * The index of an open table, in two levels: the run directory in the heap, and the pieces of the index in the file.
 *
 *   key -> run (heap) -> the run's piece of the index (map or file), checksum verified -> block
 *
 * Invariant: a piece is verified each time that it is searched, as a data block is, so a flipped bit never decides
 * that a key is absent. Only the block offsets of the last piece are kept, and those are copies in the heap.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { BlockCache } from "./block-cache.ts";
import { BlockIndex } from "./block-index.ts";
import { BlockSummaryReader, type Selection } from "./block-summary.ts";
import { summariesOffset } from "./footer.ts";
import { type Pieces, RUN_BLOCKS, type RunDirectory } from "./run-directory.ts";
import { type FileRange, damagedSection, readBytes, type TableFile } from "./table-file.ts";

export class SparseIndex {
  readonly blockCount: number;
  readonly directory: RunDirectory;
  /** The table's map; empty while pieces are read by `pread`. */
  map: Uint8Array = EMPTY_BYTES;
  private readonly file: TableFile;
  private readonly cache: BlockCache;
  private readonly cacheKey: number;
  /** The piece of `loadedRun`. */
  private readonly piece: BlockIndex;
  private loadedRun = -1;

  constructor(file: TableFile, directory: RunDirectory, cache: BlockCache) {
    this.blockCount = file.footer.blockCount;
    this.directory = directory;
    this.file = file;
    this.cache = cache;
    this.cacheKey = cache.tableKey();
    this.piece = new BlockIndex(Math.min(RUN_BLOCKS, this.blockCount));
  }

  /** The block that holds `key` if any does, or -1. Throws `CorruptionError`, as the next five do. */
  find(key: Uint8Array): number {
    const run = this.directory.runs.find(key);
    return run < 0 ? -1 : this.findIn(run, key);
  }

  /** As `find`, in the run that the directory gives for `key`. */
  findIn(run: number, key: Uint8Array): number {
    const piece = this.pieceOf(run, true);
    const block = run * RUN_BLOCKS + piece.find(key);
    // A view that stayed in each table until its next lookup would be promoted by the garbage collector.
    piece.clear();
    return block;
  }

  /** The last block that can hold keys < `key`, or -1. */
  findBefore(key: Uint8Array): number {
    const run = this.directory.runs.findBefore(key);
    return run < 0 ? -1 : run * RUN_BLOCKS + this.pieceOf(run).findBefore(key);
  }

  blockOffset(block: number): number {
    return this.offsetsOf(runOf(block)).blockOffset(block % RUN_BLOCKS);
  }

  /** The end of the block's trailer. */
  blockEnd(block: number): number {
    return this.offsetsOf(runOf(block)).blockEnd(block % RUN_BLOCKS);
  }

  separator(block: number): Uint8Array {
    return this.pieceOf(runOf(block)).separator(block % RUN_BLOCKS);
  }

  /** Where the run's piece of the index lies. */
  indexPieceOf(run: number): FileRange {
    return rangeOf(this.directory.indexPieces, run, this.file.footer.indexOffset);
  }

  /** Where the summaries of the run's blocks lie; the length is 0 in a table without summaries. */
  summaryPieceOf(run: number): FileRange {
    return rangeOf(this.directory.summaryPieces, run, summariesOffset(this.file.footer));
  }

  /** The blocks of `run` that may hold what `selection` wants, ascending. Throws `CorruptionError`. */
  selectedBlocks(run: number, selection: Selection): number[] {
    const { directory } = this;
    if (!directory.maySelect(run, selection)) return [];
    const blocks = Array.from({ length: this.blocksIn(run) }, (_, at) => run * RUN_BLOCKS + at);
    if (!directory.hasSummaries) return blocks;
    const { offset, length } = this.summaryPieceOf(run);
    const piece = this.verified(directory.summaryPieces, run, offset, length);
    const reader = new BlockSummaryReader(piece);
    try {
      return blocks.filter(() => {
        reader.next();
        return reader.isSelected(selection);
      });
    } catch (thrown) {
      throw this.damage(offset, thrown);
    }
  }

  dropMap(): void {
    this.map = EMPTY_BYTES;
    this.piece.clear();
    this.loadedRun = -1;
  }

  private blocksIn(run: number): number {
    return Math.min(RUN_BLOCKS, this.blockCount - run * RUN_BLOCKS);
  }

  private offsetsOf(run: number): BlockIndex {
    return run === this.loadedRun ? this.piece : this.pieceOf(run);
  }

  /**
   * The index of the run's blocks, freshly verified; valid until the next call of any method.
   *
   * @param isCached without a map, the block cache keeps the piece, which spares the next lookup a `pread`
   */
  pieceOf(run: number, isCached = false): BlockIndex {
    const { runs, indexPieces } = this.directory;
    const offset = this.file.footer.indexOffset + indexPieces.start(run);
    const content = this.indexPiece(
      run,
      offset,
      indexPieces.end(run) - indexPieces.start(run),
      isCached,
    );
    this.loadedRun = -1;
    try {
      this.piece.load(
        content,
        this.file.hasPrefixes,
        this.blocksIn(run),
        runs.blockOffset(run),
        runs.blockEnd(run),
      );
    } catch (thrown) {
      throw this.damage(offset, thrown);
    }
    this.loadedRun = run;
    return this.piece;
  }

  private indexPiece(run: number, offset: number, length: number, isCached: boolean): Uint8Array {
    const { indexPieces } = this.directory;
    if (this.map.length > 0) return this.verified(indexPieces, run, offset, length);
    const cached = this.cache.get(this.cacheKey, run);
    if (cached !== undefined) return cached;
    const content = this.verified(indexPieces, run, offset, length);
    if (isCached) this.cache.add(this.cacheKey, run, content);
    return content;
  }

  private verified(pieces: Pieces, run: number, offset: number, length: number): Uint8Array {
    const content =
      this.map.length > 0
        ? this.map.subarray(offset, offset + length)
        : readBytes(this.file.file, offset, length);
    if (!pieces.isIntact(run, content)) throw damagedSection(this.file.path, offset);
    return content;
  }

  private damage(offset: number, thrown: unknown): unknown {
    return thrown instanceof DecodeError ? damagedSection(this.file.path, offset, thrown) : thrown;
  }
}

export function runOf(block: number): number {
  return Math.floor(block / RUN_BLOCKS);
}

function rangeOf(pieces: Pieces, run: number, sectionOffset: number): FileRange {
  return { offset: sectionOffset + pieces.start(run), length: pieces.end(run) - pieces.start(run) };
}
