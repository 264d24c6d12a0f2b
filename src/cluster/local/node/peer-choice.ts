/** Which nodes a job on many keys can ask, and which it should ask last. Neither changes the size of a quorum. */
import type { NodeId } from "../../../gossip/member.ts";
import { ASIDE_CAUSES } from "../../peers/health/aside-verdict.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"id" | "peers" | "cluster">;

/** Directly, or through `cluster.relay`. */
export function canReach({ id, peers, cluster }: NodeParts, node: NodeId): boolean {
  return node === id || peers.isReachable(node) || cluster.relay.hasWayTo(node);
}

/** Jobs ask rank 0 first, and then the nodes that stand aside, by cause. One that needs a relay counts as far. */
export function choiceRankOf({ id, peers, cluster }: NodeParts, node: NodeId): number {
  if (node === id) return 0;
  const cause = cluster.aside.causeOf(node) ?? (peers.isReachable(node) ? undefined : "far");
  return cause === undefined ? 0 : 1 + ASIDE_CAUSES.indexOf(cause);
}
