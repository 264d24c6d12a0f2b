/**
 * How long a message was under way, by two clocks that do not agree.
 *
 *   sender     dials at S ----- sends at S + sentAt ------.
 *   receiver        accepts at A                           `--- arrives      lag = (arrives - A) - sentAt
 *
 * The lag is the time under way less what the dial took, and so never more than it; the least lag that was ever seen is
 * that of a message that went straight through. What a lag has above it is the message's age: it was kept by a network
 * that was cut and has healed. Without it a request that nobody waits for any more would be carried out then, over what
 * has been written since.
 *
 * Two quartz clocks drift apart, so the least lag is forgotten slowly. Where the clock of the sender stood still, as
 * that of a virtual machine does that is moved, every message looks old from then on, and no network keeps all of them
 * for as long: `isOff` says so, and where requests starve of it a new link measures anew.
 */

/** Above the drift of any two clocks: 1,000 ppm. */
const FORGET_SHARE = 0.001;
/** Nothing that came within this time was younger than that. */
const OFF_FOR_MS = 2000;
const OFF_BY_MS = 100;
/** Both ends count whole milliseconds. */
const ROUNDING_MS = 1;

export class LinkAge {
  private readonly acceptedMs: number;
  private leastLagMs = 0;
  private lastMs: number;
  /** Since when all messages have been old; -1 where the last one was not. */
  private oldSinceMs = -1;

  /** @param acceptedMs monotonic, like all times here */
  constructor(acceptedMs: number) {
    this.acceptedMs = acceptedMs;
    this.lastMs = acceptedMs;
  }

  /** At least 0. @param sentAtMs modulo 2^32, which the difference does not mind */
  ageOf(sentAtMs: number, arrivedMs: number): number {
    const lagMs = (Math.floor(arrivedMs - this.acceptedMs) - sentAtMs) | 0;
    const forgottenMs = (arrivedMs - this.lastMs) * FORGET_SHARE;
    this.lastMs = arrivedMs;
    this.leastLagMs = Math.min(this.leastLagMs + forgottenMs, lagMs);
    const ageMs = Math.max(0, lagMs - this.leastLagMs - ROUNDING_MS);
    if (ageMs < OFF_BY_MS) this.oldSinceMs = -1;
    else if (this.oldSinceMs < 0) this.oldSinceMs = arrivedMs;
    return ageMs;
  }

  /** Has everything been old for so long that it must be the clocks? */
  isOff(arrivedMs: number): boolean {
    return this.oldSinceMs >= 0 && arrivedMs - this.oldSinceMs >= OFF_FOR_MS;
  }
}
