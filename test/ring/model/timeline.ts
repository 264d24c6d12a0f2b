/** The virtual time of one run of the model. An event runs with all its promise reactions before the next begins. */
import { drainMicrotasks } from "bun:jsc";
import type { Timer } from "../../../src/ports/clock.ts";

interface Event {
  readonly atMs: number;
  run: (() => void) | undefined;
}

export class Timeline {
  nowMs = 0;
  /** The latest first. */
  readonly #events: Event[] = [];

  after(delayMs: number, run: () => void): Timer {
    const event: Event = { atMs: this.nowMs + delayMs, run };
    const at = this.#events.findLastIndex(({ atMs }) => atMs > event.atMs);
    this.#events.splice(at + 1, 0, event);
    return { cancel: () => void (event.run = undefined) };
  }

  pass(durationMs: number, afterEach: () => void): void {
    const endMs = this.nowMs + durationMs;
    while ((this.#events.at(-1)?.atMs ?? Infinity) <= endMs) {
      const { atMs, run } = this.#events.pop()!;
      if (run === undefined) continue;
      this.nowMs = atMs;
      run();
      drainMicrotasks();
      afterEach();
    }
    this.nowMs = endMs;
  }
}
