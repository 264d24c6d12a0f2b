/**
 * The source from which each key lost to disk corruption is restored (docs/internals/decisions/failures.md#healing).
 *
 * Bucket keys are fetched from the other replicas. System tables are not replicated, and each declares what
 * happens to it (`keyspace/own-table.ts`).
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import { bucketPrefix, internalKeyOf } from "../../../ring/partition.ts";
import type { LostRange } from "../../../storage/store.ts";
import type { AntiEntropy } from "../anti-entropy/anti-entropy.ts";
import { holdsPartition } from "../anti-entropy/held-trees.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { chunkBucketOf } from "../../local/buckets/chunk-bucket.ts";

type NodeParts = NodeWith<"id" | "store" | "buckets" | "cluster" | "data" | "view">;

/** Errors that mean that an older local state is rejected for good. */
const SETTLED: readonly string[] = ["suspect-state", "not-owner"];

export class Restorer {
  private readonly node: NodeParts;
  private readonly antiEntropy: AntiEntropy;

  constructor(node: NodeParts, antiEntropy: AntiEntropy) {
    this.node = node;
    this.antiEntropy = antiEntropy;
  }

  /** Does this node hold the partition in any active layout? */
  holds(partition: number): boolean {
    return holdsPartition(this.node, partition);
  }

  /**
   * The key ranges of the partition, in order, that have no other replica: those of buckets with replication factor 1.
   */
  soleIn(partition: number): readonly KeyRange[] {
    const { buckets, view } = this.node;
    const { copies } = this.node.cluster;
    return buckets
      .names()
      .filter((name) => view.effectiveN(copies.copiesOf(name)) === 1)
      .flatMap((name) => [name, chunkBucketOf(name)])
      .sort()
      .map((name) => {
        const lower = internalKeyOf(partition, bucketPrefix(name), EMPTY_BYTES);
        return { lower, upper: prefixSuccessor(lower)! }; // it ends with 0x00
      });
  }

  /**
   * Merges the other replicas' records of the range, with lost local records counting as absent. Returns true only if
   * enough of the N replicas were compared that every write quorum with this node includes one of them: a majority
   * of N, or all others if they are fewer.
   */
  fetchRange(partition: number, heal: KeyRange): Promise<boolean> {
    assert(this.holds(partition), "only a replica fetches a range");
    return this.antiEntropy.repairPartitions([partition], { heal });
  }

  /**
   * Merges an older local state if it cannot resurrect a deleted key. A state that no replica vouches for is
   * quarantined. Resolves when the outcome is durable.
   */
  async offer(internalKey: Uint8Array, record: Uint8Array): Promise<void> {
    const { node } = this;
    await node.store.whenCached(internalKey);
    const place = node.buckets.locate(internalKey);
    // The partition may have moved to other nodes, and been dropped here, since the record was read.
    if (!node.cluster.isOwner(place)) return;
    const source = { node: node.id, purpose: "exchange", ownedSince: 0 } as const;
    const merging = { encoded: record, source, isHealing: true };
    try {
      const state = decodeRecord(record);
      await node.data.replica.merge(place, state, merging);
    } catch (thrown) {
      // A key that has moved is the responsibility of its new replicas.
      const isSettled = thrown instanceof HutchError && SETTLED.includes(thrown.code);
      if (!isSettled) throw thrown;
    }
  }

  /** Call this in the turn in which the damage is found. A new incarnation is durable when it returns. */
  lost(partitions: readonly number[], ranges: readonly LostRange[]): void {
    this.node.data.state.lost("damage", partitions);
    this.antiEntropy.trees.damaged(ranges);
  }

  /** Rebuilds the trees of a healed partition. */
  async rebuildTree(partition: number): Promise<void> {
    await this.antiEntropy.side.facts.saved();
    await this.antiEntropy.trees.rebuild(partition, "healed");
  }
}
