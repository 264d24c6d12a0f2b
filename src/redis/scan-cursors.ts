/**
 * The position at which `SCAN` resumes, as a number. On a socket some clients read no more than 64
 * bits, so it is an id in a small table of cursors. Any node may be asked next, as each connection
 * of a client may lead to another one (`cluster/whole-buckets/listing/shared-cursors.ts`). Over HTTP
 * the last key follows that id (`key-cursors.ts`).
 *
 *   number   count * 2^20 + 20 bits that name the node; always 15 digits
 *
 * Invariant: a number stands for one position of one scan, because each page gets a new one. The
 * count starts at random among 858 million, so that a number from before a restart is unknown.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { Clock } from "../ports/clock.ts";
import type { MemoryPressure } from "../ports/memory.ts";
import type { Random } from "../ports/random.ts";
import { bytesOfText } from "./byte-text.ts";
import { type Kept, type Listed, type Name, NamesAhead, keptOf } from "./names-ahead.ts";

export interface PageRequest {
  /** Equal for two pages that list the same keys in the same way. A byte text of `SCOPE_BYTES_MAX` at most. */
  readonly scope: string;
  readonly count: number;
}

export interface ScanPage {
  /** All keys that the page examines, whether or not they match. */
  readonly names: readonly Name[];
  /** The position behind them; 0 at the end. */
  readonly cursor: string;
}

export interface Position {
  /** The last key that was examined; empty at the start. */
  readonly after: Uint8Array;
  /** The next page, if it has been read ahead. */
  readonly page: ScanPage | undefined;
}

export interface ScanCursors {
  /** Whether names beyond the page at `cursor` would be kept, and are likely to be used. */
  readsAheadAt(cursor: string): boolean;
  /**
   * Returns `undefined` for an unknown cursor, or throws a `CommandError` that says more.
   *
   * @param isOptional the caller knows the last key, so a slow node is not worth waiting for
   */
  resume(
    cursor: string,
    request: PageRequest,
    isOptional?: boolean,
  ): Position | undefined | Promise<Position | undefined>;
  /** The remaining names are kept for the page's cursor. */
  firstPageOf(listed: Listed, request: PageRequest): ScanPage;
}

interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly memory?: MemoryPressure | undefined;
}

export const INVALID_CURSOR = "ERR invalid cursor";
/**
 * The limit on scans in progress. One more evicts the one that has been idle longest, which has to
 * start over. As many cursors that have been continued stay valid, for a client that repeats a call.
 */
export const CURSORS_MAX = 10_000;
/** The most keys in a page, and in a listing. */
export const PAGE_KEYS = 1000;
/** Exceeds the name of a bucket and the longest key. */
export const SCOPE_BYTES_MAX = 2048;
/** A double keeps this many leading digits of any number. */
export const NUMBER_DIGITS = 15;
export const NUMBER_STEP = 2 ** 20;
const COUNT_MIN = Math.ceil(10 ** (NUMBER_DIGITS - 1) / NUMBER_STEP);
const COUNTS = Math.floor(10 ** NUMBER_DIGITS / NUMBER_STEP) - COUNT_MIN;

export class NumberedCursors implements ScanCursors {
  readonly #open = new Map<string, Uint8Array>();
  readonly #continued = new Map<string, Uint8Array>();
  readonly #ahead: NamesAhead;
  readonly #random: Random;
  readonly #nodePart: number;
  /** Drawn at the first scan. */
  #count: number | undefined;

  /** @param nodePart below `NUMBER_STEP` */
  constructor({ clock, random, memory }: Ports, nodePart = 0) {
    this.#ahead = new NamesAhead(clock, memory);
    this.#random = random;
    this.#nodePart = nodePart;
  }

  readsAheadAt(): boolean {
    return this.#ahead.hasRoom();
  }

  resume(cursor: string, request: PageRequest): Position | undefined {
    const after = this.keyOf(cursor);
    if (after === undefined) return undefined;
    const kept = this.#ahead.take(cursor, request.scope);
    return { after, page: kept && this.#pageOf(kept, request.count) };
  }

  firstPageOf(listed: Listed, { scope, count }: PageRequest): ScanPage {
    return this.#pageOf(keptOf(scope, listed), count);
  }

  #pageOf({ scope, listed, start, bytes }: Kept, count: number): ScanPage {
    const end = start + count;
    const names = listed.names.slice(start, end);
    const hasMore = end < listed.names.length;
    if (!hasMore && listed.isLast) return { names, cursor: "0" };
    const cursor = this.cursorOf(bytesOfText(names.at(-1)!.key)); // only the last listing is empty
    if (hasMore) this.#ahead.keep(cursor, { scope, listed, start: end, bytes });
    return { names, cursor };
  }

  cursorOf(key: Uint8Array): string {
    this.#count = ((this.#count ?? this.#random.u32()) + 1) % COUNTS;
    const cursor = String((COUNT_MIN + this.#count) * NUMBER_STEP + this.#nodePart);
    keep(this.#open, cursor, key);
    return cursor;
  }

  keyOf(cursor: string): Uint8Array | undefined {
    if (cursor === "0") return EMPTY_BYTES;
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
