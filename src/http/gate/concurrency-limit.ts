/**
 * The limit on a node's operations in flight (docs/internals/decisions/load.md#admission-control). By Little's law an
 * operation takes (operations in flight) / (operations that end in a millisecond). That is known
 * before the slow ones have ended, and it needs no tuning for a machine:
 *
 *   longer than `TARGET_MS`, and timers are late       the CPU is the queue: the limit falls, to `LIMIT_MIN`
 *   longer than that, and timers are on time           disks or peers are: it falls, but only to `WAITING_LIMIT_MIN`
 *   shorter                                            it rises; when half of it is unused it is `OPEN_LIMIT` again
 *
 * A node with few operations in flight measures nothing.
 *
 * A slow disk or link needs many operations in flight, hence the higher minimum. An operation counts for at most two
 * seconds, so slow uploads cannot keep all slots. The limit is judged by the peak of operations in flight, because the
 * operations of a turn end together.
 */
import type { Clock } from "../../ports/clock.ts";

const MEASURED_FROM = 16;
/** The limit of a node that keeps up. It bounds the burst that comes before the next measurement. */
const OPEN_LIMIT = 1024;
/** The limit before the first measurement. A new process is several times slower until its code is compiled. */
const FIRST_LIMIT = 128;
/** Expensive calls have their own bound (`heavy-calls.ts`), and cheap ones need room beside them. */
const LIMIT_MIN = 32;
/** Slow disks and long links need many operations in flight. */
const WAITING_LIMIT_MIN = 256;
/** A fifth of the default `replica-timeout`: admitted work must not run into that. */
const TARGET_MS = 100;
const PROBE_MS = 10;
const WINDOW_MS = 50;
/** The weight of the last window in the rate at which operations end. */
const SMOOTHING = 0.25;
/**
 * The share of a window spent on waiting for timers that were due. The node counts as busy for
 * `BUSY_MS` after that.
 */
const BUSY_SHARE = 0.3;
const BUSY_MS = 1000;
const INCREASE = 2;
/**
 * An operation counts for one to two times this long. A slow upload or an import therefore does not
 * occupy a slot for long.
 */
const GENERATION_MS = 1000;

/** The operations that began in one interval, and have not ended. */
export class Generation {
  count = 0;
}

export class ConcurrencyLimit {
  limit = FIRST_LIMIT;
  readonly #clock: Clock;
  readonly #onRoom: () => void;
  #young = new Generation();
  #old = new Generation();
  #youngSinceMs = 0;
  #isMeasuring = false;
  /** The next three since the window began. */
  #ended = 0;
  #lateMs = 0;
  #inFlightMax = 0;
  /** Operations that end in a millisecond; `undefined` before the first window is over. */
  #rate: number | undefined;
  #busyUntilMs = -Infinity;

  /** @param onRoom is called when a waiting operation may be able to start */
  constructor(clock: Clock, onRoom: () => void) {
    this.#clock = clock;
    this.#onRoom = onRoom;
  }

  get inFlight(): number {
    return this.#young.count + this.#old.count;
  }

  /** Returns the argument for `end`. */
  begin(operations: number): Generation {
    this.#young.count += operations;
    const { inFlight } = this;
    if (!this.#isMeasuring && inFlight >= MEASURED_FROM) {
      this.#isMeasuring = true;
      this.#rate = undefined;
      this.#beginWindow((this.#youngSinceMs = this.#clock.monoMs()));
    }
    if (inFlight > this.#inFlightMax) this.#inFlightMax = inFlight;
    return this.#young;
  }

  end(operations: number, generation: Generation): void {
    generation.count -= operations;
    this.#ended += operations;
    this.#onRoom();
  }

  #beginWindow(nowMs: number): void {
    [this.#ended, this.#lateMs, this.#inFlightMax] = [0, 0, this.inFlight];
    this.#probe(nowMs, nowMs);
  }

  #probe(windowStartMs: number, sinceMs: number): void {
    this.#clock.after(PROBE_MS, () => {
      const nowMs = this.#clock.monoMs();
      this.#lateMs += nowMs - sinceMs - PROBE_MS;
      if (nowMs - windowStartMs < WINDOW_MS) return this.#probe(windowStartMs, nowMs);
      this.#adapt(nowMs - windowStartMs, nowMs);
      if (nowMs - this.#youngSinceMs >= GENERATION_MS)
        [this.#old, this.#young, this.#youngSinceMs] = [this.#young, new Generation(), nowMs];
      this.#isMeasuring = this.limit !== OPEN_LIMIT || this.#inFlightMax >= MEASURED_FROM;
      if (this.#isMeasuring) this.#beginWindow(nowMs);
      this.#onRoom();
    });
  }

  #adapt(windowMs: number, nowMs: number): void {
    if (this.#lateMs > BUSY_SHARE * windowMs) this.#busyUntilMs = nowMs + BUSY_MS;
    const rate = this.#ended / windowMs;
    this.#rate = this.#rate === undefined ? rate : this.#rate + SMOOTHING * (rate - this.#rate);
    const least = nowMs < this.#busyUntilMs ? LIMIT_MIN : WAITING_LIMIT_MIN;
    const wanted = Math.max(least, this.#rate * TARGET_MS);
    // The operations of a turn end together, so the number in flight at one moment says little.
    const isUnneeded = this.#inFlightMax <= wanted && 2 * this.#inFlightMax < this.limit;
    this.limit = isUnneeded ? OPEN_LIMIT : Math.min(wanted, this.limit * INCREASE);
  }
}
