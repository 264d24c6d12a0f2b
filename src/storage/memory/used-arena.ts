/**
 * Keeps the arena of the last released memtable for the next one. A busy node fills one after the other, and as garbage
 * they would take several times the memory.
 */
import type { Clock, Timer } from "../../ports/clock.ts";

/** A node that writes more slowly than this needs no spare arena. */
const KEPT_MS = 10_000;

export class UsedArena {
  private readonly clock: Clock;
  private arena: SharedArrayBuffer | undefined;
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  keep(arena: SharedArrayBuffer): void {
    this.drop();
    this.arena = arena;
    this.timer = this.clock.after(KEPT_MS, () => this.drop());
  }

  take(): SharedArrayBuffer | undefined {
    const { arena } = this;
    this.drop();
    return arena;
  }

  drop(): void {
    this.timer?.cancel();
    this.arena = undefined;
  }
}
