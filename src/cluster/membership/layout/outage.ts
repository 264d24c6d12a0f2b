/**
 * A time in which the same members are down, as one process sees it on its monotonic clock (automatic removal).
 *
 * - Each node counts on its monotonic clock, and starts again after a restart, a pause or the loss of a majority. A
 *   power cut or a clock step adds no time.
 * - The removal waits after any member has gone down or returned. After a long network partition, the last host to be
 *   heard would be overdue at once.
 * - Any response of the host, even the refusal of a link, starts the countdown again. With a cluster key, a wrong clock
 *   makes a running node look down.
 */
import type { NodeId } from "../../../gossip/member.ts";

/** After any member has gone down or returned, the others get this time to follow, or the whole delay if it is less. */
export const SETTLE_MS_MAX = 300_000;

export class Outage {
  /** In the order of the ids. */
  readonly down: readonly NodeId[];
  readonly #beganMs: number;
  readonly #downSinceMs: ReadonlyMap<NodeId, number>;

  /** @param before the previous outage, if the time of its members counts on */
  constructor(down: readonly NodeId[], nowMs: number, before?: Outage) {
    const known = before && before.#downSinceMs;
    this.down = down.toSorted();
    this.#beganMs = nowMs;
    this.#downSinceMs = new Map(down.map((id) => [id, known?.get(id) ?? nowMs]));
  }

  /** Returns this outage if the same members are down. Time without a majority says nothing about the others. */
  next(down: readonly NodeId[], memberCount: number, nowMs: number): Outage {
    if (down.length === this.down.length && down.every((id) => this.#downSinceMs.has(id)))
      return this;
    const hadMajority = this.down.length * 2 < memberCount;
    return new Outage(down, nowMs, hadMajority ? this : undefined);
  }

  /** When all these members will have been down for `afterMs`, and the cluster will have settled. */
  dueMs(afterMs: number): number {
    const settledMs = this.#beganMs + Math.min(afterMs, SETTLE_MS_MAX);
    return Math.max(settledMs, Math.max(...this.#downSinceMs.values()) + afterMs);
  }
}
