/**
 * A Merkle tree over a set of entries, small enough to keep for every partition and cheap enough to update on every
 * write (Dynamo, section 4.7).
 *
 *   root                         XOR of all entry hashes
 *   64 branches                  each the XOR of its leafCount / 64 leaves
 *   leafCount leaves             each the XOR of the hashes of the entries that fall into it (tictac trees of Riak)
 *
 * The same `toggle` adds and removes an entry, in any order, so the tree depends only on the set. Other Merkle trees
 * hash the children of each inner node, whereas every level here is an XOR. This is equally safe: two sets have the
 * same root only if the hashes in which they differ XOR to 0. For hashes that an attacker cannot choose
 * (`entry-hash.ts`), that has the probability 2^-64, the same as a collision of a hash of hashes. The root is thus
 * current after every toggle, without recomputation or dirty flags. Branches are computed on demand, because they are
 * needed only when the roots differ, and 4096 leaves take a few microseconds.
 *
 * Memory: 8 bytes per leaf, allocated with the first entry. For each replication factor, `leafCountFor` keeps the total
 * for all partitions below 8 MiB up to Q = 16384 (32 MiB at Q = 65536).
 * The leaves do not grow with the data: with 100 TB of 1 KB values in a cluster, each of 2^20 covers 95,000 keys.
 *
 * Invariants: the root is the XOR of the leaves, and it is 0 for an empty tree, including one whose entries were all
 * removed.
 */
import { assert } from "../base/assert.ts";

export const BRANCH_COUNT = 64;
export const LEAF_COUNT_MIN = BRANCH_COUNT;
export const LEAF_COUNT_MAX = 4096;
/** The total leaves of a node's trees for one replication factor, unless each tree is already at the minimum. */
const LEAVES_OF_ALL = 2 ** 20;
const NO_LEAVES = new Uint32Array(0);

/** How many leaves each tree has in a cluster of `partitionCount`. Frozen: nodes compare leaves. */
export function leafCountFor(partitionCount: number): number {
  return Math.max(LEAF_COUNT_MIN, Math.min(LEAF_COUNT_MAX, LEAVES_OF_ALL / partitionCount));
}

/** Hashes are pairs of words, low before high, in one array: hash i is at 2i. */
export class MerkleTree {
  readonly leafCount: number;
  /** Empty until the first entry. */
  private words: Uint32Array = NO_LEAVES;
  private rootLow = 0;
  private rootHigh = 0;

  /** @param leafCount a power of two in 64..4096 */
  constructor(leafCount: number) {
    assert(
      leafCount >= LEAF_COUNT_MIN &&
        leafCount <= LEAF_COUNT_MAX &&
        Number.isInteger(Math.log2(leafCount)),
      "a tree has 64 to 4096 leaves, a power of two",
    );
    this.leafCount = leafCount;
  }

  /** Adds the entry with this hash, or removes it. */
  toggle(leaf: number, low: number, high: number): void {
    assert(leaf >= 0 && leaf < this.leafCount, "a leaf is one of the tree");
    if (this.words.length === 0) this.words = new Uint32Array(2 * this.leafCount);
    const { words } = this;
    words[2 * leaf]! ^= low;
    words[2 * leaf + 1]! ^= high;
    this.rootLow = (this.rootLow ^ low) >>> 0;
    this.rootHigh = (this.rootHigh ^ high) >>> 0;
  }

  /** [low, high] */
  root(): Uint32Array {
    return new Uint32Array([this.rootLow, this.rootHigh]);
  }

  /** 64 hashes. */
  branches(): Uint32Array {
    const branches = new Uint32Array(2 * BRANCH_COUNT);
    const branchWords = (2 * this.leafCount) / BRANCH_COUNT;
    const { words } = this;
    for (let start = 0; start < words.length; start += branchWords) {
      let low = 0;
      let high = 0;
      for (let at = start; at < start + branchWords; at += 2) {
        low ^= words[at]!;
        high ^= words[at + 1]!;
      }
      branches[(2 * start) / branchWords] = low;
      branches[(2 * start) / branchWords + 1] = high;
    }
    return branches;
  }

  /** The leafCount / 64 hashes below `branch`, from leaf `branch * leafCount / 64` on; a copy. */
  leaves(branch: number): Uint32Array {
    assert(branch >= 0 && branch < BRANCH_COUNT, "a tree has 64 branches");
    const branchWords = (2 * this.leafCount) / BRANCH_COUNT;
    if (this.words.length === 0) return new Uint32Array(branchWords);
    return this.words.slice(branch * branchWords, (branch + 1) * branchWords);
  }

  /** Calls `visit` for every leaf that is not 0, in order. */
  forEachLeaf(visit: (leaf: number, low: number, high: number) => void): void {
    const { words } = this;
    for (let at = 0; at < words.length; at += 2)
      if (words[at] !== 0 || words[at + 1] !== 0) visit(at >> 1, words[at]!, words[at + 1]!);
  }

  get memoryBytes(): number {
    return this.words.byteLength;
  }
}
