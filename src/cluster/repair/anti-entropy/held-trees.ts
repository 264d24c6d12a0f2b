/** The trees of which this node is a replica in any active layout, and the peers that share them. */
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { ownersIn } from "../../local/view/ownerships.ts";
import type { TreeId } from "./exchange-codec.ts";

type NodeParts = NodeWith<"id" | "cluster" | "view">;

/** May records of the tree, and of the bucket if one is given, be stored here now? */
export function holdsTree(node: NodeParts, { partition, n }: TreeId, bucket?: string): boolean {
  const isHolder = node.view.holders(partition, n).includes(node.id);
  return isHolder && node.cluster.leftOver.mayStore(partition, bucket);
}

/** It avoids `view.holders`, which would keep the replicas of every partition that a handover asks about. */
export function holdsPartition({ view, id, cluster }: NodeParts, partition: number): boolean {
  return cluster.copies
    .all()
    .some((n) => view.layouts.some((layout) => ownersIn(layout, partition, n).includes(id)));
}

/** In ascending order. */
export function partitionsHeld({ view, cluster }: NodeParts): number[] {
  return [...new Set(cluster.copies.all().flatMap((n) => view.held(n)))].sort((a, b) => a - b);
}

function treesHeld({ view, cluster }: NodeParts): TreeId[] {
  return cluster.copies.all().flatMap((n) => view.held(n).map((partition) => ({ partition, n })));
}

/** The other members that share a tree with this node, whether up or down, by id. */
export function replicaPeers(node: NodeParts): NodeId[] {
  const { view, id } = node;
  const holders = new Set(
    treesHeld(node).flatMap(({ partition, n }) => view.holders(partition, n)),
  );
  return [...holders].filter((peer) => peer !== id && view.planned.has(peer)).sort();
}

export function isSharedWith({ view, id }: NodeParts, peer: NodeId, tree: TreeId): boolean {
  const holders = view.holders(tree.partition, tree.n);
  return holders.includes(id) && holders.includes(peer);
}

/** Is this node or `peer` a new replica of the tree, from which no read is served yet? */
export function isBeingFilled({ view, id }: NodeParts, peer: NodeId, tree: TreeId): boolean {
  const reading = view.owners(tree.partition, tree.n);
  const next = view.nextOwners(tree.partition, tree.n);
  return [id, peer].some((node) => next.includes(node) && !reading.includes(node));
}

export function treesSharedWith(node: NodeParts, peer: NodeId): TreeId[] {
  return treesHeld(node).filter((tree) => isSharedWith(node, peer, tree));
}
