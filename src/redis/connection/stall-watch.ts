/**
 * Holds back the input of one connection just after a stall of the node, until it is known whether the client has left
 * meanwhile (`cluster/interface/clients/late-writes.ts`).
 */
import type { HutchError } from "../../base/errors.ts";

/** The stalls of this node. */
export interface Stalls {
  /** 0, or the number of a stall that has just ended. */
  recentStall(): number;
  /** Whether a stall, or the time just after one, has lasted beyond `sinceMs`. */
  hasStalledSince(sinceMs: number): boolean;
  /** Settles when the closes that have arrived during a stall are known. */
  closesSeen(): Promise<void>;
  /** The error for a write whose client has left. */
  refusal(): HutchError;
}

export class StallWatch {
  isWaiting = false;
  /** Commands that were there just after a stall have not all begun. */
  hasOldInput = false;
  readonly #stalls: Stalls;
  /** The stall for which the present input has waited. */
  #awaitedStall = 0;

  constructor(stalls: Stalls) {
    this.#stalls = stalls;
  }

  noteInput(): void {
    if (!this.isWaiting) this.#awaitedStall = 0;
  }

  /** Call it while there is input. Returns the wait that begins, if one is due. */
  beginWait(): Promise<void> | undefined {
    const stall = this.#stalls.recentStall();
    if (stall === 0 || stall === this.#awaitedStall) return undefined;
    this.#awaitedStall = stall;
    this.isWaiting = this.hasOldInput = true;
    return this.#stalls.closesSeen().then(() => void (this.isWaiting = false));
  }
}
