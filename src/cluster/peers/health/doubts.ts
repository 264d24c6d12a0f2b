/**
 * The writes with an `Idempotency-Key` that must not be applied twice, and that only this node may know. While there is
 * one, the lookup of a retry has to ask this node, however slow it is.
 *
 * Invariant: a doubt ends only with its idempotency window, or when a quorum has the write's idempotency entry.
 */
import type { Clock } from "../../../ports/clock.ts";

/** A further write is not remembered, and its doubt lasts for the whole window. */
export const DOUBTS_MAX = 4096;

export interface Doubt {
  readonly internalKey: Uint8Array;
  readonly entryKey: Uint8Array;
  /** Monotonic. */
  readonly untilMs: number;
}

export class Doubts {
  /** The writes whose replication has not ended. */
  inFlightCount = 0;
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #writes = new Set<Doubt>();
  #unnamedUntilMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get exist(): boolean {
    const hasUnnamed = this.#clock.monoMs() < this.#unnamedUntilMs;
    return hasUnnamed || this.inFlightCount > 0 || this.writes.size > 0;
  }

  get writes(): ReadonlySet<Doubt> {
    for (const doubt of this.#writes)
      if (doubt.untilMs > this.#clock.monoMs()) break;
      else this.#writes.delete(doubt);
    return this.#writes;
  }

  /** A doubt that names no write, so that nothing but time ends it. */
  noteFor(durationMs: number): void {
    this.#unnamedUntilMs = Math.max(this.#unnamedUntilMs, this.#clock.monoMs() + durationMs);
  }

  note(internalKey: Uint8Array, entryKey: Uint8Array, windowMs: number): void {
    if (this.writes.size >= DOUBTS_MAX) return this.noteFor(windowMs);
    const untilMs = this.#clock.monoMs() + windowMs;
    this.#writes.add({ internalKey: internalKey.slice(), entryKey, untilMs });
  }

  end(doubt: Doubt): void {
    this.#writes.delete(doubt);
  }
}
