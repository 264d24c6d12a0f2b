/**
 * Where the time of one request goes, for `slow_request`. The time until its first attempt is `admission`. From then on
 * it is `forward`, and counts against the node of the latest attempt.
 */
import type { Platform } from "../client/platform/platform.ts";
import { Waits } from "../http/request/request-context.ts";
import type { TimerClock } from "../ports/clock.ts";

export class Timing {
  startMs: number = 0;
  attemptCount: number = 0;
  #firstSentMs = 0;
  #sentMs = 0;
  #url = "";
  /** Is made only for a second attempt, or for the log. */
  #waits: Waits | undefined = undefined;

  sent(url: string, nowMs: number): void {
    if (this.attemptCount === 0) this.#firstSentMs = nowMs;
    else (this.#waits ??= new Waits()).add("forward", nowMs - this.#sentMs, this.#url);
    this.attemptCount++;
    this.#sentMs = nowMs;
    this.#url = url;
  }

  /** Call it once. The `node` of the result is the address of a node. */
  waitsUntil(endMs: number): Waits {
    const waits = this.#waits ?? new Waits();
    const isSent = this.attemptCount > 0;
    waits.add("admission", (isSent ? this.#firstSentMs : endMs) - this.startMs, "");
    if (isSent) waits.add("forward", endMs - this.#sentMs, this.#url);
    return waits;
  }
}

/** The platform's time, for the code that the sidecar shares with a node. */
export function clockOf({ nowMs, alarm }: Platform): TimerClock {
  return { monoMs: nowMs, after: (ms, ring) => ({ cancel: alarm(ms, ring) }) };
}
