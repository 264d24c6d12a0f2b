/** A `StillClock` whose timers fire when a test moves the time on. */
import type { Timer } from "../../../src/ports/clock.ts";
import { StillClock } from "./still-clock.ts";

export class TickingClock extends StillClock {
  private readonly timers = new Set<{ readonly atMs: number; readonly callback: () => void }>();

  override after(delayMs = 0, callback: () => void = () => undefined): Timer {
    const timer = { atMs: this.monoMs() + delayMs, callback };
    this.timers.add(timer);
    return { cancel: () => void this.timers.delete(timer) };
  }

  /** Moves the time on, and fires each timer that is due by then, once. */
  tick(delayMs: number): void {
    void this.sleep(delayMs);
    const due = [...this.timers].filter(({ atMs }) => atMs <= this.monoMs());
    for (const timer of due) if (this.timers.delete(timer)) timer.callback();
  }

  /** The process that set the timers has ended. */
  forgetTimers(): void {
    this.timers.clear();
  }
}
