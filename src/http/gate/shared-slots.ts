/** The writes that all imports and restores of a node run together. Each request waits for one slot at a time. */
import { FairSlots } from "../../base/concurrency/fair-slots.ts";
import type { Clock } from "../../ports/clock.ts";

export const WRITES_MAX = 96;
/** These share their messages. */
export const PAGED_WRITES_MAX = 1024;

export class SharedSlots {
  readonly running: FairSlots;
  readonly paged: FairSlots;

  constructor(clock: Clock) {
    this.running = new FairSlots(clock, WRITES_MAX);
    this.paged = new FairSlots(clock, PAGED_WRITES_MAX);
  }
}
