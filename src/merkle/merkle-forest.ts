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
  /** The tree of the last change. Nearly every partition has only one, and a lookup in the map misses the cache. */
  #lastTree: MerkleTree | undefined = undefined;
  #lastCopies = 0;

  constructor(leafCount: number) {
    this.leafCount = leafCount;
  }

  /** Adds an entry to the tree for the replication factor `copies`, or removes it. */
  toggle(copies: number, leaf: number, low: number, high: number): void {
    if (this.#lastTree === undefined || copies !== this.#lastCopies) {
      this.#lastTree = this.trees.get(copies) ?? new MerkleTree(this.leafCount);
      this.#lastCopies = copies;
      this.trees.set(copies, this.#lastTree);
    }
    this.#lastTree.toggle(leaf, low, high);
  }

  get memoryBytes(): number {
    let bytes = 0;
    for (const tree of this.trees.values()) bytes += tree.memoryBytes;
    return bytes;
  }
}
