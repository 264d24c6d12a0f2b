/**
 * Advances the clock of a development node between its writes. A write that an advance overtakes would look hours old:
 * the node would give it up with an unknown outcome, and might not recognise its retry.
 */
import type { ClusterNode } from "../../cluster/cluster-node.ts";
import type { DevClock } from "./dev-clock.ts";

/** Redis commands are not held back, so there may be no moment without a write. */
const WAITS_MAX = 16;

export class Advances {
  readonly #clock: DevClock;
  /** Settles after the last advance that was asked for; absent if none is running. */
  #running: Promise<void> | undefined;

  constructor(clock: DevClock) {
    this.#clock = clock;
  }

  /** Holds a new request back until the running advances are done. */
  admit<T>(handle: () => T | Promise<T>): T | Promise<T> {
    return this.#running === undefined ? handle() : this.#running.then(handle);
  }

  async advance(ms: number, { local, clients }: ClusterNode): Promise<void> {
    const { writes } = local.work;
    const running = Promise.resolve(this.#running).then(async () => {
      for (let waits = 0; waits < WAITS_MAX && !writes.isIdle; waits++) await writes.olderEnded();
      clients.lateWrites.withoutStall(() => this.#clock.advance(ms));
    });
    await (this.#running = running);
    if (this.#running === running) this.#running = undefined;
  }
}
