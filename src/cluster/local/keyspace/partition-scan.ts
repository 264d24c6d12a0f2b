/**
 * Scans the client data of all buckets in some partitions, by internal key, partition by partition, from one snapshot.
 * The node's own entries (system entries, idempotency keys, hints) are skipped: they sort below every bucket of their
 * partition.
 *
 * A move may pause (`storage/iterators/scan-iterator.ts`), so a reader asks after each one whether there is an entry:
 *
 *   await scan.hasEntry()   waits for the disk, and yields between runs of deleted entries
 *   scan.isInPage           for a page that is read in one turn, after `whenPageCached`; the next begins at `position`
 *   scan.isValid            blocks for as long as it takes
 */
import { EMPTY_BYTES, compareBytes } from "../../../base/bytes.ts";
import { HINT_KEY_MARK } from "../../../causality/retention.ts";
import { internalKeyOf, partitionIn } from "../../../ring/partition.ts";
import type {
  Bounds,
  EntryIterator,
  ScanIterator,
  Selection,
  Snapshot,
  Store,
} from "../../../storage/store.ts";
import type { KeyRange } from "./key-scan.ts";

/** Bucket names are ASCII letters, digits and a few signs, all between these. */
const BUCKETS_LOWER = new Uint8Array([HINT_KEY_MARK + 1]);
const BUCKETS_UPPER = new Uint8Array([0xff]);

/** A snapshot of the store and a position in it. */
export class EntryScan<Iterator extends EntryIterator = EntryIterator> {
  protected readonly snapshot: Snapshot;
  protected readonly iterator: Iterator;

  private readonly store: Store;

  constructor(store: Store, iteratorOf: (snapshot: Snapshot) => Iterator) {
    this.store = store;
    this.snapshot = store.snapshot();
    this.iterator = iteratorOf(this.snapshot);
  }

  /**
   * Call this at the end of a constructor. If the first seek fails, it reports the damage and releases the snapshot.
   */
  protected begin(seek: () => void): void {
    try {
      seek();
    } catch (thrown) {
      this.store.reportDamage(thrown);
      this[Symbol.dispose]();
      throw thrown;
    }
  }

  [Symbol.dispose](): void {
    this.snapshot.close();
  }

  /** A view; requires `isValid`, as do the next three. */
  get key(): Uint8Array {
    return this.iterator.keyBytes.subarray(this.iterator.keyStart, this.iterator.keyEnd);
  }

  get value(): Uint8Array {
    return this.iterator.valueBytes.subarray(this.iterator.valueStart, this.iterator.valueEnd);
  }

  /** Does not read the value, which may be large. */
  get valueLength(): number {
    return this.iterator.valueEnd - this.iterator.valueStart;
  }

  get sequence(): number {
    return this.iterator.sequence;
  }

  /** See `Snapshot.whenDurable`. */
  whenDurable(sequence: number): Promise<void> | undefined {
    return this.snapshot.whenDurable(sequence);
  }
}

export class PartitionScan extends EntryScan<ScanIterator> {
  private readonly isReverse: boolean;
  /** The ranges to read, one per partition, in scan order. Each has an `upper`. */
  private readonly ranges: readonly Required<KeyRange>[];
  private rangeIndex = -1;

  /**
   * @param partitions in ascending order; `range` is of internal keys
   * @param wanted for a forward scan: the blocks that it needs (`ScanOptions` of storage)
   */
  constructor(
    store: Store,
    partitions: readonly number[],
    range: KeyRange,
    isReverse: boolean,
    wanted?: Selection,
  ) {
    const ranges = partitions.map((partition) => within(partition, range));
    const selection = wanted && { ...wanted, upper: ranges.at(-1)?.upper ?? EMPTY_BYTES };
    super(store, (snapshot) => snapshot.scan({ selection }));
    this.isReverse = isReverse;
    this.ranges = isReverse ? ranges.reverse() : ranges;
    this.begin(() => this.leaveEndedRange());
  }

  get isValid(): boolean {
    for (; this.iterator.isPaused; this.leaveEndedRange()) this.iterator.finish();
    return this.iterator.isValid;
  }

  /** As `hasEntry`, for a reader that may not need the value. */
  async hasKey(): Promise<boolean> {
    for (; this.iterator.isPaused; this.leaveEndedRange()) await this.iterator.settle();
    return this.iterator.isValid;
  }

  /** Without a promise where key and value can be read at once. */
  hasEntry(): boolean | Promise<boolean> {
    if (this.iterator.isPaused) return this.hasKey().then(() => this.hasEntry());
    return this.whenValueCached()?.then(() => true) ?? this.iterator.isValid;
  }

  whenValueCached(): Promise<unknown> | undefined {
    return this.iterator.whenValueCached();
  }

  /** False at the end of a forward scan of one partition, and after a long run of deleted entries. */
  get isInPage(): boolean {
    return this.iterator.isInPage;
  }

  /** A copy of the key at which the next page begins; `undefined` after the last page. */
  get position(): Uint8Array | undefined {
    return this.iterator.position;
  }

  /**
   * After the last page of a forward scan: the partition of the snapshot's next entry of any kind, or `Infinity`. The
   * partitions before it need no scan.
   */
  get nextUsedPartition(): number {
    const { lower, upper } = this.ranges.at(-1)!;
    // An empty range is not sought, so nothing is known.
    if (compareBytes(lower, upper!) >= 0) return 0;
    const key = this.iterator.reachedKey;
    return key === undefined ? Infinity : partitionIn(key);
  }

  get isIncomplete(): boolean {
    return this.snapshot.lostRanges.some(({ start, end }) =>
      this.ranges.some(
        ({ lower, upper }) => compareBytes(start, upper!) < 0 && compareBytes(end, lower) >= 0,
      ),
    );
  }

  next(): void {
    if (this.isReverse) this.iterator.previous();
    else this.iterator.next();
    this.leaveEndedRange();
  }

  /** Moves forward to the first entry at or after `key`. */
  skipTo(key: Uint8Array): void {
    this.iterator.seek(key);
    this.leaveEndedRange();
  }

  /** If the iterator is at the end of its range, continues in the next range that has an entry or a pause. */
  private leaveEndedRange(): void {
    const { iterator, ranges, isReverse } = this;
    while (!iterator.isValid && !iterator.isPaused && this.rangeIndex + 1 < ranges.length) {
      const { lower, upper } = ranges[++this.rangeIndex]!;
      if (compareBytes(lower, upper!) >= 0) continue;
      iterator.limit = isReverse ? lower : upper;
      if (isReverse) iterator.seekBefore(upper!);
      else iterator.seek(lower);
    }
  }
}

/** Waits for the bytes of a page that a forward scan of `range` in `partition` is about to read. */
export function whenPageCached(
  store: Store,
  partition: number,
  range: KeyRange,
  entriesMax: number,
  bytesMax: number,
): Promise<void> | undefined {
  const { lower, upper } = within(partition, range);
  return store.whenPageCached({ lower, upper, entriesMax, bytesMax });
}

/** The buckets of `partition` between two internal keys. An empty key stands for their start, or their end. */
export function boundsIn(
  partition: number,
  lower: Uint8Array = EMPTY_BYTES,
  upper: Uint8Array = EMPTY_BYTES,
): Bounds {
  return within(partition, { lower, upper: upper.length === 0 ? undefined : upper });
}

/** The part of `range` that lies in the buckets of `partition`. */
function within(partition: number, { lower, upper }: KeyRange): Bounds {
  const from = internalKeyOf(partition, BUCKETS_LOWER, EMPTY_BYTES);
  const to = internalKeyOf(partition, BUCKETS_UPPER, EMPTY_BYTES);
  return {
    lower: compareBytes(from, lower) < 0 ? lower : from,
    upper: upper !== undefined && compareBytes(upper, to) < 0 ? upper : to,
  };
}
