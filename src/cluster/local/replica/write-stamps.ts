/**
 * Detects whether a key has been written since it was read. Each of 65,536 slots has a counter, and a key's fingerprint
 * selects its slot. Every write increments the counter in the turn in which it becomes visible.
 *
 *   freshness = counter x 65,536 + slot, an exact integer: a reader keeps it and checks it later
 *
 * A collision of two keys only costs an extra read from the store. There is no entry per key, so memory is constant.
 */
const SLOTS = 65_536;

export class WriteStamps {
  private readonly counters = new Uint32Array(SLOTS);

  /** @param fingerprint 32 bits of the key's hash */
  freshnessOf(fingerprint: number): number {
    const slot = fingerprint & (SLOTS - 1);
    return this.counters[slot]! * SLOTS + slot;
  }

  isFresh(freshness: number): boolean {
    if (freshness < 0) return false;
    const slot = freshness % SLOTS;
    return this.counters[slot]! * SLOTS + slot === freshness;
  }

  written(fingerprint: number): void {
    this.counters[fingerprint & (SLOTS - 1)]!++;
  }

  /** Invalidates all keys, after a change that affects the responses for many of them. */
  allWritten(): void {
    for (let slot = 0; slot < SLOTS; slot++) this.counters[slot]!++;
  }
}
