/**
 * Lifeguard's "local health multiplier": a node that has reason to doubt itself gives the others more time.
 *
 *   score      rises if a probe fails without even the helpers responding, or a tick is late, and falls with each probe
 *              that succeeds
 *   slowness   rises with the stalls of the event loop, and falls only with time
 *
 * The score alone misses a lack of processor time. Most probes of such a node still succeed, and each undoes a late
 * tick. Yet the others are then often slow too, after a loss of power or on a shared machine (bounded patience).
 */
export const HEALTH_SCORE_MAX = 8;

/** A shorter delay of a timer is usual under load. */
const STALL_MS_MIN = 50;
/** Stalls of this length in sum add one point. A longer stall adds no more, because one pause is no slowness. */
const POINT_MS = 500;
/** A point is forgotten in this many gossip intervals, of which the stalls themselves are no part. */
const POINT_INTERVALS = 5;

export class LocalHealth {
  /** 0 means healthy. */
  score = 0;
  readonly #forgottenMs: number;
  #stallPoints = 0;

  constructor(intervalMs: number) {
    this.#forgottenMs = POINT_INTERVALS * intervalMs;
  }

  /** Timeouts of gossip are multiplied by it. */
  get factor(): number {
    return Math.max(1 + this.score, this.slowness);
  }

  /** A factor from 1, for a node without stalls, to `1 + HEALTH_SCORE_MAX`. */
  get slowness(): number {
    return 1 + Math.floor(this.#stallPoints);
  }

  worsen(): void {
    if (this.score < HEALTH_SCORE_MAX) this.score++;
  }

  improve(): void {
    if (this.score > 0) this.score--;
  }

  /** A timer that was set to `delayMs` has fired `lateMs` late. */
  noteTimer(delayMs: number, lateMs: number): void {
    const added = lateMs < STALL_MS_MIN ? 0 : Math.min(1, lateMs / POINT_MS);
    const points = this.#stallPoints + added - delayMs / this.#forgottenMs;
    this.#stallPoints = Math.max(0, Math.min(HEALTH_SCORE_MAX, points));
  }
}
