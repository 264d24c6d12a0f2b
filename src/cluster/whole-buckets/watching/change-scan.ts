/**
 * Scans the keys of one bucket, or those with a prefix, over all partitions of the local store. It returns the entries
 * newer than a sequence number, and older ones that share their blocks.
 */
import { EMPTY_BYTES, compareBytes, concatBytes, startsWith } from "../../../base/bytes.ts";
import { internalKeyOf, partitionIn, PARTITION_COUNT_MAX } from "../../../ring/partition.ts";
import { EntryScan } from "../../local/keyspace/partition-scan.ts";
import type { ScanIterator, Store } from "../../../storage/store.ts";

const ZERO = new Uint8Array([0]);

export class ChangeScan extends EntryScan<ScanIterator> {
  /** The last key that the scan has passed; empty for none. */
  passed: Uint8Array = EMPTY_BYTES;
  /** The latest result of `hasEntry`. */
  isValid = false;
  private readonly prefix: Uint8Array;

  /**
   * @param prefix `bucketPrefix` and the key prefix
   * @param after an internal key after which the scan starts; empty for none
   */
  constructor(store: Store, since: number, prefix: Uint8Array, after: Uint8Array) {
    super(store, (snapshot) => snapshot.scanSince(since));
    this.prefix = prefix;
    const start =
      after.length === 0 ? internalKeyOf(0, prefix, EMPTY_BYTES) : concatBytes(after, ZERO);
    this.begin(() => this.iterator.seek(start));
  }

  next(): void {
    this.passed = this.key.slice();
    this.iterator.next();
  }

  /**
   * Call this after each move. Skips other buckets, from partition to partition, and waits for the disk. Returns no
   * promise if key and value can be read at once.
   */
  hasEntry(): boolean | Promise<boolean> {
    const { iterator } = this;
    for (this.isValid = false; iterator.isValid;) {
      const partition = partitionIn(this.key);
      const start = internalKeyOf(partition, this.prefix, EMPTY_BYTES);
      this.isValid = startsWith(this.key, start);
      if (this.isValid) return iterator.whenValueCached()?.then(() => true) ?? true;
      const isBefore = compareBytes(this.key, start) < 0;
      if (!isBefore && partition + 1 >= PARTITION_COUNT_MAX) return false;
      iterator.seek(isBefore ? start : internalKeyOf(partition + 1, this.prefix, EMPTY_BYTES));
    }
    return iterator.settle()?.then(() => this.hasEntry()) ?? false;
  }
}
