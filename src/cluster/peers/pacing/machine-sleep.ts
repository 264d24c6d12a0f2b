/**
 * Has this machine slept? The monotonic clock stands still meanwhile, the wall clock does not. Where the two have come
 * apart, the time since boot tells a sleep from a change of the clock.
 */
import type { Clock } from "../../../ports/clock.ts";

export class MachineSleep {
  private readonly clock: Clock;
  private readonly napMs: number;
  /** The wall clock less the monotonic one, when the time since boot was looked at last. */
  private apartMs: number;
  private sleptMs: number;

  /** @param napMs a shorter sleep is told with the next one */
  constructor(clock: Clock, napMs: number) {
    this.clock = clock;
    this.napMs = napMs;
    this.apartMs = clock.wallMs() - clock.monoMs();
    this.sleptMs = clock.sleptMs?.() ?? 0;
  }

  /** Milliseconds that the machine has slept since it was asked last, give or take some hundredths of a second. */
  since(wallMs: number, monoMs: number): number {
    const apartMs = wallMs - monoMs;
    if (Math.abs(apartMs - this.apartMs) < this.napMs) return 0;
    this.apartMs = apartMs;
    const beforeMs = this.sleptMs;
    this.sleptMs = this.clock.sleptMs?.() ?? 0;
    return Math.max(0, this.sleptMs - beforeMs);
  }
}
