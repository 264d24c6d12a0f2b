/** What a mechanism does again and again, until the node stops. */
import type { Clock, Timer } from "../../../ports/clock.ts";

const READY_CHECK_MS = 1000;

export class Routine {
  isStopped = false;
  private readonly clock: Clock;
  private readonly pauseMs: number;
  private readonly work: () => unknown;
  private timer: Timer | undefined;
  private nextPauseMs: number;

  /**
   * @param pauseMs from the end of one time to the beginning of the next
   * @param work may answer a promise, which never rejects
   */
  constructor(clock: Clock, pauseMs: number, work: () => unknown) {
    this.clock = clock;
    this.pauseMs = pauseMs;
    this.nextPauseMs = pauseMs;
    this.work = work;
  }

  /** The first time comes after a pause. */
  start(): void {
    this.timer = this.clock.after(this.nextPauseMs, () => this.run());
    this.nextPauseMs = Math.min(this.pauseMs, 2 * this.nextPauseMs);
  }

  /** The first pause is this short, and each further one doubles until it has the usual length. */
  startSoon(firstPauseMs: number): void {
    this.nextPauseMs = Math.min(this.pauseMs, firstPauseMs);
    this.start();
  }

  /** The first pause ends as soon as `isReady`, because the process may not live as long as a whole one. */
  startWhen(isReady: () => boolean, leftMs = this.pauseMs): void {
    this.timer = this.clock.after(Math.min(READY_CHECK_MS, leftMs), () => {
      if (leftMs <= READY_CHECK_MS || isReady()) return this.run();
      return this.startWhen(isReady, leftMs - READY_CHECK_MS);
    });
  }

  /** The first time is now. */
  async run(): Promise<void> {
    await this.work();
    if (!this.isStopped) this.start();
  }

  /** What is under way looks at `isStopped` by itself. */
  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }
}

const SWEEPS_PER_DELAY = 24;
const SWEEP_EVERY_MS_MIN = 1000;
const SWEEP_EVERY_MS_MAX = 3_600_000;

/**
 * How often a sweep looks for records older than gc-delay: keeping them that much longer costs little, reading
 * everything all the time would cost much.
 */
export function sweepEveryMs(gcDelayMs: number): number {
  const everyMs = gcDelayMs / SWEEPS_PER_DELAY;
  return Math.min(SWEEP_EVERY_MS_MAX, Math.max(SWEEP_EVERY_MS_MIN, everyMs));
}
