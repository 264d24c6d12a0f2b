/** The steady load of the ageing drill: a few keys are overwritten with values from 100 bytes to 2 MiB. */
import type { Prng } from "../../../../src/base/prng.ts";
import type { Application } from "./application.ts";

export const OVERWRITTEN_BUCKET = "documents";
export const LARGEST_VALUE_BYTES = 2 * 1024 * 1024;

/**
 * A heavy load has all sizes. A light one seldom fills a memtable, so that no ordinary compaction frees the space that
 * the node has to reclaim by itself.
 */
export type Load = "heavy" | "light";

const WRITER_COUNT = 2;
const PAUSE_MS = 40;
const SMALLEST_VALUE_BYTES = 100;
/** They lie on both sides of `blob-value-bytes`, so values both grow and shrink across it. */
const USUAL_VALUE_BYTES = [100, 100, 100, 1000, 1000, 3500, 3500, 20_000, 50_000, 100_000];
/** One further key alternates between the largest and the smallest size. */
const LARGEST_PAUSE_MS = 1000;

export class Overwrites {
  readonly #application: Application;
  readonly #prng: Prng;
  readonly #keysPerWriter: number;
  #isRunning = false;

  constructor(application: Application, prng: Prng, keyCount: number) {
    this.#application = application;
    this.#prng = prng;
    this.#keysPerWriter = Math.ceil(keyCount / WRITER_COUNT);
  }

  /** Writes until `work` has ended. No write is in flight afterwards. */
  async during(load: Load, work: () => Promise<unknown>): Promise<void> {
    this.#isRunning = true;
    const sizes = load === "heavy" ? USUAL_VALUE_BYTES : [SMALLEST_VALUE_BYTES];
    const writers = Array.from({ length: WRITER_COUNT }, (_, writer) => this.#write(writer, sizes));
    if (load === "heavy") writers.push(this.#writeLargest());
    const working = work().finally(() => (this.#isRunning = false));
    for (const outcome of await Promise.allSettled([working, ...writers]))
      if (outcome.status === "rejected") throw outcome.reason;
  }

  async #write(writer: number, sizes: readonly number[]): Promise<void> {
    while (this.#isRunning) {
      const key = `${writer}/${this.#prng.below(this.#keysPerWriter)}`;
      await this.#put(key, sizes[this.#prng.below(sizes.length)]!, PAUSE_MS);
    }
  }

  async #writeLargest(): Promise<void> {
    for (let turn = 0; this.#isRunning; turn++) {
      const bytes = turn % 2 === 0 ? LARGEST_VALUE_BYTES : SMALLEST_VALUE_BYTES;
      await this.#put("largest", bytes, LARGEST_PAUSE_MS);
    }
  }

  async #put(key: string, bytes: number, pauseMs: number): Promise<void> {
    await this.#application.put({ bucket: OVERWRITTEN_BUCKET, key, bytes });
    if (this.#isRunning) await Bun.sleep(pauseMs);
  }
}
