/**
 * A cache with CLOCK eviction (Corbató), the one-bit approximation of LRU.
 *
 *   places   [ a* ][ b ][ c* ][ d ]      * used since the hand last passed
 *                    ^ hand              evicts b; the next eviction clears the mark of c and evicts d
 *
 * A hit sets a mark and moves nothing. Values are kept in an array, for the reason given in `slots.ts`.
 *
 * Invariants: `usedBytes <= bytesMax`, and at most `countMax` values.
 */
import { assert } from "../assert.ts";
import { Places } from "./slots.ts";

interface Kept<Key, Value> {
  readonly key: Key;
  readonly value: Value;
  readonly bytes: number;
  wasUsed: boolean;
}

export class SecondChanceCache<Key extends string | number, Value> {
  usedBytes = 0;
  readonly #bytesMax: number;
  readonly #countMax: number;
  readonly #placeOf = new Map<Key, number>();
  readonly #places = new Places<Kept<Key, Value>>();
  #hand = 0;

  constructor(bytesMax: number, countMax = Infinity) {
    this.#bytesMax = bytesMax;
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#placeOf.size;
  }

  has(key: Key): boolean {
    return this.#placeOf.has(key);
  }

  /** Can an entry of this size be added without an eviction? */
  hasSpaceFor(bytes: number): boolean {
    return this.usedBytes + bytes <= this.#bytesMax && this.count < this.#countMax;
  }

  get(key: Key): Value | undefined {
    const place = this.#placeOf.get(key);
    if (place === undefined) return undefined;
    const kept = this.#places.values[place]!;
    kept.wasUsed = true;
    return kept.value;
  }

  /** @param bytes the memory cost of the entry, at most the size of the cache */
  set(key: Key, value: Value, bytes: number): void {
    assert(bytes <= this.#bytesMax, "what is kept fits into the cache");
    this.delete(key);
    while (!this.hasSpaceFor(bytes)) this.#dropOne();
    this.#placeOf.set(key, this.#places.take({ key, value, bytes, wasUsed: false }));
    this.usedBytes += bytes;
  }

  delete(key: Key): void {
    const place = this.#placeOf.get(key);
    if (place === undefined) return;
    this.usedBytes -= this.#places.values[place]!.bytes;
    this.#placeOf.delete(key);
    this.#places.release(place);
  }

  clear(): void {
    for (const key of this.#placeOf.keys()) this.delete(key);
  }

  /** Terminates, because the cache is not empty and the hand clears the mark of each entry that it keeps. */
  #dropOne(): void {
    for (;;) {
      if (this.#hand >= this.#places.values.length) this.#hand = 0;
      const kept = this.#places.values[this.#hand++];
      if (kept === undefined) continue;
      if (!kept.wasUsed) return this.delete(kept.key);
      kept.wasUsed = false;
    }
  }
}
