/**
 * Long work on the event loop, cut into slices, so that a request of many MB does not hold up all
 * others.
 *
 *   slice of A | others | slice of B | others | slice of A | ...
 *
 * Each turn of the loop runs one waiting slice, however much such work there is.
 */
import type { Clock } from "../../ports/clock.ts";

const SLICE_MS = 2;

export class Turns {
  readonly #clock: Clock;
  /** Settles when the last turn that was asked for has come. */
  #last: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  begin(): Slice {
    return new Slice(this.#clock, this);
  }

  /** Settles in a turn of the event loop that no other caller was given. */
  next(): Promise<void> {
    this.#last = this.#last.then(() => this.#clock.sleep(0));
    return this.#last;
  }

  /** Runs `steps` to their result. No step may take long. */
  async run<Result>(steps: Generator<undefined, Result, undefined>): Promise<Result> {
    const slice = this.begin();
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (slice.isOver) await slice.next();
    }
  }
}

/** The time slice of one task, which checks it after every small step. */
export class Slice {
  readonly #clock: Clock;
  readonly #turns: Turns;
  #endMs: number;

  constructor(clock: Clock, turns: Turns) {
    this.#clock = clock;
    this.#turns = turns;
    this.#endMs = clock.monoMs() + SLICE_MS;
  }

  get isOver(): boolean {
    return this.#clock.monoMs() >= this.#endMs;
  }

  /** Yields to other work. */
  async next(): Promise<void> {
    await this.#turns.next();
    this.#endMs = this.#clock.monoMs() + SLICE_MS;
  }
}
