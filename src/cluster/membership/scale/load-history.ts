/**
 * One node's load over the last hour, for each second of the monotonic clock. If a measurement is late, the missed
 * seconds all get its average.
 */
import { assert } from "../../../base/assert.ts";
import type { LoadSpan } from "./adviser.ts";

export const SLOT_MS = 1000;
/** The longest history that can be requested, one slot per second. */
export const HISTORY_SECONDS = 3600;

export class LoadHistory {
  /** The newest last. */
  readonly #seconds: LoadSpan[] = [];
  /** The second that is measured next. */
  #next: number;

  constructor(nowMs: number) {
    this.#next = Math.floor(nowMs / SLOT_MS);
  }

  /** Records the load since the previous call. */
  note(nowMs: number, measured: LoadSpan): void {
    const end = Math.floor(nowMs / SLOT_MS);
    const seconds = this.#seconds;
    for (let second = Math.max(this.#next, end - HISTORY_SECONDS); second < end; second++)
      seconds.push(measured);
    seconds.splice(0, seconds.length - HISTORY_SECONDS);
    this.#next = Math.max(this.#next, end);
  }

  /** The load in the latest complete spans of that length, newest first, up to `countMax`. */
  spans(spanMs: number, countMax: number): LoadSpan[] {
    const length = Math.round(spanMs / SLOT_MS);
    assert(length >= 1, "a span has at least one slot");
    const seconds = this.#seconds;
    const count = Math.min(countMax, Math.floor(seconds.length / length));
    return Array.from({ length: count }, (_, at) => {
      const end = seconds.length - at * length;
      return spanOver(seconds.slice(end - length, end));
    });
  }
}

function spanOver(seconds: readonly LoadSpan[]): LoadSpan {
  const span = { busy: 0, requests: 0, memory: Infinity };
  for (const { busy, requests, memory } of seconds) {
    span.busy += busy / seconds.length;
    span.requests += requests / seconds.length;
    span.memory = Math.min(span.memory, memory);
  }
  return span;
}
