/**
 * A token bucket: background work spends bytes, and waits when it has spent more than its rate gives. The bucket holds
 * a tenth of a second, so that a pause is not followed by a burst that a foreground read would feel.
 */
import type { Clock } from "../../ports/clock.ts";

const BURST_MS = 100;

/**
 * A flag in shared memory, by which the event loop lifts the limit of a job that is already running. With large tables
 * a job takes most of a minute, and level 0 may fill meanwhile.
 */
export type Hurry = Int32Array;

export function newHurry(): Hurry {
  return new Int32Array(new SharedArrayBuffer(4));
}

export function setHurry(hurry: Hurry, isUrgent: boolean): void {
  Atomics.store(hurry, 0, isUrgent ? 1 : 0);
}

export function isHurried(hurry: Hurry): boolean {
  return Atomics.load(hurry, 0) === 1;
}

export class RateLimiter {
  private readonly clock: Clock;
  private readonly bytesPerMs: number;
  private readonly hurry: Hurry | undefined;
  private creditBytes: number;
  private refilledMs: number;

  /** @param bytesPerSecond zero: no limit */
  constructor(clock: Clock, bytesPerSecond: number, hurry?: Hurry) {
    this.hurry = hurry;
    this.clock = clock;
    this.bytesPerMs = bytesPerSecond / 1000;
    this.creditBytes = this.bytesPerMs * BURST_MS;
    this.refilledMs = clock.monoMs();
  }

  /** `bytes` were read or written; to be awaited before there are more. */
  spend(bytes: number): Promise<void> | undefined {
    if (this.bytesPerMs === 0) return undefined;
    if (this.hurry !== undefined && isHurried(this.hurry)) return undefined;
    this.refill();
    this.creditBytes -= bytes;
    if (this.creditBytes >= 0) return undefined;
    return this.clock.sleep(-this.creditBytes / this.bytesPerMs);
  }

  private refill(): void {
    const nowMs = this.clock.monoMs();
    const earned = (nowMs - this.refilledMs) * this.bytesPerMs;
    this.creditBytes = Math.min(this.bytesPerMs * BURST_MS, this.creditBytes + earned);
    this.refilledMs = nowMs;
  }
}
