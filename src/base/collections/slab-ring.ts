/**
 * Keeps the newest of many byte strings without leaving garbage: a ring of slabs that are allocated once.
 *
 *   | slab 0      | slab 1      | slab 2      |     an entry lies within one slab
 *      newest ^ oldest                              a new entry overwrites the oldest ones
 *
 * A *position* counts all bytes that the ring has ever passed. An entry is intact while the head is at most one round
 * ahead of it, so an eviction needs no work. The owner keeps the positions and lengths in a typed array.
 *
 * Invariants:
 * - The next `append` may overwrite any entry, even without an `await`. A reader copies what it keeps.
 * - The slabs take at most `bytesMax`, and each is allocated when it is first written.
 */
import { assert } from "../assert.ts";
import { EMPTY_BYTES } from "../bytes.ts";

/** One entry takes at most a slab, so it cannot overwrite more than about an eighth of the others. */
const SLABS_MIN = 8;
const SLAB_BYTES_MAX = 16 * 1024 * 1024;

export class SlabRing {
  /** The entry that was last appended or pointed to is `bytes[start, end)`. */
  bytes: Uint8Array = EMPTY_BYTES;
  start = 0;
  end = 0;
  /** The largest entry. */
  readonly slabBytes: number;
  readonly #slabCount: number;
  readonly #ringBytes: number;
  #slabs: Uint8Array[] = [];
  /** The position of the next entry. It begins after two rounds, so position 0 is never intact. */
  #head: number;

  constructor(bytesMax: number) {
    this.#slabCount = Math.max(SLABS_MIN, Math.ceil(bytesMax / SLAB_BYTES_MAX));
    this.slabBytes = Math.floor(bytesMax / this.#slabCount);
    this.#ringBytes = this.slabBytes * this.#slabCount;
    this.#head = 2 * this.#ringBytes;
  }

  get heldBytes(): number {
    return this.#slabs.length * this.slabBytes;
  }

  /** How far the head has moved on since the entry at `position`, in rounds. Above 1 the entry may be overwritten. */
  roundsSince(position: number): number {
    return (this.#head - position) / this.#ringBytes;
  }

  /** Copies `value` in, which may be a view of the ring, and returns its position. */
  append(value: Uint8Array): number {
    assert(value.length <= this.slabBytes, "an entry fits into a slab");
    const restBytes = this.slabBytes - (this.#head % this.slabBytes);
    const position = value.length > restBytes ? this.#head + restBytes : this.#head;
    this.#head = position + value.length;
    this.point(position, value.length);
    this.bytes.set(value, this.start);
    return position;
  }

  point(position: number, length: number): void {
    assert(this.roundsSince(position) <= 1, "an entry is read while it is intact");
    const slab = Math.floor(position / this.slabBytes) % this.#slabCount;
    this.bytes = this.#slabs[slab] ??= new Uint8Array(this.slabBytes);
    this.start = position % this.slabBytes;
    this.end = this.start + length;
  }

  /** Ends all entries, and leaves the slabs to the garbage collector. */
  clear(): void {
    this.#slabs = [];
    this.#head = 2 * this.#ringBytes;
    this.bytes = EMPTY_BYTES;
  }
}
