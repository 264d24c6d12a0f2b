/**
 * The readers that wait for bytes to reach the page cache. The kernel does the reads and signals nothing, so one loop
 * polls for all readers: in the next few turns after an arrival, and then once a millisecond.
 *
 * A wait never fails. When it gives up, the reader goes on with a blocking read, which also reports a bad sector.
 */
import type { Clock } from "../../ports/clock.ts";
import type { ReadingJobs } from "../reading-jobs.ts";
import { type ColdRange, FETCH_BYTES_MAX } from "./cache-probe.ts";

/** Beyond this number, a reader does not wait. */
export const WAITS_MAX = 16_384;
const POLL_MS = 1;
/** A fast disk responds long before a timer can fire. */
const QUICK_POLLS = 3;
/** A poll ends after this many readers whose bytes are still missing; the next one begins after them. */
const POLL_MISSES_MAX = 32;
/** A prefetch is repeated after this time: the kernel may drop it, or evict the pages before the next poll. */
const PREFETCH_AGAIN_MS = 25;

interface Wait {
  readonly ranges: ColdRange[];
  readonly deadlineMs: number;
  readonly end: () => void;
  prefetchedMs: number;
}

export class FetchQueue {
  isStopped = false;
  readonly #clock: Clock;
  readonly #jobs: ReadingJobs;
  /** In the order in which they are polled. */
  readonly #waits: Wait[] = [];
  #isPolling = false;

  constructor(clock: Clock, jobs: ReadingJobs) {
    this.#clock = clock;
    this.#jobs = jobs;
  }

  /** A paused queue has no room either. */
  get isFull(): boolean {
    return this.#waits.length >= WAITS_MAX || this.#jobs.isPaused("cold-reads");
  }

  /**
   * Resolves when all ranges have arrived, at the deadline (monotonic), or when the queue stops. The caller has started
   * their prefetches, and keeps their files open until then.
   */
  whenFetched(ranges: ColdRange[], deadlineMs: number): Promise<void> {
    const { promise, resolve: end } = Promise.withResolvers<void>();
    this.#waits.push({ ranges, deadlineMs, end, prefetchedMs: this.#clock.monoMs() });
    if (!this.#isPolling) this.#pollUntilEmpty().catch((thrown: unknown) => this.#giveUp(thrown));
    return promise;
  }

  stop(): void {
    this.isStopped = true;
    for (const { end } of this.#waits.splice(0)) end();
  }

  async #pollUntilEmpty(): Promise<void> {
    this.#isPolling = true;
    for (let vainPolls = 0; this.#waits.length > 0;) {
      await this.#clock.sleep(vainPolls < QUICK_POLLS ? 0 : POLL_MS);
      vainPolls = this.#poll() ? 0 : vainPolls + 1;
    }
    this.#isPolling = false;
  }

  #giveUp(thrown: unknown): void {
    this.#isPolling = false;
    for (const { end } of this.#waits.splice(0)) end();
    this.#jobs.report("cold-reads", thrown);
  }

  /** Returns true if a wait has ended. */
  #poll(): boolean {
    const waits = this.#waits;
    const nowMs = this.#clock.monoMs();
    const missing: Wait[] = [];
    let polled = 0;
    for (; polled < waits.length && missing.length < POLL_MISSES_MAX; polled++) {
      const wait = waits[polled]!;
      if (nowMs >= wait.deadlineMs || hasArrived(wait, nowMs)) wait.end();
      else missing.push(wait);
    }
    waits.splice(0, polled);
    waits.push(...missing);
    return polled > missing.length;
  }
}

/** Removes the ranges that have arrived from the wait, and starts the next piece of a long range. */
function hasArrived(wait: Wait, nowMs: number): boolean {
  for (let range = wait.ranges.at(-1); range !== undefined; range = wait.ranges.at(-1)) {
    if (!range.file.isCached(range.offset, pieceBytesOf(range))) {
      if (nowMs - wait.prefetchedMs >= PREFETCH_AGAIN_MS) prefetch(wait, range, nowMs);
      return false;
    }
    range.offset += pieceBytesOf(range);
    if (range.offset < range.end) prefetch(wait, range, nowMs);
    else wait.ranges.pop();
  }
  return true;
}

function prefetch(wait: Wait, range: ColdRange, nowMs: number): void {
  wait.prefetchedMs = nowMs;
  range.file.prefetch(range.offset, pieceBytesOf(range));
}

function pieceBytesOf({ offset, end }: ColdRange): number {
  return Math.min(end - offset, FETCH_BYTES_MAX);
}
