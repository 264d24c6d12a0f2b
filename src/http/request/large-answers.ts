/**
 * Responses that clients read slowly. The runtime sees a connection as idle while its buffers are
 * full, which lasts minutes for a slow client, and holds the response in memory meanwhile. A large
 * response must therefore be read at the minimum rate for request bodies, or faster.
 *
 * One timer checks all of them once a second, and is off while there are none.
 */
import type { Timer, TimerClock } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import type { RequestContext } from "./request-context.ts";
import type { HttpLimits } from "./limits.ts";

/** A connection of HTTP/2 can leave 256 responses unread, so even those that fit into its buffers add up. */
export const LARGE_BYTES_MIN = 16 * 1024;
const SWEEP_MS = 1000;
/**
 * Much longer than the interval between checks: the connection keeps it, and proxies expect it to
 * live for a minute.
 */
export const PATIENCE_SECONDS = 120;

interface LargeAnswer {
  readonly exchange: RequestContext;
  readonly sinceMs: number;
  readonly dueMs: number;
}

export class LargeAnswers {
  readonly #clock: TimerClock;
  readonly #limits: HttpLimits;
  readonly #memory: MemoryPressure | undefined;
  /** Bounded by the server's connections, and a completed response is removed within a second. */
  readonly #underWay = new Set<LargeAnswer>();
  #timer: Timer | undefined = undefined;

  constructor(clock: TimerClock, limits: HttpLimits, memory?: MemoryPressure) {
    this.#clock = clock;
    this.#limits = limits;
    this.#memory = memory;
  }

  /** Called when a response with so many bytes begins. */
  watch(exchange: RequestContext, bytes: number): void {
    if (bytes < LARGE_BYTES_MIN || !exchange.isUnderWay) return;
    const { bodyGraceMs, bodyBytesPerSecondMin } = this.#limits;
    const sinceMs = this.#clock.monoMs();
    const dueMs = sinceMs + bodyGraceMs + (bytes / bodyBytesPerSecondMin) * 1000;
    this.#underWay.add({ exchange, sinceMs, dueMs });
    this.#timer ??= this.#clock.after(SWEEP_MS, () => this.#sweep());
  }

  #sweep(): void {
    this.#timer = undefined;
    const nowMs = this.#clock.monoMs();
    for (const answer of this.#underWay) {
      const { exchange, sinceMs } = answer;
      const dueMs =
        this.#memory?.isOver === true ? sinceMs + this.#limits.bodyGraceMs : answer.dueMs;
      const isOver = nowMs >= dueMs;
      if (isOver || !exchange.isUnderWay) this.#underWay.delete(answer);
      // One second is the shortest timeout, after which the runtime closes the connection.
      exchange.allowSilence(isOver ? 1 : PATIENCE_SECONDS);
    }
    if (this.#underWay.size > 0) this.#timer = this.#clock.after(SWEEP_MS, () => this.#sweep());
  }
}
