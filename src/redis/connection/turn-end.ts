/**
 * Work that waits until the event loop has handled all pending input. The replies of all clients
 * are sent then, one after the other. Those of one pipeline go in one write, so the client's
 * process is not woken for each.
 */
import type { Clock } from "../../ports/clock.ts";

export class TurnEnd {
  readonly #clock: Clock;
  /** Each connection is in it once. */
  #waiting: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param run does not throw */
  add(run: () => void): void {
    if (this.#waiting.push(run) === 1) void this.#clock.sleep(0).then(() => this.#end());
  }

  #end(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const run of waiting) run();
  }
}
