/**
 * Repairs a slow replica whose backlog did not fit into `UnacknowledgedKeys`, while that replica goes on serving.
 *
 *   overflow   the key is dropped, its partition is noted, and the target is marked (`hint-needs-repair.ts`)
 *   repair     once the target has the keys that did fit, the noted partitions are pushed by their Merkle trees
 *   done       the mark is cleared, unless other losses have contributed to it
 *
 * The partitions are kept in memory, at most all of them for each target. The mark is on disk, so after a crash of this
 * node the target still compares all its trees the next time it syncs.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { AntiEntropy } from "../anti-entropy/anti-entropy.ts";
import { BACKLOG_LOSS } from "../../local/hints/hint-needs-repair.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"buckets" | "cluster" | "data" | "view">;

interface Backlog {
  readonly partitions: Set<number>;
  /** The layout version at the first overflow. Under another one this node may have given the keys away. */
  readonly layoutVersion: number;
}

export type TreePusher = Pick<AntiEntropy, "push">;

export class BacklogRepair {
  readonly #node: NodeParts;
  readonly #antiEntropy: TreePusher;
  readonly #backlogs = new Map<NodeId, Backlog>();

  constructor(node: NodeParts, antiEntropy: TreePusher) {
    this.#node = node;
    this.#antiEntropy = antiEntropy;
  }

  targets(): NodeId[] {
    return [...this.#backlogs.keys()];
  }

  has(target: NodeId): boolean {
    return this.#backlogs.has(target);
  }

  /** Returns false for a key that this node does not replicate, because its trees do not have the write. */
  note(target: NodeId, internalKey: Uint8Array): boolean {
    const place = this.#node.buckets.locate(internalKey);
    if (!this.#node.cluster.isOwner(place)) return false;
    const layoutVersion = this.#node.view.readLayout.version;
    const backlog = this.#backlogs.getOrInsertComputed(target, () => ({
      partitions: new Set(),
      layoutVersion,
    }));
    backlog.partitions.add(place.partition);
    this.#node.data.hints.needsRepair.mark(target, BACKLOG_LOSS);
    return true;
  }

  forget(target: NodeId): void {
    this.#backlogs.delete(target);
  }

  /** Stops at the first partition that fails. The next call continues with the remaining ones. */
  async push(target: NodeId): Promise<void> {
    const backlog = this.#backlogs.get(target);
    if (backlog === undefined) return;
    const { partitions, layoutVersion } = backlog;
    for (const partition of [...partitions]) {
      // A key that is dropped during the push notes its partition again.
      partitions.delete(partition);
      let isComplete = false;
      try {
        ({ isComplete } = await this.#antiEntropy.push(partition, target));
      } finally {
        if (!isComplete) partitions.add(partition);
      }
      if (!isComplete) return;
    }
    if (partitions.size > 0) return;
    this.forget(target);
    const { view } = this.#node;
    const { hints } = this.#node.data;
    if (view.layout.version !== layoutVersion) hints.needsRepair.mark(target, "unacknowledged");
  }
}
