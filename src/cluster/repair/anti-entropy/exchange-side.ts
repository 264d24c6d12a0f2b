/** This node's state for all exchanges: its Merkle trees and its metadata on garbage-collected tombstones. */
import { SecondChanceCache } from "../../../base/collections/second-chance.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { PartitionFacts } from "../tombstones/partition-facts.ts";
import type { Suspects } from "../tombstones/suspects.ts";
import type { Tombstones } from "../tombstones/tombstones.ts";
import type { RootEntry, TreeId } from "./exchange-codec.ts";
import type { MerkleIndex } from "./merkle-index.ts";

/** Beyond this number a cursor is evicted, and its exchange starts over. */
const CURSORS_MAX = 4096;
/** Longer than a write takes to reach all replicas. */
export const CONFIRM_PAUSE_MS = 1000;

export class ExchangeSide {
  readonly node: LocalNode;
  readonly trees: MerkleIndex;
  readonly facts: PartitionFacts;
  readonly suspects: Suspects;
  /**
   * The resume positions of interrupted full exchanges, by name. They are in memory only: after a restart the trees
   * find the remaining differences.
   */
  readonly cursors = new SecondChanceCache<string, Uint8Array>(CURSORS_MAX);
  /** The pause between two comparisons of the same leaves. */
  confirmPauseMs = CONFIRM_PAUSE_MS;

  constructor(node: LocalNode, trees: MerkleIndex, { facts, suspects }: Tombstones) {
    this.node = node;
    this.trees = trees;
    this.facts = facts;
    this.suspects = suspects;
  }

  /** The entry of a tree in a `roots` message. */
  rootEntry({ partition, n }: TreeId): RootEntry {
    const root = this.trees.isReady(partition) ? this.trees.tree(partition, n).root() : undefined;
    return { partition, n, root, gcFloor: this.facts.gcFloorOf(partition) };
  }
}
