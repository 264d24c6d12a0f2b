/**
 * The part of the budget of `heavy-calls.ts` that one running call holds.
 *
 * Invariant: a call holds nothing while it waits for its client. It takes its part again without waiting when the body
 * has arrived, so the calls behind it pay for the excess.
 *
 * Reading the body before the wait would buffer requests that the handler refuses by their headers.
 */
import type { Clock, Timer } from "../../ports/clock.ts";
import type { BodyObserver } from "../request/request-context.ts";

/** A call counts for at most this long, so silent peers cannot keep the budget. */
const HELD_MS_MAX = 1000;
/** A very expensive call counts for this many times its cost instead. */
const HELD_COSTS_MAX = 50;
/** A body that is already there is read within this time. */
const ARRIVAL_MS = 1;

export interface Budget {
  take(heldMs: number): void;
  giveBack(heldMs: number): void;
}

export class BudgetHold implements BodyObserver {
  readonly #clock: Clock;
  readonly #heldMs: number;
  readonly #budget: Budget;
  /** Set while the part is held. */
  #expiry: Timer | undefined;
  #isOver = false;
  #isReceiving = false;

  constructor(clock: Clock, heldMs: number, budget: Budget) {
    this.#clock = clock;
    this.#heldMs = heldMs;
    this.#budget = budget;
    this.#take();
  }

  end(): void {
    this.#isOver = true;
    this.#giveBack();
  }

  /** The pieces of a body that is awaited as a whole do not count on their own. */
  async receive<Body>(read: () => Promise<Body>): Promise<Body> {
    if (this.#isReceiving || this.#isOver) return read();
    this.#isReceiving = true;
    const timer = this.#clock.after(ARRIVAL_MS, () => this.#giveBack());
    try {
      return await read();
    } finally {
      this.#isReceiving = false;
      timer.cancel();
      this.#take();
    }
  }

  #take(): void {
    if (this.#expiry !== undefined || this.#isOver) return;
    const forMs = Math.max(HELD_MS_MAX, HELD_COSTS_MAX * this.#heldMs);
    this.#expiry = this.#clock.after(forMs, () => this.end());
    this.#budget.take(this.#heldMs);
  }

  #giveBack(): void {
    if (this.#expiry === undefined) return;
    this.#expiry.cancel();
    this.#expiry = undefined;
    this.#budget.giveBack(this.#heldMs);
  }
}
