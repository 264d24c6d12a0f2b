/**
 * Runs tasks concurrently, at most so many at once, but those of one key one after the other and in
 * the order given.
 *
 *   a1 b1 a2 c1   two at a time:     a1 ----> a2 -->
 *                                    b1 -> c1 ---->
 */
import { Semaphore } from "../../base/semaphore.ts";
import { SlotMap } from "../../base/slots.ts";

export class KeyLanes {
  readonly #running: Semaphore;
  /** The last task of each key that has one under way. */
  readonly #lanes = new SlotMap<string, Promise<void>>();

  constructor(runningMax: number) {
    this.#running = new Semaphore(runningMax);
  }

  /**
   * Settles when the task has a slot, not when it is done.
   *
   * @param task must not reject
   */
  async add(key: string, task: () => Promise<void>): Promise<void> {
    await this.#running.take();
    const before = this.#lanes.get(key);
    const lane = (before === undefined ? task() : before.then(task)).then(() => {
      if (this.#lanes.get(key) === lane) this.#lanes.delete(key);
      this.#running.giveBack();
    });
    this.#lanes.set(key, lane);
  }

  /** Settles when all tasks are done. */
  async drained(): Promise<void> {
    await Promise.all(this.#lanes.values());
  }
}
