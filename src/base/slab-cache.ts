/**
 * A cache of byte strings that leaves no garbage: a ring of slabs, with an index in one typed array.
 *
 *   ring    | slab 0      | slab 1      | slab 2      |     an entry lies within one slab
 *              newest ^ oldest                              a new entry overwrites the oldest ones
 *   index   hash of the key -> `WAYS` slots of (key, position, length)
 *
 * A *position* counts all bytes that the ring has ever passed. An entry is intact while the head is at most one round
 * ahead of it, so an eviction needs no work. A hit in the oldest quarter appends the entry again, which approximates
 * LRU. A full set of slots forgets its oldest entry.
 *
 * Invariants:
 * - A hit is the bytes that were last added under its key.
 * - A hit is valid only until the next call of any method. The caller copies what it keeps.
 * - Slabs and index take at most `bytesMax`, and are allocated when they are first written.
 */
import { EMPTY_BYTES } from "./bytes.ts";

/** One entry takes at most a slab, so it cannot evict more than about an eighth of the others. */
const SLABS_MIN = 8;
const SLAB_BYTES_MAX = 16 * 1024 * 1024;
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
  /** The last hit is `bytes[start, end)`. */
  bytes: Uint8Array = EMPTY_BYTES;
  start = 0;
  end = 0;
  readonly #setCount: number;
  readonly #slabBytes: number;
  readonly #slabCount: number;
  readonly #ringBytes: number;
  #slabs: Uint8Array[] = [];
  #index: Float64Array = NO_INDEX;
  /** The position of the next entry. It begins after two rounds, so an unused slot names no intact entry. */
  #head = 0;

  /** @param bytesMax zero keeps nothing */
  constructor(bytesMax: number) {
    this.#setCount = Math.floor(Math.min(bytesMax / BYTES_PER_SLOT, SLOTS_MAX) / WAYS);
    const indexBytes = this.#setCount * SET_NUMBERS * Float64Array.BYTES_PER_ELEMENT;
    const ringBytes = this.#setCount === 0 ? 0 : bytesMax - indexBytes;
    this.#slabCount = Math.max(SLABS_MIN, Math.ceil(ringBytes / SLAB_BYTES_MAX));
    this.#slabBytes = Math.floor(ringBytes / this.#slabCount);
    this.#ringBytes = this.#slabBytes * this.#slabCount;
    this.clear();
  }

  /** The memory of the slabs and of the index. */
  get heldBytes(): number {
    return this.#slabs.length * this.#slabBytes + this.#index.byteLength;
  }

  /** True for a hit. @param key a safe integer */
  find(key: number): boolean {
    if (this.#index === NO_INDEX) return false;
    const slot = this.#slotFor(key);
    const position = this.#index[slot + POSITION]!;
    const passedBytes = this.#head - position;
    if (this.#index[slot + KEY] !== key || passedBytes > this.#ringBytes) return false;
    this.#point(position, this.#index[slot + LENGTH]!);
    if (passedBytes > this.#ringBytes * (1 - RENEWED_SHARE))
      this.add(key, this.bytes.subarray(this.start, this.end));
    return true;
  }

  /** Copies `value` in, unless it is larger than a slab. Then an earlier value of the key is forgotten. */
  add(key: number, value: Uint8Array): void {
    if (this.#ringBytes === 0) return;
    if (this.#index === NO_INDEX) this.#index = new Float64Array(this.#setCount * SET_NUMBERS);
    const index = this.#index;
    const slot = this.#slotFor(key);
    if (value.length > this.#slabBytes) {
      if (index[slot + KEY] === key) index[slot + POSITION] = 0;
      return;
    }
    const restBytes = this.#slabBytes - (this.#head % this.#slabBytes);
    const position = value.length > restBytes ? this.#head + restBytes : this.#head;
    this.#point(position, value.length);
    this.bytes.set(value, this.start);
    this.#head = position + value.length;
    index[slot + KEY] = key;
    index[slot + POSITION] = position;
    index[slot + LENGTH] = value.length;
  }

  /** Forgets all entries, and leaves the memory to the garbage collector. */
  clear(): void {
    this.#slabs = [];
    this.#index = NO_INDEX;
    this.#head = 2 * this.#ringBytes;
    this.bytes = EMPTY_BYTES;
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

  #point(position: number, length: number): void {
    const slab = Math.floor(position / this.#slabBytes) % this.#slabCount;
    this.bytes = this.#slabs[slab] ??= new Uint8Array(this.#slabBytes);
    this.start = position % this.#slabBytes;
    this.end = this.start + length;
  }
}

/** 31 bits that depend on both halves of the key. */
function hashOf(key: number): number {
  const mixed = Math.imul((key | 0) ^ Math.imul((key / 2 ** 32) | 0, 0x85ebca6b), 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae35) >>> 1;
}
