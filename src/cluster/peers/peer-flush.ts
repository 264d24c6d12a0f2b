/**
 * Schedules the sending on links. All frames of one event loop turn are sent together at its end. A link that is backed
 * up is checked again a little later, by which time more frames have joined the batch.
 */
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
  private readonly schedule: (run: () => void) => void;
  private dirty: Flushable[] = [];
  private isScheduled = false;
  private backedUp = new Set<Flushable>();
  private timer: Timer | undefined;
  private readonly run = (): void => this.flushAll();

  /** @param schedule calls back once, later in this turn or at the start of the next; later means larger batches */
  constructor(clock: Clock, schedule?: (run: () => void) => void) {
    this.clock = clock;
    this.schedule = schedule ?? ((run) => void clock.after(0, run));
  }

  /** Flushes `flushable` at the end of this turn. */
  add(flushable: Flushable): void {
    if (flushable.isDirty) return;
    flushable.isDirty = true;
    this.dirty.push(flushable);
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.schedule(this.run);
  }

  /** Flushes it when its link has had time to drain. */
  addLater(flushable: Flushable): void {
    this.backedUp.add(flushable);
    this.timer ??= this.clock.after(BACKED_UP_LOOK_MS, () => this.lookAgain());
  }

  private flushAll(): void {
    this.isScheduled = false;
    const { dirty } = this;
    this.dirty = [];
    for (const flushable of dirty) {
      flushable.isDirty = false;
      flushable.flush();
    }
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
    this.dirty = [];
  }
}
