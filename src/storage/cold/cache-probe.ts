/** Checks the page cache for one reader before it touches the bytes of a file, and collects the misses. */
import type { DiskFile } from "../../ports/disk.ts";
import type { FileRange } from "../table/table-file.ts";

/** A long range is checked and fetched in pieces of this size. */
export const FETCH_BYTES_MAX = 1024 * 1024;
/** A scan reads as far ahead as it has come since its last seek, up to this. */
const READ_AHEAD_BYTES_MAX = 256 * 1024;
/** The part of an index that is fetched around a cold piece while the budget lasts. */
const INDEX_WINDOW_BYTES = 128 * 1024;

/** Bytes `[offset, end)` of a file, which a reader needs and the page cache lacks. */
export interface ColdRange {
  readonly file: DiskFile;
  offset: number;
  readonly end: number;
}

/** The decompressed block of a table that a scan has loaded last. */
export interface RecentBlock {
  readonly index: number;
  readonly bytes: Uint8Array;
}

export class CacheProbe {
  /** By table, for all iterators of a snapshot. The seeks of neighbouring partitions often end in one block. */
  recentBlocks: Map<object, RecentBlock> | undefined = undefined;
  /** While it is off, all bytes count as cached, and the reader blocks on those that are not. */
  isOn = false;
  /** The scan is stepping from entry to entry rather than seeking, so each check grows its read-ahead. */
  isStepping = false;
  /** The remaining budget of `prefetchIndexAround`. */
  indexBudgetBytes = 0;
  readonly #misses: ColdRange[] = [];
  #aheadBytes = 0;
  #isForward = true;

  /** The reader's result is void: some of it was not read. */
  get hasMissed(): boolean {
    return this.#misses.length > 0;
  }

  get missCount(): number {
    return this.#misses.length;
  }

  /** How far a miss reads ahead at present. */
  get aheadBytes(): number {
    return this.#aheadBytes;
  }

  /** On a miss, starts the read. */
  readonly isCached = (file: DiskFile, offset: number, length: number): boolean => {
    if (!this.isOn) return true;
    if (this.isStepping)
      this.#aheadBytes = Math.min(this.#aheadBytes + length, READ_AHEAD_BYTES_MAX);
    if (file.isCached(offset, length)) return true;
    const start = this.#isForward ? offset : Math.max(0, offset - this.#aheadBytes);
    file.prefetch(start, Math.min(length, FETCH_BYTES_MAX) + this.#aheadBytes);
    this.#misses.push({ file, offset, end: offset + length });
    return false;
  };

  /**
   * After a start every lookup needs a second read, for its piece of the index. Fetching the pieces around it ends that
   * after far fewer reads. The budget keeps it from going on where the indexes do not fit into memory.
   */
  prefetchIndexAround(file: DiskFile, index: FileRange, offset: number): void {
    const start = offset - ((offset - index.offset) % INDEX_WINDOW_BYTES);
    const length = Math.min(INDEX_WINDOW_BYTES, index.offset + index.length - start);
    if (length > this.indexBudgetBytes) return;
    this.indexBudgetBytes -= length;
    file.prefetch(start, length);
  }

  takeMisses(): ColdRange[] {
    return this.#misses.splice(0);
  }

  forgetMisses(): void {
    if (this.hasMissed) this.#misses.length = 0;
  }

  /** A scan has jumped. */
  resetReadAhead(isForward: boolean): void {
    this.#aheadBytes = 0;
    this.#isForward = isForward;
  }
}
