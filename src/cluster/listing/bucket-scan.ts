/**
 * All keys of one bucket in the own store in byte order, although they lie in Q partitions: a k-way merge over one
 * iterator per partition that holds any, all of one snapshot. A binary heap with the next key on top.
 *
 * Opening costs about one seek per partition, and goes in turns of the event loop. Each partition holds its next
 * record, up to `HELD_BYTES_MAX` together: beyond, only the key, and the record is read again when its turn comes.
 * Deleted and expired keys are still there: the reader decides what to show.
 */
import { assert } from "../../base/assert.ts";
import {
  EMPTY_BYTES,
  compareBytes,
  compareRanges,
  concatBytes,
  prefixSuccessor,
  startsWith,
} from "../../base/bytes.ts";
import { CorruptionError } from "../../base/errors.ts";
import { internalKeyOf, internalPrefixBytes, partitionIn } from "../../ring/partition.ts";
import type { ScanIterator, Store, Snapshot } from "../../storage/store.ts";
import type { Clock } from "../../ports/clock.ts";
import { type KeyRange, type KeyScan, ScanTurn } from "../keyspace/key-scan.ts";
import type { PartitionSet } from "../keyspace/partition-set.ts";

const ZERO = new Uint8Array([0]);
/** Hundreds of partitions may have large records: more than a node has memory for. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
/** Seeks that wait for the disk at the same time while a scan opens; the others come after them. */
const PAUSED_SEEKS_MAX = 64;

/** A partition, at its next key. */
class Run {
  readonly partition: number;
  /** On that key; `undefined` where only a copy of the key is held. */
  iterator: ScanIterator | undefined = undefined;
  keyBytes: Uint8Array = EMPTY_BYTES;
  keyStart = 0;
  keyEnd = 0;
  /** Of the record under the iterator. */
  heldBytes = 0;

  constructor(partition: number) {
    this.partition = partition;
  }

  /** The iterator has come to another key. */
  stand(iterator: ScanIterator): void {
    this.iterator = iterator;
    this.keyBytes = iterator.keyBytes;
    this.keyStart = iterator.keyStart;
    this.keyEnd = iterator.keyEnd;
    this.heldBytes = iterator.valueEnd - iterator.valueStart;
  }

  /** Gives the iterator away, and with it the record. */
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
  private readonly snapshot: Snapshot;
  private readonly bucketPrefix: Uint8Array;
  /** Where the key starts inside an internal key. */
  private readonly keyAt: number;
  private readonly partitionCount: number;
  private readonly range: KeyRange;
  private readonly isReverse: boolean;
  private readonly partitions: PartitionSet | undefined;
  private readonly heap: Run[] = [];
  private readonly clock: Clock;
  /** One that no run needs. */
  private spare: ScanIterator | undefined = undefined;
  /** That of the first run, from its move until the heap is in order again. */
  private moved: ScanIterator | undefined = undefined;
  /** The group that `skip` is passing over, and the first key behind it. */
  private skipped: { readonly group: Uint8Array; readonly behind: Uint8Array } | undefined;
  private hasBegun = false;
  private readonly heldBytesMax: number;
  /** Of all runs. */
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
    this.clock = clock;
    this.heldBytesMax = heldBytesMax;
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
    return this.heap[0]?.iterator?.whenValueCached()?.then(() => undefined);
  }

  /** As `PartitionScan.hasEntry`. */
  hasEntry(): boolean | Promise<boolean> {
    return this.settle()?.then(() => this.isValid) ?? this.isValid;
  }

  /** Blocks where the last move has not been settled. */
  get isValid(): boolean {
    for (let paused = this.proceed(); paused !== undefined; paused = this.proceed())
      paused.finish();
    return this.heap.length > 0;
  }

  /** A view of the current key; requires `isValid`. */
  get key(): Uint8Array {
    const { keyBytes, keyStart, keyEnd } = this.heap[0]!;
    return keyBytes.subarray(keyStart + this.keyAt, keyEnd);
  }

  /** A view of the current record. */
  get value(): Uint8Array {
    const { valueBytes, valueStart, valueEnd } = this.first();
    return valueBytes.subarray(valueStart, valueEnd);
  }

  /** Without reading it: it may be large. */
  get valueLength(): number {
    const { valueStart, valueEnd } = this.first();
    return valueEnd - valueStart;
  }

  get sequence(): number {
    return this.first().sequence;
  }

  whenDurable(sequence: number): Promise<void> | undefined {
    return this.snapshot.whenDurable(sequence);
  }

  /** May something of the range be missing because its table was lost? */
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
    if (this.isReverse) iterator.previous();
    else iterator.next();
    this.moved = iterator;
    this.proceed();
  }

  /** The iterator on the current record. */
  private first(): ScanIterator {
    if (this.reloadTop() !== undefined) assert(this.isValid, "a snapshot keeps its entries");
    return this.heap[0]!.iterator!; // `reloadTop` has given it one
  }

  /** Reads the current record again where only its key was held. Returns the iterator where that has paused. */
  private reloadTop(): ScanIterator | undefined {
    const run = this.heap[0];
    if (run === undefined || run.iterator !== undefined) return undefined;
    const key = this.isReverse ? concatBytes(run.keyBytes, ZERO) : run.keyBytes;
    this.moved = this.seek(this.freeIterator(), run.partition, key);
    return this.proceed();
  }

  /** Completes the last move as far as that goes at once. Returns the iterator where one has paused. */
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

  /** In the direction of the scan, and no further than the range goes in `partition`. */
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

  /** Of a run whose turn has not come. */
  private letGoOfMuch(run: Run): void {
    if (this.heldBytes <= this.heldBytesMax) return;
    this.heldBytes -= run.heldBytes;
    this.spare = run.leave();
  }

  private freeIterator(): ScanIterator {
    const iterator = this.spare ?? this.snapshot.scan();
    this.spare = undefined;
    return iterator;
  }

  /** Past every key that starts with `group`; the current one does. */
  skip(group: Uint8Array): void {
    const behind = this.isReverse ? group : prefixSuccessor(group);
    if (behind === undefined) {
      this.heap.length = 0;
      return;
    }
    this.skipped = { group, behind };
    this.proceed();
  }

  /** Partitions whose seek has to wait for the disk do so side by side. */
  private async open(): Promise<void> {
    const { partitionCount, isReverse } = this;
    const step = isReverse ? -1 : 1;
    const turn = new ScanTurn();
    const paused = new Map<number, ScanIterator>();
    let partition = isReverse ? partitionCount - 1 : 0;
    for (; partition >= 0 && partition < partitionCount; partition += step) {
      if (!this.isWanted(partition)) continue;
      const start = isReverse ? this.upperOf(partition) : this.lowerOf(partition);
      const iterator = this.seek(this.freeIterator(), partition, start);
      if (iterator.isPaused) paused.set(partition, iterator);
      else {
        const { reachedKey } = iterator;
        if (reachedKey === undefined) break;
        const reached = partitionIn(reachedKey);
        this.addRun(partition, iterator);
        // The partitions in between are empty.
        if (reached !== partition) partition = reached - step;
      }
      const bytes = iterator.isValid ? iterator.valueEnd - iterator.valueStart : 0;
      if (turn.add(bytes)) await this.clock.sleep(0);
      if (paused.size >= PAUSED_SEEKS_MAX) await this.addPausedRuns(paused);
    }
    await this.addPausedRuns(paused);
  }

  private async addPausedRuns(paused: Map<number, ScanIterator>): Promise<void> {
    await Promise.all(Array.from(paused.values(), async (iterator) => iterator.settle()));
    for (const [partition, iterator] of paused) this.addRun(partition, iterator);
    paused.clear();
  }

  /** Where the seek has found nothing, its iterator is free again. */
  private addRun(partition: number, iterator: ScanIterator): void {
    if (!iterator.isValid) return void (this.spare = iterator);
    const run = new Run(partition);
    this.hold(run, iterator);
    this.letGoOfMuch(run);
    this.push(run);
  }

  /** @param iterator that of the first run, which it has moved on with */
  private settleTop(iterator: ScanIterator): void {
    const run = this.heap[0]!;
    if (iterator.isValid) {
      this.hold(run, iterator);
      this.sink(0);
      if (this.heap[0] !== run) this.letGoOfMuch(run);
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
