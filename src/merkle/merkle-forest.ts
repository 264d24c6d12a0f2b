/**
 * The Merkle trees of one partition, one for each replication factor that its buckets have. Buckets with different
 * replication factors have different replicas, and two nodes can compare only the data that both replicate. A tree is
 * created with its first entry, and a missing tree counts as empty.
 */
import { MerkleTree } from "./merkle-tree.ts";

export class MerkleForest {
  readonly leafCount: number;
  /** Indexed by replication factor, in order of creation. */
  readonly trees = new Map<number, MerkleTree>();

  constructor(leafCount: number) {
    this.leafCount = leafCount;
  }

  /** Adds an entry to the tree for the replication factor `copies`, or removes it. */
  toggle(copies: number, leaf: number, low: number, high: number): void {
    let tree = this.trees.get(copies);
    if (tree === undefined) {
      tree = new MerkleTree(this.leafCount);
      this.trees.set(copies, tree);
    }
    tree.toggle(leaf, low, high);
  }

  get memoryBytes(): number {
    let bytes = 0;
    for (const tree of this.trees.values()) bytes += tree.memoryBytes;
    return bytes;
  }
}
