/**
 * Version gates for a rolling upgrade: some kinds of buckets and values are available only when every member supports
 * them.
 */
import { HutchError } from "../../../base/errors.ts";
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
  const { peers, view } = node;
  const others = [...view.state.members.keys()].filter((other) => other !== node.id);
  await Promise.all(others.map((other) => meet(node, other, version)));
  const versions = others.map((other) => ({
    name: view.nameOf(other),
    min: peers.versionsOf(other)?.min,
    max: node.cluster.versions.of(other),
  }));
  // A member whose minimum is this version already holds such values, and admits no older node.
  if (versions.some(({ min = 0 }) => min >= version)) return;
  const old = versions.find(({ max }) => max !== undefined && max < version);
  if (old !== undefined)
    throw new HutchError(
      "not-implemented",
      `Cannot ${what} yet: node "${old.name}" runs an older version; upgrade it first`,
    );
  const silent = versions.find(({ max }) => max === undefined);
  if (silent !== undefined)
    throw new HutchError(
      "unavailable",
      `Cannot ${what} yet: node "${silent.name}" is down, and has not reported its version; ` +
        "start it, or remove it if it is lost",
    );
}

/** An old release announces its versions only in the handshake. The node may have been upgraded since. */
async function meet(node: NodeParts, other: NodeId, version: number): Promise<void> {
  const { peers, config } = node;
  const { versions } = node.cluster;
  if ((versions.of(other) ?? 0) >= version) return;
  const { replicaTimeoutMs } = config;
  await peers.call(other, { kind: "status" }, replicaTimeoutMs, "client").catch(() => undefined);
}
