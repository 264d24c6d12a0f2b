/**
 * Version gates for a rolling upgrade: some kinds of buckets and values are available only when every member supports
 * them.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "./local-node.ts";
import { askForRemembered } from "./remembered-versions.ts";

type NodeParts = NodeWith<"id" | "config" | "peers" | "ports" | "cluster" | "view">;

/**
 * Throws `not-implemented` if a member does not support `version`, and `unavailable` if one has not announced its
 * versions.
 *
 * @param what the requested action, for the message: "make the bucket strong"
 */
export async function expectMembers(node: NodeParts, version: number, what: string): Promise<void> {
  if (node.cluster.versions.allSpeak(version)) return;
  await askForRemembered(node);
  if (node.cluster.versions.allSpeak(version)) return;
  await Promise.all(node.view.others.map((other) => meet(node, other, version)));
  node.cluster.versions.expectAll(version, what);
}

/** An old release announces its versions only in the handshake. The node may have been upgraded since. */
async function meet(node: NodeParts, other: NodeId, version: number): Promise<void> {
  const { peers, config } = node;
  const { versions } = node.cluster;
  if ((versions.of(other) ?? 0) >= version) return;
  const { replicaTimeoutMs } = config;
  await peers.call(other, { kind: "status" }, replicaTimeoutMs, "client").catch(() => undefined);
}
