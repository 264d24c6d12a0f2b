/**
 * The pace at which this node sends and stores shipped records. Workers do that work, but they compete with the event
 * loop for cores, and with the log for the disk.
 *
 *   share   after a job of t ms at the share s of `BackgroundPace`, no job begins for t (1 - s) / s ms
 *   limit   the operator's, in bytes a second of all shipments together
 *
 * A sender that waits for the limit keeps its shipment open with an empty page every 2 s.
 */
import type { Clock } from "../../../ports/clock.ts";
import { type BackgroundPace, REST_MS_MAX } from "./background-pace.ts";
import { Pace } from "./pace.ts";

export const TRANSFER_BYTES_PER_SECOND_MIN = 1024 * 1024;

export class TransferPace {
  /** 0 for no limit. It may change at any time. */
  bytesPerSecond: number;
  readonly #clock: Clock;
  readonly #background: BackgroundPace;
  readonly #bytes = new Pace();
  #openAtMs = -Infinity;

  constructor(clock: Clock, background: BackgroundPace, bytesPerSecond = 0) {
    this.#clock = clock;
    this.#background = background;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Settles when the next job may begin. */
  rest(): Promise<void> {
    return this.#clock.sleep(Math.max(0, this.#openAtMs - this.#clock.monoMs()));
  }

  /** Counts the time from now until the job has ended. */
  async timed<Result>(job: Promise<Result>): Promise<Result> {
    const startMs = this.#clock.monoMs();
    const result = await job;
    const nowMs = this.#clock.monoMs();
    const { share } = this.#background;
    const restMs = ((nowMs - startMs) * (1 - share)) / share;
    this.#openAtMs = Math.max(this.#openAtMs, nowMs + Math.min(restMs, REST_MS_MAX));
    return result;
  }

  /** Settles when the limit allows the next page. */
  async carry(bytes: number): Promise<void> {
    const waitMs = this.spend(bytes);
    if (waitMs > 0) await this.#clock.sleep(waitMs);
  }

  /** Counts a page, and returns the time in ms until the limit allows the next one. */
  spend(bytes: number): number {
    if (this.bytesPerSecond === 0) return 0;
    return this.#bytes.spend(bytes, this.bytesPerSecond, this.#clock.monoMs());
  }
}
