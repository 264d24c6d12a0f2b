/**
 * Schedules the sending on links. All frames of one event loop turn are sent together at its end. A link that is backed
 * up is checked again a little later, by which time more frames have joined the batch.
 */
import type { Stage, Stages } from "../../base/concurrency/stages.ts";
import type { Clock, Timer } from "../../ports/clock.ts";

/** The interval at which a backed-up link is checked. */
const BACKED_UP_LOOK_MS = 1;
/** A link with more than this in its buffers is backed up. Frames that wait here can still be ordered by priority. */
export const BACKED_UP_BYTES = 256 * 1024;
/** Batches are filled up to this size. A longer frame is sent alone. */
export const BATCH_BYTES_MAX = 1024 * 1024;

export interface Flushable {
  /** Set while the item is in the list. Only `FlushTurn` writes it. */
  isDirty: boolean;
  flush(): void;
}

export class FlushTurn {
  private readonly clock: Clock;
  private readonly dirty: Stage<Flushable>;
  private backedUp = new Set<Flushable>();
  private timer: Timer | undefined;

  constructor(clock: Clock, stages: Stages) {
    this.clock = clock;
    this.dirty = stages.define("flush", flushAll);
  }

  /** Flushes `flushable` at the end of this turn. */
  add(flushable: Flushable): void {
    if (flushable.isDirty) return;
    flushable.isDirty = true;
    this.dirty.add(flushable);
  }

  /** Flushes it when its link has had time to drain. */
  addLater(flushable: Flushable): void {
    this.backedUp.add(flushable);
    this.timer ??= this.clock.after(BACKED_UP_LOOK_MS, () => this.lookAgain());
  }

  private lookAgain(): void {
    this.timer = undefined;
    const { backedUp } = this;
    this.backedUp = new Set();
    for (const flushable of backedUp) this.add(flushable);
  }

  close(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.backedUp = new Set();
  }
}

function flushAll(dirty: readonly Flushable[]): void {
  for (const flushable of dirty) {
    flushable.isDirty = false;
    flushable.flush();
  }
}
