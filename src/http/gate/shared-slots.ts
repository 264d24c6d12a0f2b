/** The writes that all imports and restores of a node run together. Each request waits for one slot at a time. */
import { Semaphore } from "../../base/concurrency/semaphore.ts";

export const WRITES_MAX = 96;
/** These share their messages. */
export const PAGED_WRITES_MAX = 1024;

export class SharedSlots {
  readonly running = new Semaphore(WRITES_MAX);
  readonly paged = new Semaphore(PAGED_WRITES_MAX);
}
