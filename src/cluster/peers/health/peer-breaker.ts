/**
 * A circuit breaker for one peer. When requests keep failing, further ones fail at once for a while, and then one
 * request probes the peer.
 *
 *   closed --5 failures in a row, or more than half of the last 20--> open --wait--> half-open: one probe
 *     ^                                                                 ^-------------- it fails
 *     +---------------------------- any success ------------------------------------------- it succeeds
 *
 * The first wait is the short `FIRST_OPEN_MS`, because a peer that has only stalled may be needed for every quorum, and
 * all requests fail while the breaker is open. After a failed probe, the wait is `OPEN_MS`.
 *
 * The breaker is local to this node, and does not affect membership (Nygard, "Release It!").
 */

const CONSECUTIVE_MAX = 5;
const WINDOW = 20;
const WINDOW_FAILURES_MAX = WINDOW / 2;
const WINDOW_MASK = 2 ** WINDOW - 1;
export const FIRST_OPEN_MS = 100;
export const OPEN_MS = 1000;

export class Breaker {
  private state: "closed" | "open" | "probing" = "closed";
  private consecutive = 0;
  /** One bit for each outcome, the newest in the lowest bit; 1 for a failure. */
  private outcomes = 0;
  private outcomeCount = 0;
  private openUntilMs = 0;

  get isClosed(): boolean {
    return this.state === "closed";
  }

  /** May a request be sent now? */
  allows(nowMs: number): boolean {
    return this.state === "closed" || (this.state === "open" && nowMs >= this.openUntilMs);
  }

  /** Call it after `allows`. If the breaker is not closed, the starting request is the probe. */
  begin(): void {
    if (this.state !== "closed") this.state = "probing";
  }

  succeeded(): void {
    if (this.state !== "closed") return this.reset();
    this.consecutive = 0;
    this.note(0);
  }

  failed(nowMs: number): void {
    this.consecutive++;
    this.note(1);
    if (this.state === "probing" || (this.state === "closed" && this.isTooMuch())) {
      this.openUntilMs = nowMs + (this.state === "closed" ? FIRST_OPEN_MS : OPEN_MS);
      this.state = "open";
    }
  }

  /** The probe ended without a result, so the next request is a probe too. */
  probeAbandoned(): void {
    if (this.state === "probing") this.state = "open";
  }

  reset(): void {
    this.state = "closed";
    this.consecutive = 0;
    this.outcomes = 0;
    this.outcomeCount = 0;
  }

  private note(failure: 0 | 1): void {
    this.outcomes = ((this.outcomes << 1) | failure) & WINDOW_MASK;
    if (this.outcomeCount < WINDOW) this.outcomeCount++;
  }

  private isTooMuch(): boolean {
    if (this.consecutive >= CONSECUTIVE_MAX) return true;
    return this.outcomeCount === WINDOW && bitCount(this.outcomes) > WINDOW_FAILURES_MAX;
  }
}

function bitCount(bits: number): number {
  let count = 0;
  for (let rest = bits; rest !== 0; rest &= rest - 1) count++;
  return count;
}
