/**
 * Full garbage collections, by the growth of the process's anonymous memory since the last one.
 *
 * Invariant: after a check, that memory is at most a quarter, or the given minimum, above its lowest value since the
 * last full collection. Live data that grows costs one collection for each quarter.
 *
 * The minimum is 64 MiB for a node, and 16 MiB for `import`, `export` and the `snapshot` commands that copy data.
 */
import { collectFully } from "./full-collection.ts";
import { unmappedBytes } from "./unmapped-bytes.ts";

const GROWTH_SHARE = 1 / 4;

export class OldGarbage {
  readonly #growthBytesMin: number;
  #lowestBytes = unmappedBytes() ?? Infinity;
  /** Memory that is known to have become garbage since the last collection. */
  #freedBytes = 0;

  constructor(growthBytesMin: number) {
    this.#growthBytesMin = growthBytesMin;
  }

  /** Counts memory that was given up as growth, because it is garbage that no allocation shows. */
  noteFreed(bytes: number): void {
    this.#freedBytes += bytes;
  }

  collectIfGrown(): void {
    const bytes = unmappedBytes();
    if (bytes === undefined) return;
    const lowestBytes = (this.#lowestBytes = Math.min(this.#lowestBytes, bytes));
    const allowedBytes = Math.max(this.#growthBytesMin, lowestBytes * GROWTH_SHARE);
    if (bytes - lowestBytes + this.#freedBytes > allowedBytes) this.collect();
  }

  /** Blocks the thread, and returns the freed memory to the system. */
  collect(): void {
    collectFully();
    this.#lowestBytes = unmappedBytes() ?? Infinity;
    this.#freedBytes = 0;
  }
}
