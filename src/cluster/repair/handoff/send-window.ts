/**
 * Flow control for one target: how many records may be in flight, steered by its acknowledgements as in TCP Vegas.
 *
 *   prompt acknowledgement   the window grows by one, and so doubles with each round trip
 *   late acknowledgement     the window is halved, once per round trip
 *
 * An acknowledgement is late when it took `QUEUE_MS_MAX` longer than the quickest one. All senders see the same queue
 * at the target, so together they keep it busy without delaying its gossip or the writes of clients for long.
 * Writes of clients do not back off, so where they alone fill that queue the window stays at its `countMin`.
 *
 * A window has 4 to 512 records, and at most 1 MiB. The windows for a syncing target together hold at least about 64
 * records, or its clients could starve the hints.
 */
import type { Clock } from "../../../ports/clock.ts";

export const WINDOW_COUNT_MIN = 4;
/** Of all senders together, for a target that does not serve until it has its hints. */
export const AWAITED_COUNT_MIN = 64;
export const WINDOW_COUNT_MAX = 512;
/** A larger record is sent alone. */
export const WINDOW_BYTES_MAX = 1024 * 1024;
const QUEUE_MS_MAX = 50;

export class SendWindow {
  /** The window is never smaller than this. */
  countMin = WINDOW_COUNT_MIN;
  readonly #clock: Clock;
  #countMax = WINDOW_COUNT_MIN;
  #count = 0;
  #bytes = 0;
  #quickestMs = Infinity;
  #halvedMs = -Infinity;
  #wake: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Settles when a record of this size may be sent. Only one caller waits at a time. */
  async untilRoomFor(bytes: number): Promise<void> {
    while (!this.#hasRoomFor(bytes)) await new Promise<void>((wake) => (this.#wake = wake));
  }

  #hasRoomFor(bytes: number): boolean {
    if (this.#count === 0) return true;
    return (
      this.#count < Math.max(this.#countMax, this.countMin) &&
      this.#bytes + bytes <= WINDOW_BYTES_MAX
    );
  }

  /** Counts the record as in flight until `send` settles. */
  async carry<Result>(bytes: number, send: () => Promise<Result>): Promise<Result> {
    const sentMs = this.#clock.monoMs();
    this.#count++;
    this.#bytes += bytes;
    try {
      return await send();
    } finally {
      this.#count--;
      this.#bytes -= bytes;
      this.#wake?.();
      this.#adjust(sentMs);
    }
  }

  /** Resets the window, because the target is in trouble and earlier measurements no longer apply. */
  reset(): void {
    this.#countMax = WINDOW_COUNT_MIN;
    this.#quickestMs = Infinity;
  }

  #adjust(sentMs: number): void {
    const nowMs = this.#clock.monoMs();
    this.#quickestMs = Math.min(this.#quickestMs, nowMs - sentMs);
    if (nowMs - sentMs <= this.#quickestMs + QUEUE_MS_MAX)
      this.#countMax = Math.min(WINDOW_COUNT_MAX, this.#countMax + 1);
    else if (sentMs >= this.#halvedMs) {
      this.#countMax = Math.max(WINDOW_COUNT_MIN, this.#countMax >> 1);
      this.#halvedMs = nowMs;
    }
  }
}
