/**
 * The number of keys that a watch reads at once. Small values are read many at a time, so that a watcher keeps up with
 * many writers, and large ones singly, so that a slow client holds little memory.
 *
 * Invariant: a watch that waits for its client holds less than `ROUND_BYTES` of values, and one value more.
 */
const KEYS_MAX = 256;
export const ROUND_BYTES = 256 * 1024;
/** The replicas send at most this much for one round, even if all of its values are the largest of their bucket. */
const SENT_BYTES_MAX = 128 * 1024 * 1024;

export function roundKeysMax(valueBytesMax: number): number {
  return Math.min(KEYS_MAX, Math.ceil(SENT_BYTES_MAX / valueBytesMax));
}

export class ReadWindow {
  #keys = 1;

  keysIn(valueBytesMax: number): number {
    return Math.min(this.#keys, roundKeysMax(valueBytesMax));
  }

  /**
   * Adapts the window to the sizes of a round's values.
   *
   * @param skippedCount the keys of the round that needed no read
   * @returns how many of them fit into the round; the others are read again
   */
  fit(sizes: readonly number[], skippedCount = 0): number {
    let count = 0;
    let bytes = 0;
    while (count < sizes.length && bytes < ROUND_BYTES) bytes += sizes[count++]!;
    if (bytes >= ROUND_BYTES) this.#keys = count;
    else if (count + skippedCount === this.#keys)
      this.#keys = Math.min(KEYS_MAX, this.#keys + count);
    return count;
  }
}
