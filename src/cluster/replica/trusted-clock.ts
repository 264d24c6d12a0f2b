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
 */
import { HutchError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import { MachineSleep } from "../pacing/machine-sleep.ts";

export const STEP_MS_MAX = 10_000;
export const STEP_ACCEPTED_AFTER_MS = 60_000;
/** Far below a step, and far above the error with which sleep is measured. */
const NAP_MS = 1000;

export class TrustedClock {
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
    return this.steppedAtMonoMs !== -1;
  }

  /** Unix milliseconds; never goes back. */
  nowMs(): number {
    const monoMs = this.clock.monoMs();
    const wallMs = this.clock.wallMs();
    this.lastMs += this.sleep.since(wallMs, monoMs);
    const expectedMs = this.lastMs + (monoMs - this.lastMonoMs);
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
    return true;
  }

  /** `nowMs` for the timestamp of a write. Throws `clock-skew` while a step is not accepted. */
  nowMsForWrite(): number {
    const nowMs = this.nowMs();
    if (this.steppedAtMonoMs !== -1)
      throw new HutchError(
        "clock-skew",
        "Cannot stamp the write: the wall clock jumped forward and is not believed yet",
      );
    return nowMs;
  }
}
