/** The trees of which this node is a replica in any active layout, and the peers that share them. */
import type { NodeId } from "../../gossip/member.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { TreeId } from "./exchange-codec.ts";

/** May records of the tree, and of the bucket if one is given, be stored here now? */
export function holdsTree(node: LocalNode, { partition, n }: TreeId, bucket?: string): boolean {
  const isHolder = node.view.holders(partition, n).includes(node.id);
  return isHolder && node.leftOver.mayStore(partition, bucket);
}

export function holdsPartition({ view, copies, id }: LocalNode, partition: number): boolean {
  return copies.all().some((n) => view.holders(partition, n).includes(id));
}

export function partitionsHeld(node: LocalNode): number[] {
  const all = Array.from({ length: node.identity.q }, (_, partition) => partition);
  return all.filter((partition) => holdsPartition(node, partition));
}

export function isSharedWith({ view, id }: LocalNode, peer: NodeId, tree: TreeId): boolean {
  const holders = view.holders(tree.partition, tree.n);
  return holders.includes(id) && holders.includes(peer);
}

/** Is this node or `peer` a new replica of the tree, from which no read is served yet? */
export function isBeingFilled({ view, id }: LocalNode, peer: NodeId, tree: TreeId): boolean {
  const reading = view.owners(tree.partition, tree.n);
  const next = view.nextOwners(tree.partition, tree.n);
  return [id, peer].some((node) => next.includes(node) && !reading.includes(node));
}

export function treesSharedWith(node: LocalNode, peer: NodeId): TreeId[] {
  const trees: TreeId[] = [];
  for (const n of node.copies.all())
    for (let partition = 0; partition < node.identity.q; partition++)
      if (isSharedWith(node, peer, { partition, n })) trees.push({ partition, n });
  return trees;
}
