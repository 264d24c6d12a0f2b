/**
 * Delays refusals during a flood. A refused connection of a closed loop returns at once, so thousands of them would
 * keep a node busy with refusing. The delay grows with the number of held refusals, which limits their rate.
 *
 * A refusal has nothing left to begin, so it needs no queue and no abort signal. Those of one tick share a timer.
 */
import type { TimerClock } from "../../ports/clock.ts";

/** A flood lasts while each second has more refusals than this. */
export const FLOOD_REFUSALS = 200;
/**
 * It begins after a second with this many refusals for each admission. Callers that keep their own pace stay below
 * that, and a delay would only make them open more connections.
 */
export const FLOOD_RATIO = 10;
/** Each refusal that is already held adds a millisecond to the minimum. */
export const HELD_MS = { min: 500, max: 1500 };
/** Further refusals are sent at once. */
export const HELD_MAX = { refusals: 16_384, bytes: 16 * 1024 * 1024 };
const TICK_MS = 25;

interface Tick {
  count: number;
  bytes: number;
  readonly over: Promise<void>;
}

export class HeldRefusals {
  count = 0;
  /** The requests that have left the queue for a slot in this second. */
  admittedCount = 0;
  readonly #clock: TimerClock;
  /** By the time at which they are due. */
  readonly #ticks = new Map<number, Tick>();
  #bytes = 0;
  #secondEndsMs = -Infinity;
  #countInSecond = 0;
  #isFlood = false;

  constructor(clock: TimerClock) {
    this.#clock = clock;
  }

  /**
   * Resolves by `deadlineMs`. Returns `undefined` if the refusal is to be sent at once.
   *
   * @param bytes of the request's body
   */
  hold(bytes: number, deadlineMs: number): Promise<void> | undefined {
    const nowMs = this.#clock.monoMs();
    if (nowMs >= this.#secondEndsMs) this.#beginSecond(nowMs);
    this.#countInSecond++;
    const isFull = this.count >= HELD_MAX.refusals || this.#bytes + bytes > HELD_MAX.bytes;
    const wantedMs = Math.min(deadlineMs, nowMs + Math.min(HELD_MS.min + this.count, HELD_MS.max));
    const dueMs = Math.floor(wantedMs / TICK_MS) * TICK_MS;
    if (!this.#isFlood || isFull || dueMs <= nowMs) return undefined;
    const tick = this.#ticks.get(dueMs) ?? this.#addTick(dueMs, nowMs);
    tick.count++;
    tick.bytes += bytes;
    this.count++;
    this.#bytes += bytes;
    return tick.over;
  }

  /** Held callers send nothing, so a flood also lasts while many are held. */
  #beginSecond(nowMs: number): void {
    const refusedCount = nowMs < this.#secondEndsMs + 1000 ? this.#countInSecond : 0;
    this.#isFlood =
      Math.max(refusedCount, this.count) > FLOOD_REFUSALS &&
      (this.#isFlood || refusedCount > FLOOD_RATIO * this.admittedCount);
    [this.#secondEndsMs, this.#countInSecond, this.admittedCount] = [nowMs + 1000, 0, 0];
  }

  #addTick(dueMs: number, nowMs: number): Tick {
    const { promise: over, resolve } = Promise.withResolvers<void>();
    const tick = { count: 0, bytes: 0, over };
    this.#ticks.set(dueMs, tick);
    this.#clock.after(dueMs - nowMs, () => {
      this.#ticks.delete(dueMs);
      this.count -= tick.count;
      this.#bytes -= tick.bytes;
      resolve();
    });
    return tick;
  }
}
