/** Asks the page cache on behalf of one reader, before it touches bytes of a file, and collects what is missing. */
import type { DiskFile } from "../../ports/disk.ts";

/** A long range is asked about, and fetched, in pieces of this size. */
export const FETCH_BYTES_MAX = 1024 * 1024;
/** A scan reads as far ahead as it has come since its last seek, up to this. */
const READ_AHEAD_BYTES_MAX = 256 * 1024;

/** Bytes `[offset, end)` of a file, which a reader needs and the page cache lacks. */
export interface ColdRange {
  readonly file: DiskFile;
  offset: number;
  readonly end: number;
}

export class CacheProbe {
  /** While it is off, all bytes count as cached, and the reader blocks on those that are not. */
  isOn = false;
  readonly #misses: ColdRange[] = [];
  #aheadBytes = 0;
  #isForward = true;

  /** The reader's result is void: some of it was not read. */
  get hasMissed(): boolean {
    return this.#misses.length > 0;
  }

  /** Starts the read where the answer is no. */
  readonly isCached = (file: DiskFile, offset: number, length: number): boolean => {
    if (!this.isOn || file.isCached(offset, length)) return true;
    const start = this.#isForward ? offset : Math.max(0, offset - this.#aheadBytes);
    file.prefetch(start, Math.min(length, FETCH_BYTES_MAX) + this.#aheadBytes);
    this.#misses.push({ file, offset, end: offset + length });
    return false;
  };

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

  /** A scan has moved over so many bytes. */
  extendReadAhead(bytes: number): void {
    this.#aheadBytes = Math.min(this.#aheadBytes + bytes, READ_AHEAD_BYTES_MAX);
  }
}
