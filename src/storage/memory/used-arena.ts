/**
 * Keeps the arena of the last released memtable for the next one. A busy node fills one after the other, and as garbage
 * they would take several times the memory, or need a full garbage collection each. A node that fills a memtable in
 * more than about ten minutes keeps none.
 */
import type { Clock, Timer } from "../../ports/clock.ts";

/** The arena is dropped when the active memtable has grown by less than this share of it in a period. */
const GROWTH_SHARE_MIN = 1 / 64;
const PERIOD_MS = 10_000;

/** The owner of the active memtable. */
interface Filling {
  readonly current: { readonly active: { readonly usedBytes: number } };
}

export class UsedArena {
  private readonly clock: Clock;
  private readonly views: Filling;
  private arena: SharedArrayBuffer | undefined;
  private timer: Timer | undefined;

  constructor(clock: Clock, views: Filling) {
    this.views = views;
    this.clock = clock;
  }

  keep(arena: SharedArrayBuffer): void {
    this.drop();
    this.arena = arena;
    this.keepWhileFilling(arena);
  }

  private keepWhileFilling(arena: SharedArrayBuffer): void {
    const beforeBytes = this.views.current.active.usedBytes;
    this.timer = this.clock.after(PERIOD_MS, () => {
      const grownBytes = this.views.current.active.usedBytes - beforeBytes;
      if (grownBytes < arena.byteLength * GROWTH_SHARE_MIN) this.drop();
      else this.keepWhileFilling(arena);
    });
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
