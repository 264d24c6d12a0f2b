/**
 * A lower bound of the members' wall clock that is furthest ahead, from the readings of `clocks/clock-check.ts`. A
 * write is stamped no earlier, so that it follows a delete that its coordinator has missed
 * (docs/internals/decisions/interfaces.md#redis-and-siblings).
 */
import type { NodeId } from "../../../gossip/member.ts";

/** Each member of a sample is read within this time. The clock of one that has stayed silent stamps nothing new. */
const KEPT_MS_MAX = 300_000;

export class FastestClock {
  /** The wall clock minus the local monotonic clock, as in a `ClockReading`. At most one entry for each member. */
  readonly #bounds = new Map<NodeId, { readonly baseMs: number; readonly atMs: number }>();
  #baseMs = -Infinity;

  /** Unix milliseconds at that monotonic time; `-Infinity` without a reading. */
  wallMsAt(monoMs: number): number {
    return this.#baseMs + monoMs;
  }

  /** @param baseMs `-Infinity` for a clock that is wrong */
  note(member: NodeId, baseMs: number, nowMs: number): void {
    this.#bounds.set(member, { baseMs, atMs: nowMs });
    this.#baseMs = -Infinity;
    for (const [other, bound] of this.#bounds)
      if (nowMs - bound.atMs > KEPT_MS_MAX) this.#bounds.delete(other);
      else this.#baseMs = Math.max(this.#baseMs, bound.baseMs);
  }
}
