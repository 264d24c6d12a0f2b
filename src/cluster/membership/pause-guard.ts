/**
 * Notices that this process stood still: SIGSTOP, a machine that was paused or asleep, a long synchronous piece of
 * work.
 *
 *   beat every 50 ms ----x                              x---- the timer comes at last
 *                        ^ lastBeat       ^ a message is looked at: check() finds the gap before anything is believed
 *
 * What has queued up meanwhile is old: links may carry requests whose askers have given up, and the others may have
 * taken this node for dead. So `check` comes before every inbound message, and the owner of the guard drops links and
 * goes `syncing` when it fires.
 *
 * Every check is a beat, too. A node that works through a long queue has late timers, but it has not stood still, and
 * `peers/link-age.ts` drops the messages in that queue whose askers have given up.
 */
import { assert } from "../../base/assert.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { MachineSleep } from "../pacing/machine-sleep.ts";

export const BEAT_MS = 50;
/** A longer gap is a pause. */
export const PAUSE_MS = 1000;
/** So is a sleep of the machine from this length on: no deadline has counted it, so what has queued up looks young. */
const NAP_MS = 50;

export class PauseGuard {
  readonly #clock: Clock;
  readonly #onPause: (gapMs: number) => void;
  readonly #onBeat: (lateMs: number) => void;
  readonly #sleep: MachineSleep;
  #lastBeatMs: number;
  #timer: Timer | undefined = undefined;

  /**
   * @param onPause called synchronously, once for each pause
   * @param onBeat hears how late each timer was
   */
  constructor(
    clock: Clock,
    onPause: (gapMs: number) => void,
    onBeat: (lateMs: number) => void = () => undefined,
  ) {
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

  /** To be called before an inbound message is looked at. */
  check(): void {
    const nowMs = this.#clock.monoMs();
    const sleptMs = this.#sleep.since(this.#clock.wallMs(), nowMs);
    const gapMs = nowMs - this.#lastBeatMs + sleptMs;
    this.#lastBeatMs = nowMs;
    if (this.#timer === undefined || (gapMs <= PAUSE_MS && sleptMs < NAP_MS)) return;
    this.#onPause(gapMs);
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
