/**
 * Limits the calls that run at once, and the bytes of their bodies; the others wait in order. A burst therefore takes
 * longer instead of failing (docs/internals/decisions/interfaces.md#client-queues).
 *
 * Invariant: each call that has entered, or whose `begin` was called, leaves once.
 */

import type { OutgoingBody } from "../wire/wire.ts";

/** A call that would wait behind more than this fails at once. */
export const WAITING_CALLS_MAX: number = 1_000_000;

interface Waiter {
  /** `undefined` once the call has given up. */
  begin: (() => void) | undefined;
  readonly bytes: number;
  next: Waiter | undefined;
}

export class CallQueue {
  /** The time of the last progress of one of its calls. `overloaded` is none. */
  movedMs: number = -Infinity;
  waitingCount = 0;
  runningCount = 0;
  /** The streamed bodies of the running calls. */
  readonly bodies: Set<OutgoingBody> = new Set();
  #first: Waiter | undefined;
  #last: Waiter | undefined;
  #runningBytes = 0;
  /** The limits that the last call has named. */
  #runningMax = 0;
  #bytesMax = 0;

  /** Returns false if the call has to `wait`. A body above `bytesMax` runs when no other one does. */
  enter(runningMax: number, bytes: number = 0, bytesMax: number = Infinity): boolean {
    this.#runningMax = runningMax;
    this.#bytesMax = bytesMax;
    return !this.#first && this.#fits(bytes) && this.pass(runningMax, bytes);
  }

  /** Enters ahead of the waiting calls, and regardless of bytes. Returns false if `runningMax` calls run. */
  pass(runningMax: number, bytes: number): boolean {
    if (this.runningCount >= runningMax) return false;
    this.runningCount++;
    this.#runningBytes += bytes;
    return true;
  }

  /**
   * Returns a function that withdraws the call.
   *
   * @param isFirst a retry goes ahead of the calls that have not been sent
   */
  wait(begin: () => void, isFirst: boolean, bytes: number = 0): () => void {
    const waiter: Waiter = { begin, bytes, next: isFirst ? this.#first : undefined };
    if (!this.#first) this.#first = this.#last = waiter;
    else if (isFirst) this.#first = waiter;
    else this.#last = this.#last!.next = waiter;
    this.waitingCount++;
    return () => {
      waiter.begin = undefined;
      this.#beginWaiting(this.#runningMax);
    };
  }

  /** Passes the slot on, even if it is above the limit. */
  leave(bytes: number = 0): void {
    this.#runningBytes -= bytes;
    this.#beginWaiting(Math.max(this.#runningMax, this.runningCount--));
  }

  #fits(bytes: number): boolean {
    return bytes === 0 || this.#runningBytes === 0 || this.#runningBytes + bytes <= this.#bytesMax;
  }

  #beginWaiting(runningMax: number): void {
    while (this.#first) {
      const { begin, bytes, next } = this.#first;
      if (begin && !(this.#fits(bytes) && this.pass(runningMax, bytes))) return;
      this.#first = next;
      this.waitingCount--;
      begin?.();
    }
  }
}
