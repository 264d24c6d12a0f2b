/**
 * Counts the keys on a node that a GET would return. The store only counts entries, which include tombstones,
 * overwritten values and system entries, so even an unused store has hundreds.
 *
 * Whole partitions are counted, as many as the limits below allow. Hashing spreads keys evenly, so these partitions are
 * a fair sample. The count is exact in a small store, and a rounded estimate in a large one. If not even one
 * partition is counted, the entries of the store are scaled by the share of live keys among the records that were read.
 * Beside grouped buckets, `uneven-sample.ts` gives the estimate instead.
 */
import type { Store } from "../../../storage/store.ts";
import { HutchError } from "../../../base/errors.ts";
import { isDead } from "../../../causality/distinct.ts";
import { hasPieces } from "../../../causality/pieces.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { internalKeyOf, partitionIn } from "../../../ring/partition.ts";
import { isPlainValue, isSingleTombstone } from "../../../causality/record.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type Slice, Turns } from "../../../base/concurrency/turns.ts";
import { PartitionScan, boundsIn } from "./partition-scan.ts";
import { decodeStored } from "./replica-store.ts";
import { unevenSample } from "./uneven-sample.ts";

/** About ten milliseconds of work. */
const COUNTED_KEYS_MAX = 10_000;
const COUNTED_BYTES_MAX = 16 * 1024 * 1024;
/** Beyond those bytes, a sample takes such a record for live without reading it. */
const LONG_RECORD_BYTES = 4096;
/** Counting takes at most 1/`REST` of the time, however often it is requested. */
const REST = 50;
/** The caller has other work to do within the same timeout. */
const WAIT_MS_MAX = 100;
/** Keys expire without a write. */
const VALID_MS_MAX = 10_000;
/** Chunks are no keys. Their buckets sort after all others (`buckets/chunk-bucket.ts`). */
const FIRST_CHUNK_BUCKET = utf8("~");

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
  readonly #slice: Slice;
  #last: Count | undefined;
  #counting: Promise<number> | undefined;
  /** The progress of the latest count. */
  #tally = new Tally(0, 0);

  /** @param keysMax above this number of keys the count is an estimate */
  constructor(store: Store, clock: Clock, keysMax = COUNTED_KEYS_MAX) {
    this.#store = store;
    this.#clock = clock;
    this.#slice = Turns.of(clock).begin();
    this.#keysMax = keysMax;
  }

  /** Concurrent callers share one count. If it is slow, they get the previous result or a first estimate. */
  async in(partitions: readonly number[], areUneven = false): Promise<number> {
    if (this.#last !== undefined && this.#holds(this.#last)) return this.#last.keys;
    this.#counting ??= this.#recount(partitions, areUneven).finally(
      () => (this.#counting = undefined),
    );
    const late = Promise.withResolvers<number>();
    const timer = this.#clock.after(WAIT_MS_MAX, () =>
      late.resolve(this.#last?.keys ?? this.#estimate(partitions)),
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

  async #recount(partitions: readonly number[], areUneven: boolean): Promise<number> {
    const { lastSequence: sequence } = this.#store.stats();
    const startMs = this.#clock.monoMs();
    await this.#count(partitions, areUneven);
    const keys = this.#estimate(partitions);
    const atMs = this.#clock.monoMs();
    this.#last = { keys, sequence, atMs, tookMs: atMs - startMs };
    return keys;
  }

  async #count(partitions: readonly number[], areUneven: boolean): Promise<void> {
    const tally = (this.#tally = new Tally(this.#clock.wallMs(), this.#keysMax));
    try {
      if (areUneven) return await this.#countUneven(partitions, tally);
      for (const partition of partitions) {
        await this.#countIn(partition, tally);
        if (tally.isFull) break;
        tally.whole.keys = tally.keys;
        tally.whole.partitions++;
      }
    } catch (thrown) {
      // Healing repairs the corruption. Here, the partitions counted so far serve as the sample.
      if (!(thrown instanceof HutchError)) throw thrown;
      this.#store.reportDamage(thrown);
    }
  }

  #estimate(partitions: readonly number[]): number {
    const { whole, liveShare } = this.#tally;
    if (whole.partitions === partitions.length) return whole.keys;
    if (whole.partitions > 0) return rounded((whole.keys * partitions.length) / whole.partitions);
    return Math.round(this.#store.stats().entryCount * liveShare);
  }

  async #countUneven(partitions: readonly number[], { whole }: Tally): Promise<void> {
    const slice = this.#slice;
    const nowMs = this.#clock.wallMs();
    const ranges = partitions.map((partition) =>
      boundsIn(partition, EMPTY_BYTES, internalKeyOf(partition, FIRST_CHUNK_BUCKET, EMPTY_BYTES)),
    );
    const segments = await unevenSample(this.#store, ranges, slice, () => slice.next());
    let [keys, bytes] = [0, 0];
    for (const segment of segments) {
      using scan = new PartitionScan(this.#store, [partitionIn(segment.lower)], segment, false);
      for (; await scan.hasKey(); scan.next()) {
        const isRead =
          scan.valueLength < LONG_RECORD_BYTES || (bytes += scan.valueLength) < COUNTED_BYTES_MAX;
        if (isRead) await scan.whenValueCached();
        if (!isRead || isShown(scan.value, nowMs)) keys += segment.weight;
        if (slice.add(isRead ? scan.valueLength : 0)) await slice.next();
      }
    }
    whole.keys = segments.every(({ weight }) => weight === 1) ? keys : rounded(keys);
    whole.partitions = partitions.length;
  }

  async #countIn(partition: number, tally: Tally): Promise<void> {
    const upper = internalKeyOf(partition, FIRST_CHUNK_BUCKET, EMPTY_BYTES);
    using scan = new PartitionScan(this.#store, [partition], { lower: EMPTY_BYTES, upper }, false);
    if (this.#slice.add(0)) await this.#slice.next();
    for (; !tally.isFull && (await scan.hasEntry()); scan.next()) {
      tally.add(scan.value);
      if (this.#slice.add(scan.value.length)) await this.#slice.next();
    }
  }
}

class Tally {
  keys = 0;
  /** The partitions that were counted to their end, and their keys. */
  readonly whole = { partitions: 0, keys: 0 };
  readonly #nowMs: number;
  readonly #keysMax: number;
  #looked = 0;
  #bytes = 0;

  constructor(nowMs: number, keysMax: number) {
    this.#nowMs = nowMs;
    this.#keysMax = keysMax;
  }

  get liveShare(): number {
    return this.#looked === 0 ? 1 : this.keys / this.#looked;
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
  const state = decodeStored(record);
  if (state.some(({ values }) => values.some(({ payload }) => !isDead(payload, nowMs))))
    return true;
  // A memo may extend the life of expired parts.
  return hasPieces(state) && isLive(state, nowMs);
}

/** Two significant digits, because a sample is no more precise. */
const rounded = (count: number): number => Math.round(Number(count.toPrecision(2)));
