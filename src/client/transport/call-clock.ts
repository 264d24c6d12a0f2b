/**
 * The time that one call has spent waiting, for a queue, a node or the end of a pause.
 *
 * A wait is a series of steps, each with a timer. A timer that rings late shows that the event loop was blocked or the
 * process was paused. The client could neither send nor receive then, so that time is not counted
 * (docs/internals/decisions/interfaces.md#client-queues).
 */

import { type Platform, whenAborted } from "../platform/platform.ts";

/** A timer that is later than this was blocked. */
const LATE_MS_MAX = 25;
/** Runtimes ring at once for a delay that exceeds 32 bits. */
const STEP_MS_MAX = 2 ** 30;

export interface Wait {
  /** Runs at the start and after each step. Returns the length of the next step, or throws to end the wait. */
  check(): number;
  /** Runs if the wait ends by `check` or by the call's signal. */
  cancel?(reason: unknown): void;
}

export class CallClock {
  spentMs = 0;
  readonly #platform: Platform;
  readonly #signal: AbortSignal | undefined;
  #wasBlocked = false;

  constructor(platform: Platform, signal: AbortSignal | undefined) {
    this.#platform = platform;
    this.#signal = signal;
  }

  wait<Result>(
    begin: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => Wait,
  ): Promise<Result> {
    const { alarm, nowMs } = this.#platform;
    return new Promise((resolve, reject) => {
      this.#signal?.throwIfAborted();
      let [isOver, stepMs, sinceMs] = [false, 0, 0];
      let stopAlarm: (() => void) | undefined;
      const ending =
        <Value>(settle: (value: Value) => void) =>
        (value: Value): void => {
          if (isOver) return;
          isOver = true;
          stopAlarm?.();
          stopListening();
          if (stepMs > 0) this.#count(stepMs, nowMs() - sinceMs);
          settle(value);
        };
      const giveUp = (reason: unknown): void => {
        ending(reject)(reason);
        wait.cancel?.(reason);
      };
      const step = (): void => {
        if (stepMs > 0) this.#count(stepMs, Math.max(stepMs, nowMs() - sinceMs));
        stepMs = 0;
        try {
          this.#signal?.throwIfAborted();
          const nextMs = wait.check();
          if (isOver || nextMs === Infinity) return;
          [stepMs, sinceMs] = [Math.min(Math.max(nextMs, 0.001), STEP_MS_MAX), nowMs()];
          stopAlarm = alarm(stepMs, step);
        } catch (thrown) {
          giveUp(thrown);
        }
      };
      const wait = begin(ending(resolve), ending(reject));
      const stopListening = whenAborted(this.#signal, giveUp);
      step();
    });
  }

  /**
   * A block may have begun early in its step, so a part of the step is not counted either. The step after it counts in
   * full, so that a call also ends on an event loop that is always late.
   */
  #count(stepMs: number, elapsedMs: number): void {
    const lateMs = elapsedMs - stepMs;
    this.#wasBlocked = lateMs > LATE_MS_MAX && !this.#wasBlocked;
    this.spentMs += this.#wasBlocked ? Math.max(0, stepMs - lateMs) : Math.min(stepMs, elapsedMs);
  }

  /**
   * Returns a function that gives the counted time since the last progress, or since now if there is none.
   *
   * @param movedMs the time of the last progress; `Infinity` while it cannot be observed
   */
  idleTime(movedMs: () => number): () => number {
    let [seenMs, fromMs] = [movedMs(), this.spentMs];
    return () => {
      const atMs = movedMs();
      if (atMs !== seenMs || atMs === Infinity)
        fromMs = Math.max(fromMs, this.spentMs - Math.max(0, this.#platform.nowMs() - atMs));
      seenMs = atMs;
      return this.spentMs - fromMs;
    };
  }
}

/** Settles as `work` does, but rejects after `timeoutMs`. */
export function inTime<Result>(
  platform: Platform,
  work: Promise<Result>,
  timeoutMs: number,
): Promise<Result> {
  const clock = new CallClock(platform, undefined);
  const check = (): number => {
    if (clock.spentMs < timeoutMs) return timeoutMs - clock.spentMs;
    throw new Error(`nothing came for ${timeoutMs} ms`);
  };
  return clock.wait((resolve, reject) => {
    work.then(resolve, reject);
    return { check };
  });
}
