/**
 * Runs tasks concurrently, at most so many at once, but those of one key one after the other and in
 * the order given.
 *
 *   a1 b1 a2 c1   two at a time:     a1 ----> a2 -->
 *                                    b1 -> c1 ---->
 */
import type { FairSlots } from "../../base/concurrency/fair-slots.ts";
import { Semaphore } from "../../base/concurrency/semaphore.ts";
import { SlotMap } from "../../base/collections/slots.ts";
import type { Exchange } from "../exchange/exchange.ts";

/** Short exported keys share their messages, so this many of them run at once. It fills two pages. */
const PAGED_TASKS_MAX = 256;
/** Their memory is then no more than that of the other tasks. */
export const PAGED_LINE_LENGTH_MAX = 16 * 1024;

export class KeyLanes {
  readonly #transfer: Exchange | undefined;
  readonly #running: Semaphore;
  readonly #paged = new Semaphore(PAGED_TASKS_MAX);
  /** The last task of each key that has one under way. */
  readonly #lanes = new SlotMap<string, Promise<void>>();

  /** @param transfer an import or a restore, whose tasks also need a slot of `shared-slots.ts` */
  constructor(runningMax: number, transfer?: Exchange) {
    this.#transfer = transfer;
    this.#running = new Semaphore(runningMax);
  }

  /**
   * Settles when the task has a slot, not when it is done.
   *
   * @param task must not reject. Once the client has left it may run without a shared slot, and must not write.
   */
  async add(key: string, task: () => Promise<void>, isPaged = false): Promise<void> {
    const slots = isPaged ? this.#paged : this.#running;
    let shared = this.#transfer?.services.admission.imports[isPaged ? "paged" : "running"];
    await slots.take();
    if (shared?.tryTake() === false && !(await this.#waitFor(shared))) shared = undefined;
    const before = this.#lanes.get(key);
    const lane = (before === undefined ? task() : before.then(task)).then(() => {
      if (this.#lanes.get(key) === lane) this.#lanes.delete(key);
      slots.giveBack();
      shared?.giveBack();
    });
    this.#lanes.set(key, lane);
  }

  /** It has no deadline: the timeout of a transfer limits each write, and a refusal would leave it half done. */
  #waitFor(shared: FairSlots): Promise<boolean> {
    const { grant, bucket, signal } = this.#transfer!; // only a transfer has shared slots
    return shared.take(grant?.id ?? "", bucket, { deadlineMs: Infinity, signal });
  }

  /** Settles when all tasks are done. */
  async drained(): Promise<void> {
    await Promise.all(this.#lanes.values());
  }
}
