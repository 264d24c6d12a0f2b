/**
 * The local scan for a page of a listing, which needs only live keys, and often only their names.
 *
 * - `value` is empty for a key whose versions are all deleted or expired. From such a key, the scan passes over the
 *   dead keys that follow in its partition, without merging them with the other partitions.
 * - For names, `value` is a summary (`key-summary.ts`), which seldom needs more than the head of a blob.
 *
 * Invariant: the join of records that are dead in this sense is dead. `whenDurable` covers the keys that were passed.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { isDead } from "../../../causality/distinct.ts";
import { RecordHead } from "../../../causality/record-head.ts";
import type { Record } from "../../../causality/record.ts";
import type { ScanIterator } from "../../../storage/store.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import type { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ScanContent } from "../../peers/peer-messages.ts";
import { BucketScan, SMALL_BYTES } from "./bucket-scan.ts";
import { listedKey, summaryOf, summaryOfSingle } from "./key-summary.ts";

type NodeParts = NodeWith<"identity" | "clock" | "store" | "buckets" | "data">;

/** A page ends early after this many keys, including dead ones. */
export const SCANNED_KEYS_MAX = 100_000;
/** All partitions together are at most this many dead keys ahead of the scan. The next page passes them again. */
const AHEAD_KEYS_MAX = SCANNED_KEYS_MAX / 4;
/** One move passes at most this many, and no more than the scan has met before. */
const PASSED_KEYS_MAX = 128;
/** The cost of passing a key, as the bytes that take as long. */
const PASSED_BYTES = 512;

export interface LiveOptions {
  readonly isReverse: boolean;
  readonly content: ScanContent;
  readonly expiredByMs: number;
}

export class LiveScan extends BucketScan {
  readonly #node: NodeParts;
  readonly #bucket: Bucket;
  readonly #isForNames: boolean;
  readonly #nowMs: number;
  readonly #head = new RecordHead();
  /** Work that the reader cannot count, because it does not see these bytes. */
  #unsentBytes = 0;
  #deadCount = 0;
  #passesLeft = 0;
  #passedSequenceMax = 0;

  constructor(
    node: NodeParts,
    bucket: Bucket,
    range: KeyRange,
    options: LiveOptions,
    partitions?: PartitionSet,
  ) {
    super(
      node.store,
      node.clock,
      bucket.prefix,
      node.identity.q,
      range,
      options.isReverse,
      partitions,
    );
    this.#node = node;
    this.#bucket = bucket;
    this.#isForNames = options.content === "names";
    this.#nowMs = options.expiredByMs;
  }

  override settle(): Promise<void> | undefined {
    const bytes = this.#unsentBytes;
    this.#unsentBytes = 0;
    if (bytes > 0 && this.slice.add(bytes)) return this.slice.next().then(() => super.settle());
    return super.settle();
  }

  override get value(): Uint8Array {
    const iterator = this.first();
    const head = this.#head;
    const blobHead = iterator.blobHead();
    const isInHead = blobHead !== undefined && head.read(blobHead, 0, blobHead.length);
    const bytes = isInHead ? blobHead : iterator.valueBytes;
    const { valueStart, valueEnd } = iterator;
    // The form of a summary must not depend on where a replica stores the record.
    if (!isInHead && !head.read(bytes, valueStart, valueEnd)) return this.#ofAnyRecord(super.value);
    if (head.isDead(this.#nowMs)) return this.#dead();
    if (!this.#isForNames) return super.value;
    return summaryOfSingle(bytes, valueStart, valueEnd - valueStart - head.bytes, head.expiresAtMs);
  }

  override next(): void {
    super.next();
    this.#passesLeft = 0;
  }

  override whenDurable(sequence: number): Promise<void> | undefined {
    return super.whenDurable(Math.max(sequence, this.#passedSequenceMax));
  }

  protected override readsValue(iterator: ScanIterator): boolean {
    const blobHead = iterator.blobHead();
    if (blobHead === undefined) return false;
    if (!this.#head.read(blobHead, 0, blobHead.length)) return true;
    return !this.#isForNames && !this.#head.isDead(this.#nowMs);
  }

  protected override passes(iterator: ScanIterator): boolean {
    const { valueStart, valueEnd, sequence } = iterator;
    if (this.#passesLeft-- <= 0 || valueEnd - valueStart >= SMALL_BYTES) return false;
    const { valueBytes } = iterator;
    const isPassed = this.#head.read(valueBytes, valueStart, valueEnd)
      ? this.#head.isDead(this.#nowMs)
      : isWhollyDead(decodeStored(valueBytes.subarray(valueStart, valueEnd)), this.#nowMs);
    if (!isPassed) return false;
    if (sequence > this.#passedSequenceMax) this.#passedSequenceMax = sequence;
    this.skippedCount++;
    this.#unsentBytes += PASSED_BYTES;
    return true;
  }

  #ofAnyRecord(stored: Uint8Array): Uint8Array {
    this.#unsentBytes += stored.length;
    const record = decodeStored(stored);
    if (isWhollyDead(record, this.#nowMs)) return this.#dead();
    if (!this.#isForNames) return stored;
    const { buckets, data } = this.#node;
    const { key } = this;
    const answer = data.answers.record(buckets.placeOf(this.#bucket, key), record, this.#nowMs);
    const listed = listedKey(key, answer, undefined);
    return listed === undefined ? stored : summaryOf(listed, stored);
  }

  #dead(): Uint8Array {
    this.#passesLeft = Math.min(
      this.#deadCount++,
      PASSED_KEYS_MAX,
      Math.floor(AHEAD_KEYS_MAX / this.runCount),
    );
    return EMPTY_BYTES;
  }
}

/** A memo of a CRDT keeps the parts of other replicas alive until its own expiry. */
function isWhollyDead(record: Record, nowMs: number): boolean {
  return record.every(({ values }) =>
    values.every(({ payload }) =>
      payload.piece === "memo" ? payload.expiresAtMs <= nowMs : isDead(payload, nowMs),
    ),
  );
}
