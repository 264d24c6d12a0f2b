/**
 * Delays refusals during a flood. A refused connection of a closed loop returns at once, so thousands of them would
 * keep a node busy with refusing. The refusals wait in a semaphore without permits, until their deadline or abort.
 */
import { type Claim, FairSemaphore, type Permits } from "../../base/concurrency/fair-semaphore.ts";
import type { Clock } from "../../ports/clock.ts";

/** With more refusals than this in a second, that second and the next one are a flood. */
export const FLOOD_REFUSALS = 200;
/** The delays are spread over this range, so that the callers do not return together. */
export const HELD_MS = { min: 500, max: 1000 };
const SPREAD_STEP_MS = 191;
/** Further refusals are sent at once. */
export const HELD_MAX = { refusals: 16_384, bytes: 16 * 1024 * 1024 };

const NO_PERMITS: Permits<Claim> = {
  weightOf: () => 1,
  hasRoomFor: () => false,
  grant: (claim) => claim.refuse(),
};

export class HeldRefusals {
  readonly #clock: Clock;
  readonly #held: FairSemaphore<Claim>;
  #secondEndsMs = -Infinity;
  #countInSecond = 0;
  #floodEndsMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#held = new FairSemaphore(clock, NO_PERMITS);
  }

  get count(): number {
    return this.#held.waitingCount;
  }

  /** Refuses the claim, at once or by its deadline. */
  refuse({ bytes, deadlineMs, signal, refuse }: Claim): void {
    const nowMs = this.#clock.monoMs();
    if (nowMs >= this.#secondEndsMs) [this.#secondEndsMs, this.#countInSecond] = [nowMs + 1000, 0];
    if (++this.#countInSecond > FLOOD_REFUSALS) this.#floodEndsMs = this.#secondEndsMs + 1000;
    const isFull =
      this.count >= HELD_MAX.refusals || this.#held.waitingBytes + bytes > HELD_MAX.bytes;
    if (nowMs >= this.#floodEndsMs || isFull) return refuse();
    const spreadMs = (this.#countInSecond * SPREAD_STEP_MS) % (HELD_MS.max - HELD_MS.min);
    const dueMs = Math.min(deadlineMs, nowMs + HELD_MS.min + spreadMs);
    this.#held.wait("", "", { bytes, deadlineMs: dueMs, signal, refuse });
  }
}
