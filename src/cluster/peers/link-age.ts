/**
 * Measures how long a message was in flight, with two unsynchronized clocks.
 *
 *   sender     dials at S ----- sends at S + sentAt ------.
 *   receiver        accepts at A                           `--- arrives      lag = (arrives - A) - sentAt
 *
 * The lag is the time in flight minus the time that the dial took, so it never exceeds the time in flight. The least
 * lag ever seen belongs to a message without delay. The excess over it is the *age* of a message, for example one that
 * was held up by a network partition that has healed. Without this check, such a request would be applied after its
 * deadline, over newer writes.
 *
 * Two quartz clocks drift apart, so the least lag decays slowly. If the sender's clock has stopped for a while, as
 * during the migration of a virtual machine, every later message looks old, which no network delay explains. `isOff`
 * detects that, and if requests expire because of it, a new link measures again.
 */

/** Above the drift of any two clocks: 1,000 ppm. */
const FORGET_SHARE = 0.001;
/** The clocks count as off if all messages for `OFF_FOR_MS` were older than `OFF_BY_MS`. */
const OFF_FOR_MS = 2000;
const OFF_BY_MS = 100;
/** Both ends count whole milliseconds. */
const ROUNDING_MS = 1;

export class LinkAge {
  private readonly acceptedMs: number;
  private leastLagMs = 0;
  private lastMs: number;
  /** The time since which all messages have been old; -1 if the last one was not. */
  private oldSinceMs = -1;
  private hasMeasured = false;

  /** @param acceptedMs monotonic, like all times here */
  constructor(acceptedMs: number) {
    this.acceptedMs = acceptedMs;
    this.lastMs = acceptedMs;
  }

  /** The age of a message, at least 0. @param sentAtMs modulo 2^32, which does not affect the difference */
  ageOf(sentAtMs: number, arrivedMs: number): number {
    const lagMs = (Math.floor(arrivedMs - this.acceptedMs) - sentAtMs) | 0;
    const forgottenMs = (arrivedMs - this.lastMs) * FORGET_SHARE;
    this.lastMs = arrivedMs;
    this.hasMeasured = true;
    this.leastLagMs = Math.min(this.leastLagMs + forgottenMs, lagMs);
    const ageMs = Math.max(0, lagMs - this.leastLagMs - ROUNDING_MS);
    if (ageMs < OFF_BY_MS) this.oldSinceMs = -1;
    else if (this.oldSinceMs < 0) this.oldSinceMs = arrivedMs;
    return ageMs;
  }

  /** How much too young the decay and the rounding make a message that arrives now; `Infinity` before the first. */
  errorMs(nowMs: number): number {
    return this.hasMeasured ? (nowMs - this.lastMs) * FORGET_SHARE + 2 * ROUNDING_MS : Infinity;
  }

  /** True if all messages have been old for so long that the clocks must be the cause. */
  isOff(arrivedMs: number): boolean {
    return this.oldSinceMs >= 0 && arrivedMs - this.oldSinceMs >= OFF_FOR_MS;
  }
}
