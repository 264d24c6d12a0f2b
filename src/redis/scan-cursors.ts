/**
 * The position at which `SCAN` resumes, as a number. Over HTTP it is the last key itself, however
 * long. On a socket some clients read no more than 64 bits: there it is an id in a small table of
 * cursors. Any node may be asked next, as each connection of a client may lead to another one
 * (`cluster/whole-buckets/listing/shared-cursors.ts`).
 */
import { CommandError } from "./reply.ts";

export interface ScanCursors {
  /** @param key the last key that was examined; empty at the end, which is 0 */
  cursorOf(key: Uint8Array): string;
  /** Throws `CommandError`. */
  keyOf(cursor: string): Uint8Array | Promise<Uint8Array>;
}

const START = new Uint8Array(0);
export const INVALID_CURSOR = "ERR invalid cursor";
/**
 * The limit on scans in progress. One more evicts the one that has been idle longest, which has to
 * start over. As many cursors that have been continued stay valid, for a client that repeats a call.
 */
export const CURSORS_MAX = 10_000;
/** A key has at most 1,024 bytes, and each three digits at most. */
const DIGITS = /^[1-9]\d{0,3100}$/;

export const KEY_CURSORS: ScanCursors = {
  // A leading 1 keeps the zeros with which a key may begin.
  cursorOf: (key) => (key.length === 0 ? "0" : String(BigInt(`0x1${key.toHex()}`))),
  keyOf: (cursor) => {
    if (cursor === "0") return START;
    const digits = DIGITS.test(cursor) ? BigInt(cursor).toString(16) : "";
    if (!digits.startsWith("1") || digits.length % 2 === 0) throw new CommandError(INVALID_CURSOR);
    return Uint8Array.fromHex(digits.slice(1));
  },
};

export class NumberedCursors implements ScanCursors {
  readonly #open = new Map<string, Uint8Array>();
  readonly #continued = new Map<string, Uint8Array>();
  readonly #step: number;
  #next: number;

  /** @param first of the numbers, which are `step` apart */
  constructor(first = 1, step = 1) {
    this.#next = first;
    this.#step = step;
  }

  cursorOf(key: Uint8Array): string {
    if (key.length === 0) return "0";
    const cursor = String(this.#next);
    this.#next += this.#step;
    keep(this.#open, cursor, key);
    return cursor;
  }

  keyOf(cursor: string): Uint8Array {
    const key = this.find(cursor);
    if (key === undefined) throw new CommandError(INVALID_CURSOR);
    return key;
  }

  find(cursor: string): Uint8Array | undefined {
    if (cursor === "0") return START;
    const key = this.#open.get(cursor);
    if (key === undefined) return this.#continued.get(cursor);
    this.#open.delete(cursor);
    keep(this.#continued, cursor, key);
    return key;
  }
}

function keep(keys: Map<string, Uint8Array>, cursor: string, key: Uint8Array): void {
  if (keys.size >= CURSORS_MAX) keys.delete(keys.keys().next().value!);
  keys.set(cursor, key);
}
