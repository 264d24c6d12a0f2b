/** A fixed number of slots, for which requests wait in a `FairSemaphore`. The owner bounds the number that wait. */
import {
  type Claim,
  type Clock,
  FairSemaphore,
  type Patience,
  type Permits,
} from "./fair-semaphore.ts";

interface SlotClaim extends Claim {
  readonly begin: () => void;
}

export class FairSlots implements Permits<SlotClaim> {
  readonly #semaphore: FairSemaphore<SlotClaim>;
  #freeCount: number;

  constructor(clock: Clock, count: number) {
    this.#semaphore = new FairSemaphore(clock, this);
    this.#freeCount = count;
  }

  /** Takes a slot if one is free, and returns whether it did. */
  tryTake(): boolean {
    if (this.#freeCount === 0) return false;
    this.#freeCount--;
    return true;
  }

  /** Resolves to false, without a slot, if the patience ends first. */
  take(token: string, lane: string, { deadlineMs, signal }: Patience): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.tryTake()) return resolve(true);
      const [begin, refuse] = [() => resolve(true), () => resolve(false)];
      this.#semaphore.wait(token, lane, { bytes: 0, deadlineMs, signal, begin, refuse });
    });
  }

  giveBack(): void {
    this.#freeCount++;
    this.#semaphore.serve();
  }

  weightOf(): number {
    return 1;
  }

  hasRoomFor(): boolean {
    return this.#freeCount > 0;
  }

  grant(claim: SlotClaim): void {
    this.#freeCount--;
    claim.begin();
  }
}
