/** A few nodes with trees and anti-entropy: `many-nodes.ts` and what a node needs to become equal to the others. */
import { AntiEntropy } from "../../src/cluster/repair/anti-entropy/anti-entropy.ts";
import type { MerkleIndex } from "../../src/cluster/repair/anti-entropy/merkle-index.ts";
import type { Topics } from "../../src/cluster/peers/topics.ts";
import type { MergeGate } from "../../src/cluster/local/replica/merge-gate.ts";
import { Tombstones } from "../../src/cluster/repair/tombstones/tombstones.ts";
import {
  HOUR_MS,
  type ManyNode,
  ManyNodes,
  type ManyNodesOptions,
  type NodeExtension,
  Q,
} from "./many-nodes.ts";

const PARTITIONS = Array.from({ length: Q }, (_, partition) => partition);

export interface RepairClusterOptions extends ManyNodesOptions {
  readonly gate?: MergeGate;
  readonly intervalMs?: number;
}

/** The trees of one node, how it answers, and how it drives. Rounds begin when a test says so. */
export class RepairPart implements NodeExtension {
  readonly tombstones: Tombstones;
  readonly antiEntropy: AntiEntropy;
  readonly trees: MerkleIndex;
  readonly topics: Topics;
  /** Keys that others would not take from this node. */
  readonly refused: Uint8Array[] = [];

  constructor({ local }: ManyNode, { gate }: RepairClusterOptions) {
    this.tombstones = new Tombstones(local);
    this.antiEntropy = new AntiEntropy(local, this.tombstones);
    this.trees = this.antiEntropy.trees;
    this.topics = { ...this.antiEntropy.topics, ...this.tombstones.topics };
    const { suspects } = this.tombstones;
    const review = suspects.review.bind(suspects);
    suspects.review = (internalKey) => {
      this.refused.push(internalKey.slice());
      return review(internalKey);
    };
    if (gate !== undefined) local.data.replica.gate = gate;
    this.trees.start(PARTITIONS);
  }

  async stop(): Promise<void> {
    await this.antiEntropy.close();
    await this.tombstones.facts.saved();
  }
}

export async function startRepairCluster(
  count: number,
  options: RepairClusterOptions = {},
): Promise<ManyNodes> {
  const { intervalMs: repairIntervalMs = 10 * 60_000 } = options;
  const cluster = await ManyNodes.start(count, {
    ...options,
    config: { repairIntervalMs, gcDelayMs: 24 * HOUR_MS },
    extend: (node) => new RepairPart(node, options),
  });
  for (const node of cluster.nodes) await cluster.run(partOf(node).tombstones.ownershipChanged());
  return cluster;
}

export function partOf(node: ManyNode): RepairPart {
  return node.extension as RepairPart; // `startRepairCluster` gives every node one
}
