/**
 * Deduplicates events by remembering the key states that were last delivered. Every replica reports a change, and a
 * returning node reports all that it missed.
 *
 *   64 bits of watch, key and state -> one of `SETS` sets -> its eight latest entries
 *   64 bits of watch and key        -> one of `SLOTS` slots -> the latest state
 *
 * The watches of a node share these 3 MiB, but no entry, so a delivery to one hides nothing from another. An evicted
 * state is delivered again. The chance of a false positive is one in 10^13.
 */
import { hashKey } from "../../../kernels/kernels.ts";

const SETS = 32_768;
const SET_STATES = 8;
/** Words per state. */
const WORDS = 2;
const SET_WORDS = SET_STATES * WORDS;
const SLOTS = 65_536;
const SLOT_WORDS = 2 * WORDS;

/** The hashes of a key, and of the key in one of its states. */
export interface StateName {
  readonly keyLow: number;
  readonly keyHigh: number;
  readonly low: number;
  readonly high: number;
}

const words = new Uint32Array(4);

/** @param etag of the state, 16 hex digits */
export function stateName(key: Uint8Array, etag: string): StateName {
  hashKey(key, 0, key.length, words);
  const [keyLow, keyHigh] = [words[0]! | 0, words[1]! | 0];
  const low = keyLow ^ parseInt(etag.slice(8), 16);
  return { keyLow, keyHigh, low, high: keyHigh ^ parseInt(etag.slice(0, 8), 16) };
}

export class DeliveredStates {
  readonly #sets = new Int32Array(SETS * SET_WORDS);
  readonly #latest = new Int32Array(SLOTS * SLOT_WORDS);

  /** Has the watch received this state, possibly followed by a newer one? */
  has(watchId: number, state: StateName): boolean {
    const low = salted(state.low, watchId);
    const start = (low & (SETS - 1)) * SET_WORDS;
    for (let at = start; at < start + SET_WORDS; at += WORDS)
      if (this.#sets[at] === low && this.#sets[at + 1] === state.high) return true;
    return false;
  }

  /** Returns false if this is already the watch's latest state of the key. */
  add(watchId: number, state: StateName): boolean {
    if (!this.has(watchId, state)) {
      const low = salted(state.low, watchId);
      const start = (low & (SETS - 1)) * SET_WORDS;
      this.#sets.copyWithin(start + WORDS, start, start + SET_WORDS - WORDS);
      this.#sets[start] = low;
      this.#sets[start + 1] = state.high;
    }
    return this.#replaceLatest(salted(state.keyLow, watchId), state);
  }

  #replaceLatest(keyLow: number, { keyHigh, low, high }: StateName): boolean {
    const latest = this.#latest;
    const at = (keyLow & (SLOTS - 1)) * SLOT_WORDS;
    const isSameKey = latest[at] === keyLow && latest[at + 1] === keyHigh;
    if (isSameKey && latest[at + 2] === low && latest[at + 3] === high) return false;
    latest[at] = keyLow;
    latest[at + 1] = keyHigh;
    latest[at + 2] = low;
    latest[at + 3] = high;
    return true;
  }
}

/** The factor is odd, so different watches get different words. */
function salted(word: number, watchId: number): number {
  return word ^ Math.imul(watchId, 0x9e3779b1);
}
