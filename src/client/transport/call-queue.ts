/**
 * Limits the calls that run at once; the others wait in order. A burst therefore takes longer instead of failing
 * (docs/decisions/interfaces.md#client-queues).
 *
 * Invariant: each call that has entered, or whose `begin` was called, leaves once.
 */

import type { OutgoingBody } from "../wire/wire.ts";

/** A call that would wait behind more than this fails at once. */
export const WAITING_CALLS_MAX: number = 1_000_000;

interface Waiter {
  /** `undefined` once the call has given up. */
  begin: (() => void) | undefined;
  next: Waiter | undefined;
}

export class CallQueue {
  /** The time of the last response to one of its calls, other than `overloaded`. */
  movedMs: number = -Infinity;
  waitingCount = 0;
  runningCount = 0;
  /** The streamed bodies of the running calls. */
  readonly bodies: Set<OutgoingBody> = new Set();
  #first: Waiter | undefined;
  #last: Waiter | undefined;

  /** Returns false if the call has to `wait`. */
  enter(runningMax: number): boolean {
    if (this.runningCount >= runningMax) return false;
    this.runningCount++;
    return true;
  }

  /**
   * Returns a function that withdraws the call.
   *
   * @param isFirst a retry goes ahead of the calls that have not been sent
   */
  wait(begin: () => void, isFirst: boolean): () => void {
    const waiter: Waiter = { begin, next: isFirst ? this.#first : undefined };
    if (!this.#first) this.#first = this.#last = waiter;
    else if (isFirst) this.#first = waiter;
    else this.#last = this.#last!.next = waiter;
    this.waitingCount++;
    return () => void (waiter.begin = undefined);
  }

  /** Passes the slot to the next call that still waits. */
  leave(): void {
    while (this.#first) {
      const { begin, next } = this.#first;
      this.#first = next;
      this.waitingCount--;
      if (begin) return begin();
    }
    this.runningCount--;
  }
}
