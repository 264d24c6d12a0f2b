/** The keys of the last changes, oldest first, in memory that is allocated once. */
import { SlabRing } from "../../../base/collections/slab-ring.ts";
import { isPrefixAt } from "../../../ring/partition.ts";

/** Beyond these limits the oldest notes are dropped, and a watcher that far behind is served from the store. */
export const NOTES_MAX = 16_384;
export const NOTED_BYTES_MAX = 4 * 1024 * 1024;

/** The numbers of a note. Its change has a sequence number above `ABOVE`, and no earlier change has. */
const ABOVE = 0;
const POSITION = 1;
const LENGTH = 2;
const NOTE_NUMBERS = 3;
const OFF = new Float64Array(0);

export class ChangeNotes {
  readonly #keys = new SlabRing(NOTED_BYTES_MAX);
  /** A ring of `NOTES_MAX` notes, of which those numbered `[#first, #next)` are kept. */
  #notes: Float64Array = OFF;
  #first = 0;
  #next = 0;
  /** All changes above this sequence are here. */
  #base = 0;

  get isOn(): boolean {
    return this.#notes !== OFF;
  }

  begin(sequence: number): void {
    if (!this.isOn) this.#notes = new Float64Array(NOTES_MAX * NOTE_NUMBERS);
    this.#first = this.#next;
    this.#base = sequence;
  }

  end(): void {
    this.#notes = OFF;
    this.#keys.clear();
  }

  /** Requires that the notes are on. Copies the key. */
  add(internalKey: Uint8Array, above: number): void {
    // A full disk has rolled batches back, so their sequence numbers are being reused.
    if (this.#next > this.#first && above < this.#of(this.#next - 1, ABOVE)) this.begin(above);
    if (this.#next - this.#first === NOTES_MAX) this.#dropOldest();
    const at = (this.#next++ % NOTES_MAX) * NOTE_NUMBERS;
    this.#notes[at + ABOVE] = above;
    this.#notes[at + POSITION] = this.#keys.append(internalKey);
    this.#notes[at + LENGTH] = internalKey.length;
    while (this.#keys.roundsSince(this.#of(this.#first, POSITION)) > 1) this.#dropOldest();
  }

  reachTo(sequence: number): boolean {
    return this.isOn && sequence >= this.#base;
  }

  /** Copies of the keys, each once. `end`: if more remain, the sequence number up to which the list is complete. */
  since(
    sequence: number,
    prefix: Uint8Array,
    keysMax: number,
  ): { readonly keys: readonly Uint8Array[]; readonly end: number | undefined } {
    let from = this.#next;
    while (from > this.#first && this.#of(from - 1, ABOVE) >= sequence) from--;
    const keys = new Map<string, Uint8Array>();
    for (let note = from, before = -1; note < this.#next; note++) {
      const above = this.#of(note, ABOVE);
      if (keys.size >= keysMax && above !== before) return { keys: [...keys.values()], end: above };
      before = above;
      const internalKey = this.#keyOf(note);
      if (isPrefixAt(internalKey, prefix)) keys.set(internalKey.toHex(), internalKey.slice());
    }
    return { keys: [...keys.values()], end: undefined };
  }

  #dropOldest(): void {
    // Others of its batch may still be here.
    this.#base = this.#of(this.#first++, ABOVE) + 1;
  }

  #of(note: number, field: number): number {
    return this.#notes[(note % NOTES_MAX) * NOTE_NUMBERS + field]!;
  }

  /** A view that the next note may overwrite. */
  #keyOf(note: number): Uint8Array {
    const keys = this.#keys;
    keys.point(this.#of(note, POSITION), this.#of(note, LENGTH));
    return keys.bytes.subarray(keys.start, keys.end);
  }
}
