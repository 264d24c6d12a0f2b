/**
 * Runs of one key that begin when this turn of the loop is over, of all clients of a node. A client
 * that has nothing in flight on the key joins, so that concurrent increments of many clients share
 * one write.
 */
import { KeyRun } from "../key-run.ts";

const DONE: Promise<unknown> = Promise.resolve();

export class OpenRuns {
  /** The runs of one turn, by bucket and key. */
  readonly #buckets = new Map<string, Map<string, KeyRun>>();

  get(bucket: string, key: string): KeyRun | undefined {
    return this.#buckets.get(bucket)?.get(key);
  }

  /** Replaces a run that accepts no more commands. */
  begin(bucket: string, key: string): KeyRun {
    if (this.#buckets.size === 0) void DONE.then(() => this.#buckets.clear());
    let runs = this.#buckets.get(bucket);
    if (runs === undefined) this.#buckets.set(bucket, (runs = new Map()));
    const run = new KeyRun(key, DONE);
    runs.set(key, run);
    return run;
  }
}
