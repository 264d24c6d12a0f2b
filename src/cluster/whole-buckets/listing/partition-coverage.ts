/**
 * Chooses the nodes that a listing reads: for every partition, enough replicas that each acknowledged write is on one
 * of them.
 *
 *   1. First this node, for all partitions that it replicates.
 *   2. Then the node that covers the most partitions that still need a replica, until none does or no node helps.
 *   3. A node that is a last choice, such as a far one, gets only the partitions that still need a replica then.
 *
 * This is greedy set cover: few distinct nodes, but not always the fewest. Only serving replicas are chosen, because a
 * key that a replica does not list counts as absent. Partitions without enough replicas are returned, and the listing
 * reports them.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";

export interface CoveringNode {
  readonly node: NodeId;
  readonly partitions: PartitionSet;
}

export interface Coverage {
  readonly nodes: readonly CoveringNode[];
  /** Some replicas were found, but fewer than wanted. */
  readonly partial: PartitionSet;
  /** No replica was found. */
  readonly missing: PartitionSet;
}

export interface CoverageWanted {
  /** The bucket's replication factor. */
  readonly n: ReplicaCount;
  readonly partitions: readonly number[];
  readonly copies: number;
  /** Filters the serving replicas. */
  readonly mayAsk: (node: NodeId, partition: number) => boolean;
  /** A node is chosen only if none of a lower rank can help. */
  readonly rankOf?: (node: NodeId) => number;
}

interface KeptCoverage {
  /** The nodes that were excluded or a last choice. */
  readonly exceptions: string;
  readonly coverage: Coverage;
}

const keptByView = new WeakMap<ClusterView, Map<ReplicaCount, KeptCoverage>>();

/** A majority of the replicas of every partition. It is computed again when the view or a node's standing changes. */
export function coverByQuorum(
  view: ClusterView,
  n: ReplicaCount,
  mayAsk: (node: NodeId) => boolean,
  rankOf: (node: NodeId) => number = () => 0,
): Coverage {
  let exceptions = "";
  for (const node of view.planned.keys())
    if (!view.isServing(node) || !mayAsk(node)) exceptions += `-${node}`;
    else if (rankOf(node) > 0) exceptions += `?${node}:${rankOf(node)}`;
  const byCopies = keptByView.getOrInsertComputed(view, () => new Map());
  const kept = byCopies.get(n);
  if (kept?.exceptions === exceptions) return kept.coverage;
  const copies = Math.floor(view.effectiveN(n) / 2) + 1;
  const partitions = PartitionSet.all(view.layout.q).members();
  const coverage = cover(view, { n, partitions, copies, mayAsk, rankOf });
  byCopies.set(n, { exceptions, coverage });
  return coverage;
}

export function cover(view: ClusterView, wanted: CoverageWanted): Coverage {
  const search = new CoverSearch(view, wanted);
  const nodes: CoveringNode[] = [];
  let chosen = search.helps.has(view.self) ? view.self : search.mostHelpful();
  while (chosen !== undefined) {
    nodes.push({ node: chosen, partitions: search.choose(chosen) });
    chosen = search.mostHelpful();
  }
  return { nodes, ...search.shortage() };
}

class CoverSearch {
  /** For each node not yet chosen, the number of its partitions that still need a replica. */
  readonly helps = new Map<NodeId, number>();
  private readonly ranks = new Map<NodeId, number>();
  private readonly partitionCount: number;
  private readonly copies: number;
  /** The eligible replicas of each partition. */
  private readonly owners = new Map<number, readonly NodeId[]>();
  private readonly shortOf = new Map<number, number>();

  constructor(view: ClusterView, { n, partitions, copies, mayAsk, rankOf }: CoverageWanted) {
    this.partitionCount = view.layout.q;
    this.copies = copies;
    const isServing = new Map<NodeId, boolean>();
    for (const id of view.planned.keys()) isServing.set(id, view.isServing(id));
    for (const partition of partitions) {
      const owners = view
        .owners(partition, n)
        .filter((owner) => isServing.get(owner) === true && mayAsk(owner, partition));
      this.owners.set(partition, owners);
      this.shortOf.set(partition, copies);
      for (const owner of owners) this.helps.set(owner, (this.helps.get(owner) ?? 0) + 1);
    }
    for (const node of this.helps.keys()) this.ranks.set(node, rankOf?.(node) ?? 0);
  }

  /** The first of the nodes of the lowest rank that cover the most partitions, or `undefined` if none covers any. */
  mostHelpful(): NodeId | undefined {
    let best: NodeId | undefined;
    let most = 0;
    let lowest = Infinity;
    for (const [node, count] of this.helps) {
      const rank = this.ranks.get(node)!;
      if (count === 0 || rank > lowest || (rank === lowest && count <= most)) continue;
      best = node;
      most = count;
      lowest = rank;
    }
    return best;
  }

  /** Chooses `node` for all of its partitions that still need a replica. */
  choose(node: NodeId): PartitionSet {
    this.helps.delete(node);
    const chosen = PartitionSet.none(this.partitionCount);
    for (const [partition, short] of this.shortOf) {
      const owners = this.owners.get(partition)!;
      if (!owners.includes(node)) continue;
      chosen.add(partition);
      if (short > 1) this.shortOf.set(partition, short - 1);
      else this.satisfied(partition, owners);
    }
    return chosen;
  }

  private satisfied(partition: number, owners: readonly NodeId[]): void {
    this.shortOf.delete(partition);
    for (const owner of owners) {
      const count = this.helps.get(owner);
      if (count !== undefined) this.helps.set(owner, count - 1);
    }
  }

  shortage(): Pick<Coverage, "partial" | "missing"> {
    const partial = PartitionSet.none(this.partitionCount);
    const missing = PartitionSet.none(this.partitionCount);
    for (const [partition, short] of this.shortOf)
      (short === this.copies ? missing : partial).add(partition);
    return { partial, missing };
  }
}
