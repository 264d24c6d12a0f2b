/**
 * Version gates for a rolling upgrade: some kinds of buckets and values are available only when every member supports
 * them.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "./local-node.ts";
import { askForRemembered } from "./remembered-versions.ts";
import { type RequiredCapability, has } from "../../peers/capabilities.ts";

type NodeParts = NodeWith<"id" | "config" | "peers" | "ports" | "cluster" | "view">;

/**
 * Throws `not-implemented` if a member does not support `version`, and `unavailable` if one has not announced its
 * versions.
 *
 * @param what the requested action, for the message: "make the bucket strong"
 */
export async function expectMembers(
  node: NodeParts,
  capability: RequiredCapability,
  what?: string,
): Promise<void> {
  if (node.cluster.versions.allHave(capability)) return;
  await askForRemembered(node);
  if (node.cluster.versions.allHave(capability)) return;
  await Promise.all(node.view.others.map((other) => meet(node, other, capability)));
  node.cluster.versions.expectAll(capability, what);
}

/** An old release announces its versions only in the handshake. The node may have been upgraded since. */
async function meet(node: NodeParts, other: NodeId, capability: RequiredCapability): Promise<void> {
  const { peers, config } = node;
  const { versions } = node.cluster;
  if (has(versions.of(other), capability)) return;
  const { replicaTimeoutMs } = config;
  await peers.call(other, { kind: "status" }, replicaTimeoutMs, "client").catch(() => undefined);
}
