/** What was not used of a rate in this time may be sent at once: timers are coarser than small hints. */
const BURST_MS = 100;

/** A token bucket that tells how long to wait. After what is larger than the bucket the next waits longer. */
export class Pace {
  private nextMs = -Infinity;
  private readonly burstMs: number;

  constructor(burstMs = BURST_MS) {
    this.burstMs = burstMs;
  }

  /** @returns ms to wait before `bytes` may be sent */
  spend(bytes: number, bytesPerSecond: number, nowMs: number): number {
    const startMs = Math.max(this.nextMs, nowMs - this.burstMs);
    this.nextMs = startMs + (bytes * 1000) / bytesPerSecond;
    return Math.max(0, startMs - nowMs);
  }
}
