/**
 * Detects that this process was paused: by SIGSTOP, a suspended machine, or long synchronous work.
 *
 *   beat every 50 ms ----x                              x---- the timer finally fires
 *                        ^ lastBeat       ^ a message arrives: check() finds the gap before it is processed
 *
 * Messages that queued up meanwhile are stale: their senders may have timed out, and other nodes may have declared this
 * one down. So `check` runs before every inbound message, and when it fires, the guard's owner drops those messages
 * and enters `syncing`.
 *
 * Every check is also a beat. A node that works through a long queue has late timers but is not paused, and
 * `peers/link-age.ts` drops the queued messages whose senders have timed out.
 *
 * A shorter gap is a stall, after which only the writes of clients are in doubt (`clients/late-writes.ts`).
 */
import { assert } from "../../base/assert.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { MachineSleep } from "../peers/pacing/machine-sleep.ts";

export const BEAT_MS = 50;
/** A longer gap is a pause. */
export const PAUSE_MS = 1000;
/** A machine suspend of at least this length is a pause too. No deadline counts it, so queued messages look fresh. */
const NAP_MS = 50;
/** A longer gap is a stall. So is every pause of that length. */
export const STALL_MS = 250;
/** The input that has queued up in a stall is read within as long again, and at the latest within this time. */
export const AFTER_STALL_MS_MAX = 1000;

export class PauseGuard {
  stallCount = 0;
  /** Monotonic. */
  afterStallUntilMs = -Infinity;
  readonly #clock: Clock;
  readonly #onPause: (gapMs: number, hasSlept: boolean) => void;
  readonly #onBeat: (lateMs: number) => void;
  readonly #sleep: MachineSleep;
  readonly #stallMs: number;
  readonly #pauseMs: number;
  #lastBeatMs: number;
  #timer: Timer | undefined = undefined;

  /**
   * @param onPause called synchronously, once for each pause; `hasSlept` if the monotonic clock has stood still
   * @param onBeat receives the lateness of each timer
   */
  constructor(
    clock: Clock,
    onPause: (gapMs: number, hasSlept: boolean) => void,
    onBeat: (lateMs: number) => void = () => undefined,
    thresholdFactor = 1,
  ) {
    this.#stallMs = STALL_MS * thresholdFactor;
    this.#pauseMs = PAUSE_MS * thresholdFactor;
    this.#onBeat = onBeat;
    this.#clock = clock;
    this.#onPause = onPause;
    this.#sleep = new MachineSleep(clock, NAP_MS);
    this.#lastBeatMs = clock.monoMs();
  }

  start(): void {
    assert(this.#timer === undefined, "a guard is started once");
    this.#lastBeatMs = this.#clock.monoMs();
    this.#schedule();
  }

  /** Call this before processing an inbound message. */
  check(): void {
    const nowMs = this.#clock.monoMs();
    const sleptMs = this.#sleep.since(this.#clock.wallMs(), nowMs);
    const gapMs = nowMs - this.#lastBeatMs + sleptMs;
    this.#lastBeatMs = nowMs;
    if (gapMs > this.#stallMs && this.#timer !== undefined) this.#noteStall(gapMs, nowMs);
    if (this.#timer === undefined || (gapMs <= this.#pauseMs && sleptMs < NAP_MS)) return;
    this.#onPause(gapMs, sleptMs > 0);
  }

  /** Runs `advance`, which moves the clock as a sleep would. That is no stall, because no input has waited. */
  withoutStall(advance: () => void): void {
    this.check();
    const { stallCount, afterStallUntilMs } = this;
    advance();
    this.check();
    [this.stallCount, this.afterStallUntilMs] = [stallCount, afterStallUntilMs];
  }

  /** As of the last check: input may be as old as a stall. */
  get isAfterStall(): boolean {
    return this.#lastBeatMs < this.afterStallUntilMs;
  }

  #noteStall(gapMs: number, nowMs: number): void {
    this.stallCount++;
    const untilMs = nowMs + Math.min(gapMs, AFTER_STALL_MS_MAX);
    this.afterStallUntilMs = Math.max(this.afterStallUntilMs, untilMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    const dueMs = this.#clock.monoMs() + BEAT_MS;
    this.#timer = this.#clock.after(BEAT_MS, () => {
      this.check();
      this.#onBeat(this.#clock.monoMs() - dueMs);
      if (this.#timer !== undefined) this.#schedule();
    });
  }
}
