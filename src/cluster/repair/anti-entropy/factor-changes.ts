/**
 * Finds the partitions whose Merkle trees a new replication factor makes wrong: those that had a record of the bucket,
 * or one of its chunks, at the moment of the change. Later records enter the tree of the new factor by themselves.
 *
 *   change -> snapshot, in the same turn -> one seek for each partition and bucket, in slices -> verdicts
 *
 * Invariant: a partition is found unaffected only if the snapshot proves it.
 *
 * Until the search ends, no tree counts as complete. All partitions are rebuilt if the node stops meanwhile, if a full
 * disk rolls back the snapshot, or if 256 searches are already waiting.
 */
import { EMPTY_BYTES, compareBytes, prefixSuccessor } from "../../../base/bytes.ts";
import { CorruptionError } from "../../../base/errors.ts";
import { bucketPrefix, internalKeyOf } from "../../../ring/partition.ts";
import type { ScanIterator, Snapshot } from "../../../storage/store.ts";
import { chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";
import { SEEK_BYTES } from "../../local/keyspace/uneven-sample.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { CopiesByBucket } from "../../local/view/bucket-copies.ts";
import { Slices } from "../../peers/pacing/slices.ts";
import { touchesPartition } from "./merkle-store.ts";

type NodeParts = NodeWith<"clock" | "store" | "parameters" | "work">;

/** Each search pins a snapshot until it ends. A change beyond them counts as affecting all partitions. */
export const SEARCHES_MAX = 256;

export class FactorChanges {
  /** The searches that run or wait. */
  searchCount = 0;
  isStopped = false;
  readonly #node: NodeParts;
  #factors: CopiesByBucket;
  #lastSearch: Promise<unknown> = Promise.resolve();

  constructor(node: NodeParts, factors: CopiesByBucket) {
    this.#node = node;
    this.#factors = factors;
  }

  /**
   * Call it in the turn in which the factors change. Resolves with the affected ones among `partitions`, which after
   * `stop` include all that were not searched. Rejects if a full disk has rolled back a part of the snapshot.
   */
  async affected(
    factors: CopiesByBucket,
    partitions: readonly number[],
  ): Promise<readonly number[]> {
    const prefixes = changedPrefixes(this.#factors, factors);
    this.#factors = factors;
    if (this.isStopped || this.searchCount >= SEARCHES_MAX) return partitions;
    using snapshot = this.#node.store.snapshot();
    const { lastSequence } = this.#node.store;
    const search = this.#lastSearch.then(async () => {
      // After a rollback, the snapshot shows later writes, which have taken over its sequence numbers.
      await snapshot.whenDurable(lastSequence);
      return this.#search(snapshot, prefixes, partitions);
    });
    this.#lastSearch = Promise.allSettled([search]);
    this.searchCount++;
    try {
      return await search;
    } finally {
      this.searchCount--;
    }
  }

  stop(): void {
    this.isStopped = true;
  }

  async #search(
    snapshot: Snapshot,
    prefixes: readonly Uint8Array[],
    partitions: readonly number[],
  ): Promise<readonly number[]> {
    const { store } = this.#node;
    const slices = new Slices(this.#node);
    const affected: number[] = [];
    for (const partition of partitions) {
      const isLost = snapshot.lostRanges.some((range) => touchesPartition(range, partition));
      try {
        const isUnknown = isLost || this.isStopped;
        if (isUnknown || (await this.#hasRecord(snapshot.scan(), partition, prefixes, slices)))
          affected.push(partition);
      } catch (thrown) {
        if (!(thrown instanceof CorruptionError)) throw thrown;
        store.reportDamage(thrown);
        affected.push(partition);
      }
    }
    return affected;
  }

  /** A seek also answers for all buckets before the key that it reaches, so many empty ones cost no more than one. */
  async #hasRecord(
    iterator: ScanIterator,
    partition: number,
    prefixes: readonly Uint8Array[],
    slices: Slices,
  ): Promise<boolean> {
    let reached: Uint8Array | undefined = EMPTY_BYTES;
    for (const prefix of prefixes) {
      const lower = internalKeyOf(partition, prefix, EMPTY_BYTES);
      const upper = prefixSuccessor(lower)!; // a prefix ends with a zero byte
      if (compareBytes(upper, reached) <= 0) continue;
      iterator.limit = upper;
      iterator.seek(lower);
      await iterator.settle();
      if (iterator.isValid) return true;
      reached = iterator.reachedKey?.slice();
      await slices.add(SEEK_BYTES);
      if (this.isStopped) return true;
      if (reached === undefined) break;
    }
    return false;
  }
}

/** The prefixes of the buckets with another factor, and of their chunk buckets, in key order. */
function changedPrefixes(before: CopiesByBucket, now: CopiesByBucket): readonly Uint8Array[] {
  return [...new Set([...before.keys(), ...now.keys()])]
    .filter((name) => before.get(name) !== now.get(name))
    .flatMap((name) => [name, chunkBucketOf(name)])
    .map(bucketPrefix)
    .sort(compareBytes);
}
