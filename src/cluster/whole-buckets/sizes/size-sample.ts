/**
 * Estimates the live keys and bytes of one bucket in the local store, with bounded work
 * (docs/internals/decisions/buckets.md#sizes).
 *
 * Hashing spreads keys evenly, so whole partitions are a fair sample. A large partition is sampled in turn, by
 * `storage/range-sample.ts`. The scan shows only the newest record of a key, and only live values count.
 *
 * A grouped bucket is sampled from all its partitions. Of a large partition, 32 evenly spaced segments are scanned.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { largeValueIn } from "../../../causality/large-value.ts";
import { isSingleTombstone } from "../../../causality/record.ts";
import { liveValues } from "../../../causality/restore-plan.ts";
import { internalKeyOf, internalPrefixBytes, partitionIn } from "../../../ring/partition.ts";
import type { Segment, Store } from "../../../storage/store.ts";
import type { Slice } from "../../../base/concurrency/turns.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { SEEK_BYTES, unevenSample } from "../../local/keyspace/uneven-sample.ts";

/** No further partition is begun after this many records, or after `SAMPLED_BYTES_MAX`. */
export const SAMPLED_RECORDS_MAX = 20_000;
const SAMPLED_BYTES_MAX = 16 * 1024 * 1024;
const SEGMENTS_MAX = 32;
/** A longer record may lie in a blob. These are read up to `SAMPLED_BYTES_MAX`; the others count by their length. */
const SHORT_RECORD_BYTES_MAX = 4096;

export interface Amount {
  keys: number;
  bytes: number;
}

export class SizeSample {
  /** The number of records scanned. */
  records = 0;
  readonly #store: Store;
  readonly #prefix: Uint8Array;
  readonly #nowMs: number;
  readonly #pause: () => Promise<void>;
  readonly #slice: Slice;
  readonly #live: Amount = { keys: 0, bytes: 0 };
  /** The long records that were read, the live part of these, and the ones that were not read. */
  readonly #read: Amount = { keys: 0, bytes: 0 };
  readonly #readLive: Amount = { keys: 0, bytes: 0 };
  readonly #unread: Amount = { keys: 0, bytes: 0 };
  #scannedBytes = 0;

  /** @param pause yields to the event loop, and throws to abandon the estimate */
  constructor(
    store: Store,
    prefix: Uint8Array,
    nowMs: number,
    slice: Slice,
    pause: () => Promise<void>,
  ) {
    this.#store = store;
    this.#prefix = prefix;
    this.#slice = slice;
    this.#nowMs = nowMs;
    this.#pause = pause;
  }

  /** The estimate for all of `partitions`, from the first ones. Throws `HutchError` at damaged or lost data. */
  async of(partitions: readonly number[]): Promise<Amount> {
    let counted = 0;
    for (const partition of partitions) {
      if (this.records >= SAMPLED_RECORDS_MAX || this.#scannedBytes >= SAMPLED_BYTES_MAX) break;
      const { lower, upper } = this.#rangeIn(partition);
      for (const segment of this.#store.sample(lower, upper, SEGMENTS_MAX))
        await this.#scan(partition, segment);
      counted++;
    }
    return this.#total(partitions.length / Math.max(1, counted));
  }

  /** As `of`, for a grouped bucket. */
  async ofUneven(partitions: readonly number[]): Promise<Amount> {
    const ranges = partitions.map((partition) => this.#rangeIn(partition));
    for (const segment of await unevenSample(this.#store, ranges, this.#slice, this.#pause))
      await this.#scan(partitionIn(segment.lower), segment);
    return this.#total(1);
  }

  /** The prefix ends with a zero byte. */
  #rangeIn(partition: number): Omit<Segment, "weight"> {
    return {
      lower: internalKeyOf(partition, this.#prefix, EMPTY_BYTES),
      upper: internalKeyOf(partition, this.#prefix.with(-1, 1), EMPTY_BYTES),
    };
  }

  #total(scale: number): Amount {
    const total = (of: keyof Amount): number => {
      const liveShare = this.#readLive[of] / Math.max(1, this.#read[of]);
      const sampled = this.#live[of] + this.#unread[of] * liveShare;
      return Math.round(sampled * scale);
    };
    return { keys: total("keys"), bytes: total("bytes") };
  }

  async #scan(partition: number, segment: Segment): Promise<void> {
    if (this.#slice.add(SEEK_BYTES)) await this.#pause();
    using scan = new PartitionScan(this.#store, [partition], segment, false);
    if (scan.isIncomplete)
      throw new HutchError("unavailable", "Cannot count the keys: some are lost and being healed");
    for (; await scan.hasKey(); scan.next()) {
      const { valueLength } = scan;
      const keyBytes = scan.key.length - internalPrefixBytes(this.#prefix);
      const isLong = valueLength > SHORT_RECORD_BYTES_MAX;
      const isRead = !isLong || this.#read.bytes < SAMPLED_BYTES_MAX;
      this.records++;
      this.#scannedBytes += Math.min(valueLength, SHORT_RECORD_BYTES_MAX);
      if (isRead) {
        await scan.whenValueCached();
        this.#count(scan.value, keyBytes, segment.weight);
      } else add(this.#unread, keyBytes + valueLength, segment.weight);
      if (this.#slice.add(isRead ? valueLength : 0)) await this.#pause();
    }
  }

  #count(record: Uint8Array, keyBytes: number, weight: number): void {
    const isLong = record.length > SHORT_RECORD_BYTES_MAX;
    if (isLong) add(this.#read, keyBytes + record.length, 1);
    const live = isSingleTombstone(record) ? [] : liveValues(decodeStored(record), this.#nowMs);
    if (live.length === 0) return;
    let bytes = keyBytes;
    for (const { payload } of live)
      bytes += largeValueIn(payload)?.sizeBytes ?? payload.value.length;
    add(this.#live, bytes, weight);
    if (isLong) add(this.#readLive, bytes, 1);
  }
}

function add(amount: Amount, bytes: number, weight: number): void {
  amount.keys += weight;
  amount.bytes += bytes * weight;
}
