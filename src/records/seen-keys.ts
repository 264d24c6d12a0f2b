/**
 * The keys that an import has had so far, as 64-bit hashes in a table with linear probing. The
 * table doubles when it is three quarters full, up to `bytesMax`. From then on, new keys are
 * compared with the remembered ones but not with each other, and are counted in `uncheckedCount`.
 *
 * A repeated key is never taken for a new one while the table has space. Two of 12 million
 * different keys have the same hash in about 4 imports of a million; the second row is then
 * refused, not lost.
 */
import { createXXHash64 } from "hash-wasm";

/** Made while modules load, so that nothing waits for it in a simulation. */
const hasher = await createXXHash64();
const BYTES_AT_FIRST = 1024;

export class SeenKeys {
  /** New keys that came when the table was full. */
  uncheckedCount = 0;
  readonly #bytesMax: number;
  /** Two words for each slot; the second word is 0 only in an empty slot. */
  #words = new Uint32Array(BYTES_AT_FIRST / Uint32Array.BYTES_PER_ELEMENT);
  #count = 0;

  /** @param bytesMax a power of two; it holds 3 keys for each 32 bytes */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** @returns false where the key was added before */
  add(key: string): boolean {
    const [first, second] = wordsOf(key);
    if (this.#isFull && this.#words.byteLength < this.#bytesMax) this.#grow();
    const at = this.#slotOf(first, second);
    if (this.#words[at + 1] !== 0) return false;
    if (this.#isFull) this.uncheckedCount++;
    else {
      this.#put(at, first, second);
      this.#count++;
    }
    return true;
  }

  has(key: string): boolean {
    return this.#count > 0 && this.#words[this.#slotOf(...wordsOf(key)) + 1] !== 0;
  }

  get #isFull(): boolean {
    return 8 * this.#count >= 3 * this.#words.length;
  }

  /** The index of the slot that has the hash, or of the empty one where it belongs. */
  #slotOf(first: number, second: number): number {
    const words = this.#words;
    const mask = words.length - 1;
    let at = (first << 1) & mask;
    while (words[at + 1] !== 0 && (words[at] !== first || words[at + 1] !== second))
      at = (at + 2) & mask;
    return at;
  }

  #put(at: number, first: number, second: number): void {
    this.#words[at] = first;
    this.#words[at + 1] = second;
  }

  #grow(): void {
    const old = this.#words;
    this.#words = new Uint32Array(2 * old.length);
    for (let at = 0; at < old.length; at += 2)
      if (old[at + 1] !== 0)
        this.#put(this.#slotOf(old[at]!, old[at + 1]!), old[at]!, old[at + 1]!);
  }
}

function wordsOf(key: string): [first: number, second: number] {
  const digest = hasher.init().update(key).digest("binary");
  const hash = new DataView(digest.buffer, digest.byteOffset);
  return [hash.getUint32(0), hash.getUint32(4) || 1];
}
