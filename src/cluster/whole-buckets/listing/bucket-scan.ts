/**
 * Scans all keys of one bucket in the local store in byte order, across its Q partitions: a k-way merge over one
 * iterator per non-empty partition, all from one snapshot, with a binary heap.
 *
 * Opening costs one seek in each partition that may have the range's prefix (`storage/prefix-filters.ts`), and yields
 * to the event loop. Each partition holds its next record, up to `HELD_BYTES_MAX` in total. Beyond that it holds only
 * the key, and the record is read again when it is needed. Deleted and expired keys are included, and the caller
 * filters them.
 */
import { assert } from "../../../base/assert.ts";
import {
  EMPTY_BYTES,
  compareBytes,
  compareRanges,
  concatBytes,
  prefixSuccessor,
  startsWith,
} from "../../../base/bytes.ts";
import { CorruptionError } from "../../../base/errors.ts";
import {
  bucketNameOf,
  internalKeyOf,
  internalPrefixBytes,
  partitionIn,
} from "../../../ring/partition.ts";
import type { PrefixRuns, ScanIterator, Store, Snapshot } from "../../../storage/store.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type KeyRange, type KeyScan } from "../../local/keyspace/key-scan.ts";
import type { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { type Slice, Turns } from "../../../base/concurrency/turns.ts";
import { pooledBytes } from "../../../base/collections/byte-pool.ts";

const ZERO = new Uint8Array([0]);
/** Hundreds of partitions with large records could exhaust a node's memory. */
export const HELD_BYTES_MAX = 4 * 1024 * 1024;
/** A shorter record is not worth asking whether it lies in a blob. */
export const SMALL_BYTES = 1024;
/** A seek reads a block. */
const SEEK_BYTES = 4096;
/** The maximum number of seeks that wait for the disk concurrently while a scan opens. */
const PAUSED_SEEKS_MAX = 64;

/** The longest prefix that all keys of the range have. */
function commonPrefixOf({ lower, upper }: KeyRange): Uint8Array {
  if (upper === undefined) return EMPTY_BYTES;
  let length = 0;
  while (length < lower.length && lower[length] === upper[length]) length++;
  // The keys with the prefix "a/" end before "a0".
  const isSuccessor =
    length < lower.length && upper.length === length + 1 && upper[length] === lower[length]! + 1;
  return lower.subarray(0, isSuccessor ? length + 1 : length);
}

/** A partition, at its next key. */
class Run {
  readonly partition: number;
  /** Positioned on that key; `undefined` if only a copy of the key is held. */
  iterator: ScanIterator | undefined = undefined;
  keyBytes: Uint8Array = EMPTY_BYTES;
  keyStart = 0;
  keyEnd = 0;
  /** The size of the record under the iterator. A blob is not read while its run waits. */
  heldBytes = 0;

  constructor(partition: number) {
    this.partition = partition;
  }

  /** The iterator has moved to another key. */
  stand(iterator: ScanIterator): void {
    this.iterator = iterator;
    this.keyBytes = iterator.keyBytes;
    this.keyStart = iterator.keyStart;
    this.keyEnd = iterator.keyEnd;
    const bytes = iterator.valueEnd - iterator.valueStart;
    this.heldBytes = bytes < SMALL_BYTES || iterator.blobHead() === undefined ? bytes : 0;
  }

  /** Releases the iterator, and with it the record. */
  leave(): ScanIterator | undefined {
    const { iterator } = this;
    this.keyBytes = this.keyBytes.slice(this.keyStart, this.keyEnd);
    this.keyStart = 0;
    this.keyEnd = this.keyBytes.length;
    this.iterator = undefined;
    this.heldBytes = 0;
    return iterator;
  }
}

export class BucketScan implements KeyScan {
  /** The monotonic time of the snapshot. */
  readonly openedMs: number;
  /** Its reader yields through it too. */
  readonly slice: Slice;
  skippedCount = 0;
  soughtCount = 0;
  private readonly snapshot: Snapshot;
  /** Set when the scan opens. */
  #filtered: PrefixRuns | undefined = undefined;
  private readonly bucketPrefix: Uint8Array;
  /** Where the key starts inside an internal key. */
  private readonly keyAt: number;
  private readonly partitionCount: number;
  private readonly range: KeyRange;
  private readonly isReverse: boolean;
  private readonly partitions: PartitionSet | undefined;
  private readonly heap: Run[] = [];
  /** An iterator that no run is using. */
  private spare: ScanIterator | undefined = undefined;
  /** The iterator of the first run, from its move until the heap order is restored. */
  private moved: ScanIterator | undefined = undefined;
  /** The group that `skip` is passing over, and the first key after it. */
  private skipped: { readonly group: Uint8Array; readonly behind: Uint8Array } | undefined;
  private hasBegun = false;
  private readonly heldBytesMax: number;
  /** The total over all runs. */
  private heldBytes = 0;

  /** @param partitions only these, or `undefined` for all */
  constructor(
    store: Store,
    clock: Clock,
    bucketPrefix: Uint8Array,
    partitionCount: number,
    range: KeyRange,
    isReverse = false,
    partitions: PartitionSet | undefined = undefined,
    heldBytesMax = HELD_BYTES_MAX,
  ) {
    this.bucketPrefix = bucketPrefix;
    this.keyAt = internalPrefixBytes(bucketPrefix);
    this.partitionCount = partitionCount;
    this.range = range;
    this.isReverse = isReverse;
    this.partitions = partitions;
    this.slice = Turns.of(clock).begin(bucketNameOf(internalKeyOf(0, bucketPrefix, EMPTY_BYTES)));
    this.heldBytesMax = heldBytesMax;
    this.openedMs = clock.monoMs();
    this.snapshot = store.snapshot();
  }

  [Symbol.dispose](): void {
    this.snapshot.close();
  }

  settle(): Promise<void> | undefined {
    if (!this.hasBegun) {
      this.hasBegun = true;
      return this.open().then(() => this.settle());
    }
    const paused = this.proceed() ?? this.reloadTop();
    if (paused !== undefined) return paused.settle()?.then(() => this.settle());
    const iterator = this.heap[0]?.iterator;
    if (iterator === undefined || !this.readsValue(iterator)) return undefined;
    return iterator.whenValueCached()?.then(() => undefined);
  }

  protected readsValue(_iterator: ScanIterator): boolean {
    return true;
  }

  /** Whether `next` passes over this entry, which spares it the merge. */
  protected passes(_iterator: ScanIterator): boolean {
    return false;
  }

  /** The partitions that have further keys. */
  protected get runCount(): number {
    return this.heap.length;
  }

  /** As `PartitionScan.hasEntry`. */
  hasEntry(): boolean | Promise<boolean> {
    return this.settle()?.then(() => this.isValid) ?? this.isValid;
  }

  /** Blocks if `settle` was not awaited after the last move. */
  get isValid(): boolean {
    for (let paused = this.proceed(); paused !== undefined; paused = this.proceed())
      paused.finish();
    return this.heap.length > 0;
  }

  /** A copy, which costs less than the first view of a cursor's small array. Requires `isValid`. */
  get key(): Uint8Array {
    const { keyBytes, keyStart, keyEnd } = this.heap[0]!;
    const start = keyStart + this.keyAt;
    const key = pooledBytes(keyEnd - start);
    for (let at = 0; at < key.length; at++) key[at] = keyBytes[start + at]!;
    return key;
  }

  /** A view of the current record. */
  get value(): Uint8Array {
    const { valueBytes, valueStart, valueEnd } = this.first();
    return valueBytes.subarray(valueStart, valueEnd);
  }

  /** Does not read the value, which may be large. */
  get valueLength(): number {
    const { valueStart, valueEnd } = this.first();
    return valueEnd - valueStart;
  }

  get partition(): number {
    return this.heap[0]!.partition;
  }

  get sequence(): number {
    return this.first().sequence;
  }

  whenDurable(sequence: number): Promise<void> | undefined {
    return this.snapshot.whenDurable(sequence);
  }

  /** May keys of the range be missing because an SSTable was lost? */
  get isIncomplete(): boolean {
    return this.snapshot.lostRanges.some(({ start, end }) => this.touches(start, end));
  }

  get gap(): CorruptionError | undefined {
    if (!this.isIncomplete) return undefined;
    return new CorruptionError("Cannot read all keys: part of the bucket is lost", "", -1);
  }

  private touches(start: Uint8Array, end: Uint8Array): boolean {
    for (let partition = 0; partition < this.partitionCount; partition++) {
      if (!this.isWanted(partition)) continue;
      const lower = this.lowerOf(partition);
      const upper = this.upperOf(partition);
      if (compareBytes(start, upper) < 0 && compareBytes(end, lower) >= 0) return true;
    }
    return false;
  }

  private isWanted(partition: number): boolean {
    return this.partitions === undefined || this.partitions.has(partition);
  }

  private lowerOf(partition: number): Uint8Array {
    return internalKeyOf(partition, this.bucketPrefix, this.range.lower);
  }

  private upperOf(partition: number): Uint8Array {
    const { upper } = this.range;
    if (upper !== undefined) return internalKeyOf(partition, this.bucketPrefix, upper);
    // The prefix ends with 0x00, so it has a successor.
    return prefixSuccessor(internalKeyOf(partition, this.bucketPrefix, EMPTY_BYTES))!;
  }

  next(): void {
    const iterator = this.first();
    do {
      if (this.isReverse) iterator.previous();
      else iterator.next();
    } while (iterator.isValid && this.passes(iterator));
    this.moved = iterator;
    this.proceed();
  }

  /** The iterator on the current record. */
  protected first(): ScanIterator {
    if (this.reloadTop() !== undefined) assert(this.isValid, "a snapshot keeps its entries");
    return this.heap[0]!.iterator!; // `reloadTop` has given it one
  }

  /** Rereads the current record if only its key was held. Returns the iterator if it has paused. */
  private reloadTop(): ScanIterator | undefined {
    const run = this.heap[0];
    if (run === undefined || run.iterator !== undefined) return undefined;
    const key = this.isReverse ? concatBytes(run.keyBytes, ZERO) : run.keyBytes;
    this.moved = this.seek(this.freeIterator(), run.partition, key);
    return this.proceed();
  }

  /** Completes the last move as far as possible without waiting. Returns the iterator if one has paused. */
  private proceed(): ScanIterator | undefined {
    for (;;) {
      if (this.moved?.isPaused === true) return this.moved;
      if (this.moved !== undefined) this.settleTop(this.moved);
      this.moved = undefined;
      const { skipped } = this;
      const run = this.heap[0];
      if (skipped === undefined || run === undefined || !startsWith(this.key, skipped.group)) break;
      const target = internalKeyOf(run.partition, this.bucketPrefix, skipped.behind);
      this.moved = this.seek(run.iterator ?? this.freeIterator(), run.partition, target);
    }
    this.skipped = undefined;
    return undefined;
  }

  /** Seeks in the direction of the scan, limited to the range within `partition`. */
  private seek(iterator: ScanIterator, partition: number, key: Uint8Array): ScanIterator {
    iterator.limit = this.isReverse ? this.lowerOf(partition) : this.upperOf(partition);
    if (this.isReverse) iterator.seekBefore(key);
    else iterator.seek(key);
    return iterator;
  }

  private hold(run: Run, iterator: ScanIterator): void {
    this.heldBytes -= run.heldBytes;
    run.stand(iterator);
    this.heldBytes += run.heldBytes;
  }

  /** Releases the record of a waiting run if the scan holds too many bytes. */
  private releaseIfOverBudget(run: Run): void {
    if (this.heldBytes <= this.heldBytesMax) return;
    this.heldBytes -= run.heldBytes;
    this.spare = run.leave();
  }

  private freeIterator(): ScanIterator {
    const iterator = this.spare ?? this.snapshot.scanWithin(this.#filtered!); // only an open scan seeks
    this.spare = undefined;
    return iterator;
  }

  /** Moves past every key that starts with `group`. The current key must start with it. */
  skip(group: Uint8Array): void {
    const behind = this.isReverse ? group : prefixSuccessor(group);
    if (behind === undefined) {
      this.heap.length = 0;
      return;
    }
    this.skipped = { group, behind };
    this.proceed();
  }

  /** Seeks that have to wait for the disk do so concurrently. */
  private async open(): Promise<void> {
    const { partitionCount, isReverse, slice } = this;
    const step = isReverse ? -1 : 1;
    const paused = new Map<number, ScanIterator>();
    const prefix = concatBytes(this.bucketPrefix, commonPrefixOf(this.range));
    const filtered = (this.#filtered = this.snapshot.runsWith(prefix, partitionCount));
    const first = this.partitions?.lowerBound ?? 0;
    const end = Math.min(partitionCount, this.partitions?.upperBound ?? Infinity);
    for (
      let partition = isReverse ? end - 1 : first;
      partition >= first && partition < end;
      partition += step
    ) {
      if (!filtered.mayHave(partition) || !this.isWanted(partition)) continue;
      this.soughtCount++;
      const start = isReverse ? this.upperOf(partition) : this.lowerOf(partition);
      const iterator = this.seek(this.freeIterator(), partition, start);
      if (iterator.isPaused) paused.set(partition, iterator);
      else if (!filtered.areAllRead(partition)) this.addRun(partition, iterator);
      else {
        const { reachedKey } = iterator;
        if (reachedKey === undefined) break;
        const reached = partitionIn(reachedKey);
        this.addRun(partition, iterator);
        // The partitions in between are empty.
        if (reached !== partition) partition = reached - step;
      }
      if (slice.add(SEEK_BYTES)) await slice.next();
      if (paused.size >= PAUSED_SEEKS_MAX) await this.addPausedRuns(paused);
    }
    if (paused.size > 0) await this.addPausedRuns(paused);
  }

  private async addPausedRuns(paused: Map<number, ScanIterator>): Promise<void> {
    await Promise.all(Array.from(paused.values(), async (iterator) => iterator.settle()));
    for (const [partition, iterator] of paused) this.addRun(partition, iterator);
    paused.clear();
  }

  /** If the seek has found nothing, its iterator is free again. */
  private addRun(partition: number, iterator: ScanIterator): void {
    if (!iterator.isValid) return void (this.spare = iterator);
    const run = new Run(partition);
    this.hold(run, iterator);
    this.releaseIfOverBudget(run);
    this.push(run);
  }

  /** @param iterator the iterator of the first run, which has just moved */
  private settleTop(iterator: ScanIterator): void {
    const run = this.heap[0]!;
    if (iterator.isValid) {
      this.hold(run, iterator);
      this.sink(0);
      if (this.heap[0] !== run) this.releaseIfOverBudget(run);
      return;
    }
    this.heldBytes -= run.heldBytes;
    this.spare = iterator;
    const last = this.heap.pop()!;
    if (this.heap.length > 0) this.heap[0] = last;
    this.sink(0);
  }

  private push(run: Run): void {
    const { heap } = this;
    let at = heap.push(run) - 1;
    while (at > 0 && this.isBefore(run, heap[(at - 1) >> 1]!)) {
      heap[at] = heap[(at - 1) >> 1]!;
      at = (at - 1) >> 1;
    }
    heap[at] = run;
  }

  private sink(from: number): void {
    const { heap } = this;
    const run = heap[from];
    if (run === undefined) return;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && this.isBefore(heap[child + 1]!, heap[child]!)) child++;
      if (!this.isBefore(heap[child]!, run)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = run;
  }

  private isBefore(a: Run, b: Run): boolean {
    const order = compareRanges(
      a.keyBytes,
      a.keyStart + this.keyAt,
      a.keyEnd,
      b.keyBytes,
      b.keyStart + this.keyAt,
      b.keyEnd,
    );
    return this.isReverse ? order > 0 : order < 0;
  }
}
