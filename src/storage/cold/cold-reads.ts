/**
 * Keeps reads from blocking the event loop on the disk (docs/internals/decisions/storage.md#cold-reads).
 *
 * A reader first tries its read with a `CacheProbe`, which stops it before bytes that the page cache lacks. It waits
 * for these and tries again: a lookup may need a piece of an index, then a block, then a blob. Waiting is only a hint.
 * The read itself is synchronous. It takes the result of a probe in the same turn (`probed-entries.ts`), or looks the
 * key up again, and then blocks if the bytes have been evicted.
 *
 * A page cache check costs two system calls for each table that may have the key. So while the tables fit into memory
 * and there has been no recent miss, only a sample of the readers checks. A store starts by always checking, because
 * after a reboot even a small one is cold.
 *
 * The tables count as fitting into memory up to half of it. After a start, a cold piece of an index brings the 128 KiB
 * around it, up to 40 % of the memory. Otherwise most lookups would cost two reads for a long time.
 */
import type { StorePorts } from "../store-ports.ts";
import type { ReadingJobs } from "../reading-jobs.ts";
import type { ReadPath } from "../read-path.ts";
import type { ViewOwner } from "../store-view.ts";
import { dataBytesOf } from "../table/table-metadata.ts";
import { CacheProbe } from "./cache-probe.ts";
import { FetchQueue } from "./fetch-queue.ts";

/** After this time a reader stops waiting and blocks. */
export const COLD_WAIT_MS_MAX = 2000;
/** And after this many waits in a row: its bytes are evicted as fast as they arrive. */
const ROUNDS_MAX = 32;
/** After this many checks without a miss, a store that fits into memory switches to sampling. */
export const WARM_QUESTIONS = 4096;
/** One in this many readers checks then. It is a prime, so that it does not align with the readers of one request. */
export const SAMPLE_EVERY = 61;
/** The tables fit into memory while they take no more than this share of it. */
const FITTING_SHARE = 0.5;
/** Indexes are fetched ahead of need until that has read this share of the memory. */
const INDEX_SHARE = 0.4;

export class ColdReads {
  readonly counters = {
    /** Times that a reader has waited for the disk without blocking. */
    waits: 0,
    /** Readers that gave up waiting, and blocked. */
    abandoned: 0,
  };
  readonly #ports: StorePorts;
  readonly #views: ViewOwner;
  readonly #queue: FetchQueue;
  readonly #reader: ReadPath;
  readonly #probe = new CacheProbe();
  #isSampling = false;
  #skipped = 0;
  #warmQuestions = 0;

  constructor(ports: StorePorts, views: ViewOwner, reader: ReadPath, jobs: ReadingJobs) {
    this.#reader = reader;
    this.#ports = ports;
    this.#views = views;
    this.#queue = new FetchQueue(ports.clock, jobs);
    this.#probe.isOn = true;
    this.#probe.indexBudgetBytes = (ports.disk.cacheBytes ?? 0) * INDEX_SHARE;
  }

  /** Decides whether one reader checks the page cache. */
  shouldAsk(): boolean {
    if (this.#isSampling && ++this.#skipped < SAMPLE_EVERY) return false;
    this.#skipped = 0;
    const { cacheBytes } = this.#ports.disk;
    if (cacheBytes === undefined || this.#queue.isStopped) return false;
    if (++this.#warmQuestions >= WARM_QUESTIONS) {
      this.#warmQuestions = 0;
      this.#isSampling = this.#fitsInto(cacheBytes * FITTING_SHARE);
    }
    return true;
  }

  /** For a caller that `shouldAsk`. The keys are fetched concurrently, and must not change meanwhile. */
  whenCached(keys: readonly Uint8Array[]): Promise<void> | undefined {
    this.#tryLookups(keys);
    return this.#probe.hasMissed ? this.#retryLookups(keys) : undefined;
  }

  /** As `whenCached`, but fetches nothing. */
  areCached(keys: readonly Uint8Array[]): boolean {
    this.#tryLookups(keys);
    if (!this.#probe.hasMissed) return true;
    this.#probe.forgetMisses();
    return false;
  }

  /** See `Store.sizeOf`. */
  sizeOf(key: Uint8Array): number {
    const probe = this.shouldAsk() ? this.#probe : undefined;
    const bytes = this.#reader.sizeOf(this.#views.current, key, probe);
    if (probe?.hasMissed !== true) return bytes;
    probe.forgetMisses();
    return 0;
  }

  #tryLookups(keys: readonly Uint8Array[]): void {
    for (const key of keys) this.#reader.probe(this.#views.current, key, this.#probe);
  }

  async #retryLookups(keys: readonly Uint8Array[]): Promise<void> {
    const patience = this.patience();
    while (this.#probe.hasMissed) {
      // The pin keeps the files open: a closed descriptor may be given to another file.
      const view = this.#views.pin();
      const isWorthRetrying = await this.waitFor(this.#probe, patience);
      this.#views.release(view);
      if (isWorthRetrying) this.#tryLookups(keys);
      else return;
    }
  }

  /** The limits for the waits of one read. */
  patience(): Patience {
    return { deadlineMs: this.#ports.clock.monoMs() + COLD_WAIT_MS_MAX, rounds: 0 };
  }

  /** Waits for the misses of `probe`, whose files the caller keeps open. Returns false if the reader should block. */
  async waitFor(probe: CacheProbe, patience: Patience): Promise<boolean> {
    const misses = probe.takeMisses();
    const queue = this.#queue;
    this.#isSampling = false;
    this.#warmQuestions = 0;
    if (queue.isStopped) return false;
    if (!queue.isFull && patience.rounds++ < ROUNDS_MAX) {
      this.counters.waits++;
      await queue.whenFetched(misses, patience.deadlineMs);
      if (this.#ports.clock.monoMs() < patience.deadlineMs) return !queue.isStopped;
    }
    this.counters.abandoned++;
    return false;
  }

  /** Lets other work run. */
  nextTurn(): Promise<void> {
    return this.#ports.clock.sleep(0);
  }

  /** Ends all waits, while the tables are still open. */
  stop(): void {
    this.#queue.stop();
  }

  /** Stops at the limit, so the work is bounded by the memory and not by the store. */
  #fitsInto(bytesMax: number): boolean {
    let bytes = 0;
    for (const level of this.#views.current.levels)
      for (const { metadata } of level) {
        bytes += dataBytesOf(metadata);
        if (bytes > bytesMax) return false;
      }
    return bytes < bytesMax;
  }
}

export interface Patience {
  /** Monotonic. */
  readonly deadlineMs: number;
  rounds: number;
}
