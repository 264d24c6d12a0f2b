/**
 * The wall clock, guarded against steps. TTLs and timestamps come from here.
 *
 * The monotonic clock plus the time that the machine was suspended gives the real elapsed time, which reveals a step of
 * the wall clock:
 * - small differences are followed (NTP slewing, drift), never backwards;
 * - a step back is not followed: time goes on from where it was, at the monotonic clock's pace;
 * - a step forward by more than `STEP_MS_MAX` is not trusted at once, or a wrong clock would expire everything that has
 *   a TTL. Writes are refused with `clock-skew` meanwhile. After `STEP_ACCEPTED_AFTER_MS` the step is accepted: either
 *   the clock was wrong before, or the machine was suspended and its operating system does not report for how long.
 *
 * A majority of the members overrides these rules (`clocks/clock-check.ts`). If it confirms the wall clock, the time
 * follows that at once, in either direction. If it contradicts the wall clock, the time is the majority's, and goes on
 * at the monotonic clock's pace.
 */
import { HutchError } from "../../../base/errors.ts";
import { formatOffsetMs } from "../../../base/text/spellings.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import { MachineSleep } from "../../peers/pacing/machine-sleep.ts";

export const STEP_MS_MAX = 10_000;
export const STEP_ACCEPTED_AFTER_MS = 60_000;
/** Far below a step, and far above the error with which sleep is measured. */
const NAP_MS = 1000;

export class TrustedClock {
  /** A majority has contradicted the wall clock, which has not been right since. */
  isOutvoted = false;
  /** A member has contradicted the wall clock, and a further member is being asked. */
  awaitsVerdict = false;
  /** The time is one that a majority has agreed on. */
  isVerified = false;
  /** Until the node runs, no decision rests on the time, so a correction is no step. */
  isInUse = false;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly onStep: () => void;
  private readonly sleep: MachineSleep;
  private lastMs: number;
  private lastMonoMs: number;
  /** Monotonic time at which the step was first seen; -1 for none. */
  private steppedAtMonoMs = -1;

  /** @param onStep called once for each untrusted step, when it is first seen */
  constructor(clock: Clock, logger: Logger, onStep: () => void) {
    this.clock = clock;
    this.logger = logger;
    this.onStep = onStep;
    this.sleep = new MachineSleep(clock, NAP_MS);
    this.lastMs = clock.wallMs();
    this.lastMonoMs = clock.monoMs();
  }

  /** True while this node has reason to doubt its clock. It must not then decide anything by the time. */
  get isWrong(): boolean {
    this.nowMs();
    return this.isOutvoted || this.steppedAtMonoMs !== -1;
  }

  /** How far the wall clock is ahead of `nowMs`; negative if it is behind. */
  get offsetMs(): number {
    return Math.round(this.clock.wallMs() - this.nowMs());
  }

  /** The wall clock with all its steps, unless it is outvoted. */
  wallMs(): number {
    return this.isOutvoted ? this.nowMs() : this.clock.wallMs();
  }

  /** The node's clock with this `wallMs`. */
  asClock(): Clock {
    const { clock } = this;
    return {
      wallMs: () => this.wallMs(),
      monoMs: () => clock.monoMs(),
      after: (delayMs, callback) => clock.after(delayMs, callback),
      sleep: (delayMs) => clock.sleep(delayMs),
    };
  }

  /** A majority agrees with the wall clock. */
  confirm(): void {
    this.correct(this.clock.wallMs(), this.isOutvoted ? NAP_MS : STEP_MS_MAX);
    this.isOutvoted = false;
  }

  /** A majority agrees on `majorityMs`, and not with the wall clock. */
  overrule(majorityMs: number): void {
    this.correct(majorityMs, NAP_MS);
    this.isOutvoted = true;
  }

  /** The time does not go back by less than `backMsMin`, because it can wait for that. */
  private correct(toMs: number, backMsMin: number): void {
    const aheadMs = toMs - this.nowMs();
    // The machine may have been rolled back together with its clock.
    if (aheadMs > STEP_MS_MAX && this.steppedAtMonoMs === -1 && this.isInUse) this.onStep();
    this.lastMs = aheadMs < -backMsMin ? toMs : toMs - Math.min(0, aheadMs);
    this.lastMonoMs = this.clock.monoMs();
    this.steppedAtMonoMs = -1;
    this.isVerified = true;
  }

  /** Unix milliseconds. Only a majority can set it back. */
  nowMs(): number {
    const monoMs = this.clock.monoMs();
    const wallMs = this.clock.wallMs();
    // A suspend only explains a gap. It may include shorter ones, which the time has followed already.
    this.lastMonoMs -= this.sleep.since(wallMs, monoMs);
    const expectedMs = this.lastMs + (monoMs - this.lastMonoMs);
    if (this.isOutvoted) return Math.floor(expectedMs);
    const aheadMs = wallMs - expectedMs;
    if (aheadMs > STEP_MS_MAX && !this.isStepAccepted(monoMs, aheadMs))
      return Math.floor(expectedMs);
    if (aheadMs <= STEP_MS_MAX) this.steppedAtMonoMs = -1;
    // If the wall clock is slightly behind, wait for it. If it is far behind, it was set back, so advance without it.
    if (aheadMs >= 0 || aheadMs < -STEP_MS_MAX)
      this.lastMs = Math.max(this.lastMs, wallMs, expectedMs);
    else this.lastMs = Math.max(this.lastMs, wallMs);
    this.lastMonoMs = monoMs;
    return Math.floor(this.lastMs);
  }

  private isStepAccepted(monoMs: number, aheadMs: number): boolean {
    if (this.steppedAtMonoMs === -1) {
      this.steppedAtMonoMs = monoMs;
      this.logger.error("clock_stepped_forward", { aheadMs: Math.round(aheadMs) });
      this.onStep();
    }
    if (monoMs - this.steppedAtMonoMs < STEP_ACCEPTED_AFTER_MS) return false;
    this.logger.warn("clock_step_accepted", { aheadMs: Math.round(aheadMs) });
    this.steppedAtMonoMs = -1;
    this.isVerified = false;
    return true;
  }

  /** `nowMs` for the timestamp of a write. Throws `clock-skew` while the clock is wrong. */
  nowMsForWrite(): number {
    const nowMs = this.nowMs();
    this.expectNotOutvoted();
    if (this.steppedAtMonoMs !== -1)
      throw new HutchError(
        "clock-skew",
        "Cannot stamp the write: the wall clock jumped forward and is not believed yet",
      );
    return nowMs;
  }

  /** `nowMs` for the expiry of a value that a client reads. A dispute may have begun since the read was admitted. */
  nowMsForRead(): number {
    this.expectNoVerdictDue();
    return this.nowMs();
  }

  /** Throws `clock-skew` if a majority has set the time back to before `timeMs`, or may be about to. */
  expectPast(timeMs: number): void {
    if (this.nowMsForRead() >= timeMs) return;
    throw new HutchError(
      "clock-skew",
      "Cannot finish the request: the clock of this node was ahead of the majority's when it began, " +
        "so live values may have been taken for expired; begin again at another node",
    );
  }

  private expectNoVerdictDue(): void {
    if (this.awaitsVerdict)
      throw new HutchError(
        "clock-skew",
        "Cannot take the request: another node contradicts the clock of this one, and a third is being asked; " +
          "retry in a second",
      );
  }

  /** Throws `clock-skew` while a majority contradicts the wall clock, or may be about to. */
  expectNotOutvoted(): void {
    this.expectNoVerdictDue();
    if (!this.isOutvoted) return;
    throw new HutchError(
      "clock-skew",
      `Cannot take the request: the clock of this node is ${formatOffsetMs(this.offsetMs)} the majority's; ` +
        "use another node, and correct the clock",
    );
  }
}
