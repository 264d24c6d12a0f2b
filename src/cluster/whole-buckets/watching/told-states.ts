/**
 * Deduplicates events by remembering the last few ten thousand key states delivered to a watcher. A returning node
 * reports all changes that it missed, which the watcher already has from other nodes.
 *
 *   64 bits of key and state -> one of `SETS` sets -> its eight latest entries
 *
 * An evicted state is delivered again. The chance of a false positive is one in 10^14.
 */
import { hashKey } from "../../../kernels/kernels.ts";

const SETS = 4096;
const SET_STATES = 8;
/** Words per state. */
const WORDS = 2;
const SET_WORDS = SET_STATES * WORDS;

/** A key in one of its states. */
export interface StateName {
  readonly low: number;
  readonly high: number;
}

const words = new Uint32Array(4);

/** @param etag of the state, 16 hex digits */
export function stateName(key: Uint8Array, etag: string): StateName {
  hashKey(key, 0, key.length, words);
  const low = (words[0]! ^ parseInt(etag.slice(8), 16)) >>> 0;
  const high = (words[1]! ^ parseInt(etag.slice(0, 8), 16)) >>> 0;
  return { low, high };
}

export class ToldStates {
  readonly #words = new Uint32Array(SETS * SET_WORDS);

  has({ low, high }: StateName): boolean {
    const start = (low % SETS) * SET_WORDS;
    for (let at = start; at < start + SET_WORDS; at += WORDS)
      if (this.#words[at] === low && this.#words[at + 1] === high) return true;
    return false;
  }

  add(state: StateName): void {
    if (this.has(state)) return;
    const start = (state.low % SETS) * SET_WORDS;
    this.#words.copyWithin(start + WORDS, start, start + SET_WORDS - WORDS);
    this.#words[start] = state.low;
    this.#words[start + 1] = state.high;
  }
}
