/** Which nodes a job on many keys can ask, and which it should ask last. Neither changes the size of a quorum. */
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"id" | "peers" | "cluster">;

/** Directly, or through `cluster.relay`. */
export function canReach({ id, peers, cluster }: NodeParts, node: NodeId): boolean {
  return node === id || peers.isReachable(node) || cluster.relay.hasWayTo(node);
}

/** The other node stands aside, or needs a relay. */
export function isLastChoice({ id, peers, cluster }: NodeParts, node: NodeId): boolean {
  return node !== id && (cluster.aside.has(node) || !peers.isReachable(node));
}
