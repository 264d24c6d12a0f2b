/**
 * The keys that one check of a link has yet to offer, so that it can continue after a failure. A page that the other
 * cluster has postponed is left for the next attempt, and does not hold up the pages behind it.
 *
 * This is kept in memory. After a restart, a check begins again at its cursor.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";

/** Beyond this number, the last postponed range grows, and includes pages that are done. */
const POSTPONED_RANGES_MAX = 1024;

/** Internal keys. An empty one stands for the start, or the end, of the bucket. */
export interface CheckRange {
  readonly after: Uint8Array;
  readonly last: Uint8Array;
}

export class CheckProgress {
  /** The check covers the sequences above `since`, up to `reached`. */
  readonly since: number;
  readonly reached: number;
  /** Unix ms. */
  readonly beganMs: number;
  /** True if the other cluster was refusing keys at some time during the check. */
  hasMetRefusal = false;
  hasOffered = false;
  #ranges: CheckRange[] = [{ after: EMPTY_BYTES, last: EMPTY_BYTES }];
  #postponed: CheckRange[] = [];
  /** The time that the finished pages have taken. */
  #workedMs = 0;
  #advancedMonoMs = -Infinity;

  constructor(since: number, reached: number, beganMs: number) {
    this.since = since;
    this.reached = reached;
    this.beganMs = beganMs;
  }

  /** The range in which the next page begins; `undefined` at the end of an attempt. */
  get range(): CheckRange | undefined {
    return this.#ranges[0];
  }

  /**
   * A check does not see the writes since its start, so it must not be stuck forever. It is given up once it has stood
   * still for `graceMs` longer than a new one would take to get as far.
   */
  isWorthContinuing(nowMonoMs: number, graceMs: number): boolean {
    return nowMonoMs - this.#advancedMonoMs <= this.#workedMs + graceMs;
  }

  /** @param last the last key of the page; empty at the end of `range` */
  finishPage(last: Uint8Array, startMonoMs: number, nowMonoMs: number): void {
    this.#workedMs += nowMonoMs - startMonoMs;
    this.#advancedMonoMs = nowMonoMs;
    this.#leavePage(last);
  }

  postponePage(last: Uint8Array): void {
    const page = this.#leavePage(last);
    const before = this.#postponed.at(-1);
    const isFull = this.#postponed.length >= POSTPONED_RANGES_MAX;
    const joins = before !== undefined && (before.last === page.after || isFull);
    if (joins) this.#postponed.pop();
    this.#postponed.push(joins ? { after: before.after, last: page.last } : page);
  }

  /** Returns true if the check is complete. Otherwise the next attempt has the postponed pages. */
  endAttempt(): boolean {
    this.#ranges = this.#postponed;
    this.#postponed = [];
    return this.#ranges.length === 0;
  }

  #leavePage(last: Uint8Array): CheckRange {
    const range = this.#ranges.shift()!; // The page was read from it.
    if (last.length === 0) return range;
    this.#ranges.unshift({ after: last, last: range.last });
    return { after: range.after, last };
  }
}
