/**
 * Counts the keys on a node that a GET would return. The store only counts entries, which include tombstones,
 * overwritten values and system entries, so even an unused store has hundreds.
 *
 * Whole partitions are counted, as many as the limits below allow. Hashing spreads keys evenly, so these partitions are
 * a fair sample. The count is exact in a small store, and a rounded estimate in a large one.
 */
import type { Store } from "../../storage/store.ts";
import { HutchError } from "../../base/errors.ts";
import { isDead } from "../../causality/distinct.ts";
import { isPlainValue, isSingleTombstone } from "../../causality/record.ts";
import type { Clock } from "../../ports/clock.ts";
import { ScanTurn } from "./key-scan.ts";
import { PartitionScan } from "./partition-scan.ts";
import { decodeStored } from "./replica-store.ts";

/** About ten milliseconds of work. */
const COUNTED_KEYS_MAX = 10_000;
const COUNTED_BYTES_MAX = 16 * 1024 * 1024;
/** Counting takes at most 1/`REST` of the time, however often it is requested. */
const REST = 50;
/** The caller has other work to do within the same timeout. */
const WAIT_MS_MAX = 100;
/** Keys expire without a write. */
const VALID_MS_MAX = 10_000;
const EVERYTHING = { lower: new Uint8Array(0), upper: undefined };

interface Count {
  readonly keys: number;
  readonly sequence: number;
  readonly atMs: number;
  readonly tookMs: number;
}

export class KeyCount {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #keysMax: number;
  #last: Count | undefined;
  #counting: Promise<number> | undefined;

  /** @param keysMax above this number of keys the count is an estimate */
  constructor(store: Store, clock: Clock, keysMax = COUNTED_KEYS_MAX) {
    this.#store = store;
    this.#clock = clock;
    this.#keysMax = keysMax;
  }

  /** Concurrent callers share one count. If it is slow, they get the previous result. */
  async in(partitions: readonly number[]): Promise<number> {
    if (this.#last !== undefined && this.#holds(this.#last)) return this.#last.keys;
    this.#counting ??= this.#recount(partitions).finally(() => (this.#counting = undefined));
    const late = Promise.withResolvers<number>();
    const timer = this.#clock.after(WAIT_MS_MAX, () =>
      late.resolve(this.#last?.keys ?? this.#store.stats().entryCount),
    );
    try {
      return await Promise.race([this.#counting, late.promise]);
    } finally {
      timer.cancel();
    }
  }

  #holds({ sequence, atMs, tookMs }: Count): boolean {
    const ageMs = this.#clock.monoMs() - atMs;
    if (ageMs < tookMs * REST) return true;
    return ageMs < VALID_MS_MAX && sequence === this.#store.stats().lastSequence;
  }

  async #recount(partitions: readonly number[]): Promise<number> {
    const { lastSequence: sequence, entryCount } = this.#store.stats();
    const startMs = this.#clock.monoMs();
    const keys = (await this.#count(partitions)) ?? entryCount;
    const atMs = this.#clock.monoMs();
    this.#last = { keys, sequence, atMs, tookMs: atMs - startMs };
    return keys;
  }

  /** Returns `undefined` if not even one partition could be counted. */
  async #count(partitions: readonly number[]): Promise<number | undefined> {
    const tally = new Tally(this.#clock.wallMs(), this.#keysMax);
    let counted = 0;
    let keys = 0;
    try {
      for (const partition of partitions) {
        await this.#countIn(partition, tally);
        if (tally.isFull) break;
        keys = tally.keys;
        counted++;
      }
    } catch (thrown) {
      // Healing repairs the corruption. Here, the partitions counted so far serve as the sample.
      if (!(thrown instanceof HutchError)) throw thrown;
      this.#store.reportDamage(thrown);
    }
    if (counted === partitions.length) return keys;
    return counted === 0 ? undefined : rounded((keys * partitions.length) / counted);
  }

  async #countIn(partition: number, tally: Tally): Promise<void> {
    using scan = new PartitionScan(this.#store, [partition], EVERYTHING, false);
    if (tally.turn.add(0)) await this.#clock.sleep(0);
    for (; !tally.isFull && (await scan.hasEntry()); scan.next()) {
      tally.add(scan.value);
      if (tally.turn.add(scan.value.length)) await this.#clock.sleep(0);
    }
  }
}

class Tally {
  keys = 0;
  readonly turn = new ScanTurn();
  readonly #nowMs: number;
  readonly #keysMax: number;
  #looked = 0;
  #bytes = 0;

  constructor(nowMs: number, keysMax: number) {
    this.#nowMs = nowMs;
    this.#keysMax = keysMax;
  }

  get isFull(): boolean {
    return this.#looked > this.#keysMax || this.#bytes > COUNTED_BYTES_MAX;
  }

  add(record: Uint8Array): void {
    this.#looked++;
    this.#bytes += record.length;
    if (isShown(record, this.#nowMs)) this.keys++;
  }
}

function isShown(record: Uint8Array, nowMs: number): boolean {
  if (isPlainValue(record)) return true;
  if (isSingleTombstone(record)) return false;
  return decodeStored(record).some(({ values }) =>
    values.some(({ payload }) => !isDead(payload, nowMs)),
  );
}

/** Two significant digits, because a sample is no more precise. */
const rounded = (count: number): number => Number(count.toPrecision(2));
