/**
 * The requests of one attempt: the first one and its hedges. The first success wins.
 *
 * Long bodies would share the client's line, so the first head of one takes the *lead*, and cancels the other
 * requests. If that body fails or stalls, they are sent again. An attempt has only one lead, so those run to their end.
 */

import type { PoolNode } from "./node-pool.ts";
import type { Cancellable } from "./outbox.ts";

/** One request of an attempt. */
export interface Sent extends Cancellable {
  readonly node: PoolNode;
  /** Its failure does not end the attempt. */
  readonly isHedge: boolean;
  /** By the call's clock. */
  readonly sinceMs: number;
  /** By the platform's clock. */
  readonly startMs: number;
  /** The time for which the node has responded to no request. */
  readonly silentMs: () => number;
  response?: Response;
}

export class Race {
  readonly all: Sent[] = [];
  #leader: Sent | undefined;
  #wasLed = false;

  get leader(): Sent | undefined {
    return this.#leader;
  }

  /** Notes that the head of a long body has arrived. */
  lead(sent: Sent): void {
    if (this.#wasLed || sent.isCancelled) return;
    this.#wasLed = true;
    this.#leader = sent;
    this.cancel(undefined, sent);
  }

  /** Removes the requests that the leader has cancelled, and returns them to be sent again. */
  endLead(): Sent[] {
    const leader = this.#leader;
    this.#leader = undefined;
    if (!leader || leader.isCancelled) return [];
    return this.all.splice(0, Infinity, leader).filter((sent) => sent !== leader);
  }

  cancel(reason?: unknown, winner?: Sent): void {
    for (const sent of this.all) {
      if (sent === winner || sent.isCancelled) continue;
      sent.isCancelled = true;
      sent.onCancel?.(reason);
    }
  }
}
