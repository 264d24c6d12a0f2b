/**
 * Scans the entries of one tree in key order, from one snapshot: a partition's buckets with replication factor `n`,
 * optionally limited to some leaves. It skips whole buckets with another replication factor, and blocks without a key
 * of those leaves.
 */
import { EMPTY_BYTES, prefixSuccessor, startsWith } from "../../../base/bytes.ts";
import type { Leaves } from "../../../merkle/merkle-exchange.ts";
import { bucketNameOf } from "../../../ring/partition.ts";
import type { Selection } from "../../../storage/store.ts";
import type { TreeId } from "./exchange-codec.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import { PartitionScan } from "../../local/keyspace/partition-scan.ts";
import type { ExchangeSide } from "./exchange-side.ts";

/** The partition before a bucket's name, and the 0x00 after it. */
const AROUND_NAME_BYTES = 3;

export class TreeScan extends PartitionScan {
  private readonly side: ExchangeSide;
  private readonly tree: TreeId;
  private readonly leaves: ReadonlySet<number> | undefined;
  private readonly since: number;
  /** The key prefix of the current bucket. */
  private prefix: Uint8Array = EMPTY_BYTES;
  private isBucketInTree = false;

  /**
   * @param range of internal keys
   * @param since above 0, only entries with a greater sequence are wanted, and blocks without one are skipped
   */
  constructor(side: ExchangeSide, tree: TreeId, leaves: Leaves, range: KeyRange, since = 0) {
    const wanted = leaves && new Set(leaves);
    const blocks = since > 0 ? blocksAfter(since) : wanted && blocksWith(wanted, side);
    super(side.node.store, [tree.partition], range, false, blocks);
    this.since = since;
    this.side = side;
    this.tree = tree;
    this.leaves = wanted;
  }

  /**
   * Does the entry fall into one of the leaves? Any other entry may be outdated, and only marks the scan's position.
   */
  get isWanted(): boolean {
    if (this.since > 0 && this.sequence <= this.since) return false;
    return this.leaves === undefined || this.leaves.has(this.side.trees.leafOf(this.key));
  }

  /** Advances to an entry of a bucket of this tree. If it is wanted, its value can then be read without blocking. */
  override hasEntry(): boolean | Promise<boolean> {
    while (this.iterator.isValid && !this.isInTree()) this.skipTo(prefixSuccessor(this.prefix)!); // it ends with 0x00
    if (this.iterator.isPaused) return this.hasKey().then(() => this.hasEntry());
    return this.iterator.isValid && (!this.isWanted || super.hasEntry());
  }

  private isInTree(): boolean {
    if (this.prefix.length === 0 || !startsWith(this.key, this.prefix)) {
      const name = bucketNameOf(this.key);
      this.prefix = this.key.slice(0, AROUND_NAME_BYTES + name.length);
      this.isBucketInTree = this.side.node.cluster.copies.copiesOf(name) === this.tree.n;
    }
    return this.isBucketInTree;
  }
}

/** A key's leaf is the low bits of its tag in the block summaries (`merkle/entry-hash.ts`). */
function blocksWith(leaves: ReadonlySet<number>, { trees }: ExchangeSide): Selection {
  const leafMask = trees.leafCount - 1;
  return { wants: () => true, wantsTag: (tag) => leaves.has(tag & leafMask) };
}

function blocksAfter(sequence: number): Selection {
  return { wants: (_dueMs, sequenceMax) => sequenceMax > sequence };
}
