/**
 * The reads of a feed. A changed key is read once for all its watches, and a bounded number of keys at a time.
 *
 * Invariant: a caller gets the result of a read that began after its call.
 */
import { roundKeysMax } from "./read-window.ts";
import type { ChangedName, WatchedNodes, WatchedState } from "./watched-nodes.ts";

/** One watch whose keys time out leaves room for the others. */
const ROUNDS_MAX = 2;

interface QueuedRead {
  readonly key: Uint8Array;
  withValues: boolean;
  readonly result: PromiseWithResolvers<WatchedState | undefined>;
}

export class ReadQueue {
  readonly #nodes: WatchedNodes;
  readonly #bucket: string;
  /** At most one round of each watch. */
  readonly #queued = new Map<string, QueuedRead>();
  #runningCount = 0;
  #isScheduled = false;

  constructor(nodes: WatchedNodes, bucket: string) {
    this.#nodes = nodes;
    this.#bucket = bucket;
  }

  /** Resolves with `undefined` if the key cannot be read now. */
  read({ key, text }: ChangedName, withValues: boolean): Promise<WatchedState | undefined> {
    const read = this.#queued.getOrInsertComputed(text, () => {
      return { key, withValues, result: Promise.withResolvers() };
    });
    read.withValues ||= withValues;
    this.#schedule();
    return read.result.promise;
  }

  /** All watches of a key learn of its change in the same turn, so the read begins in the next. */
  #schedule(): void {
    if (this.#isScheduled || this.#queued.size === 0) return;
    this.#isScheduled = true;
    void this.#nodes.node.clock.sleep(0).then(() => this.#begin());
  }

  #begin(): void {
    this.#isScheduled = false;
    const { valueBytesMax } = this.#nodes.node.buckets.get(this.#bucket).properties;
    for (const [text, { key, withValues, result }] of this.#queued) {
      if (this.#runningCount >= ROUNDS_MAX * roundKeysMax(valueBytesMax)) return;
      this.#queued.delete(text);
      this.#runningCount++;
      result.resolve(this.#nodes.read(this.#bucket, key, withValues).finally(() => this.#ended()));
    }
  }

  #ended(): void {
    this.#runningCount--;
    this.#schedule();
  }
}
