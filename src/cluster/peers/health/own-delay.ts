/** How long this node keeps work waiting: for its event loop, and for its disk. */
import type { Clock } from "../../../ports/clock.ts";
import type { Store } from "../../../storage/store.ts";

/** The window of seconds. A single long pause, such as a garbage collection, does not count as slowness. */
const SECONDS_KEPT = 10;
const RANK = 2;

export class OwnDelay {
  readonly #clock: Clock;
  readonly #store: Pick<Store, "whenDurable" | "lastSequence">;
  /** The longest delay by second, the oldest first. */
  readonly #longestMs = new Map<number, number>();
  /** The start of the sync that is being timed. */
  #syncSinceMs: number | undefined;

  constructor(clock: Clock, store: Pick<Store, "whenDurable" | "lastSequence">) {
    this.#clock = clock;
    this.#store = store;
  }

  /** The longest delay of the second worst of the last ten seconds. */
  get ms(): number {
    return [...this.#longestMs.values()].sort((a, b) => b - a)[RANK - 1] ?? 0;
  }

  /**
   * As `ms`, or the longest delay of this second and the one before. A load that reaches all nodes at once shows here
   * before it shows in the `ms` of any other node.
   */
  get recentMs(): number {
    const second = Math.floor(this.#clock.monoMs() / 1000);
    const longestOf = (at: number): number => this.#longestMs.get(at) ?? 0;
    return Math.max(this.ms, longestOf(second), longestOf(second - 1));
  }

  /** Called by a frequent timer, with its lateness. */
  beat(lateMs: number): void {
    const nowMs = this.#clock.monoMs();
    this.#note(Math.max(lateMs, nowMs - (this.#syncSinceMs ?? nowMs)), nowMs);
    if (this.#syncSinceMs !== undefined) return;
    const durable = this.#store.whenDurable(this.#store.lastSequence);
    if (durable === undefined) return;
    this.#syncSinceMs = nowMs;
    // A failed sync is reported to its writers.
    const ended = (): void => {
      const endMs = this.#clock.monoMs();
      this.#note(endMs - nowMs, endMs);
      this.#syncSinceMs = undefined;
    };
    durable.then(ended, ended);
  }

  #note(delayMs: number, nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    this.#longestMs.set(second, Math.max(delayMs, this.#longestMs.get(second) ?? 0));
    for (const kept of this.#longestMs.keys()) {
      if (kept > second - SECONDS_KEPT) return;
      this.#longestMs.delete(kept);
    }
  }
}
