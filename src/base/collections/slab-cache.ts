/**
 * A cache of byte strings that leaves no garbage: a `SlabRing`, with an index in one typed array.
 *
 *   index   hash of the key -> `WAYS` slots of (key, position, length)
 *
 * The ring overwrites the oldest entries. A hit in its oldest quarter appends the entry again, which approximates LRU.
 * A full set of slots forgets its oldest entry.
 *
 * Invariants:
 * - A hit is the bytes that were last added under its key.
 * - A hit is valid only until the next call of any method. The caller copies what it keeps.
 * - Slabs and index take at most `bytesMax`, and are allocated when they are first written.
 */
import { SlabRing } from "./slab-ring.ts";

/** The index has a slot for this many bytes. Smaller entries leave the cache before the ring comes round. */
const BYTES_PER_SLOT = 512;
/** An index of 1.5 GiB, for a cache of 32 GiB. A larger cache holds no more entries. */
const SLOTS_MAX = 2 ** 26;
const WAYS = 4;
const KEY = 0;
const POSITION = 1;
const LENGTH = 2;
const SLOT_NUMBERS = 3;
const SET_NUMBERS = WAYS * SLOT_NUMBERS;
const RENEWED_SHARE = 1 / 4;
const NO_INDEX = new Float64Array(0);

export class SlabCache {
  /** It points to the last hit. */
  readonly ring: SlabRing;
  readonly #setCount: number;
  #index: Float64Array = NO_INDEX;

  /** @param bytesMax zero keeps nothing */
  constructor(bytesMax: number) {
    this.#setCount = Math.floor(Math.min(bytesMax / BYTES_PER_SLOT, SLOTS_MAX) / WAYS);
    const indexBytes = this.#setCount * SET_NUMBERS * Float64Array.BYTES_PER_ELEMENT;
    this.ring = new SlabRing(bytesMax - indexBytes);
  }

  /** The memory of the slabs and of the index. */
  get heldBytes(): number {
    return this.ring.heldBytes + this.#index.byteLength;
  }

  /** True for a hit. @param key a safe integer */
  find(key: number): boolean {
    const { ring } = this;
    const index = this.#index;
    if (index === NO_INDEX) return false;
    const slot = this.#slotFor(key);
    const rounds = ring.roundsSince(index[slot + POSITION]!);
    if (index[slot + KEY] !== key || rounds > 1) return false;
    ring.point(index[slot + POSITION]!, index[slot + LENGTH]!);
    if (rounds > 1 - RENEWED_SHARE)
      index[slot + POSITION] = ring.append(ring.bytes.subarray(ring.start, ring.end));
    return true;
  }

  /** Copies `value` in, unless it is larger than a slab. Then an earlier value of the key is forgotten. */
  add(key: number, value: Uint8Array): void {
    if (this.#setCount === 0) return;
    if (this.#index === NO_INDEX) this.#index = new Float64Array(this.#setCount * SET_NUMBERS);
    const index = this.#index;
    const slot = this.#slotFor(key);
    const isKept = value.length <= this.ring.slabBytes;
    if (!isKept && index[slot + KEY] !== key) return;
    index[slot + KEY] = key;
    index[slot + POSITION] = isKept ? this.ring.append(value) : 0;
    index[slot + LENGTH] = value.length;
  }

  /** Forgets all entries, and leaves the memory to the garbage collector. */
  clear(): void {
    this.ring.clear();
    this.#index = NO_INDEX;
  }

  /** The slot of `key`, or else that of the oldest entry in its set. */
  #slotFor(key: number): number {
    const index = this.#index;
    const first = (hashOf(key) % this.#setCount) * SET_NUMBERS;
    let oldest = first;
    for (let slot = first; slot < first + SET_NUMBERS; slot += SLOT_NUMBERS) {
      if (index[slot + KEY] === key) return slot;
      if (index[slot + POSITION]! < index[oldest + POSITION]!) oldest = slot;
    }
    return oldest;
  }
}

/** 31 bits that depend on both halves of the key. */
function hashOf(key: number): number {
  const mixed = Math.imul((key | 0) ^ Math.imul((key / 2 ** 32) | 0, 0x85ebca6b), 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 1;
}
