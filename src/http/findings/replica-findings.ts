/** The finding about replicas that are being restored. A node that is down has a finding of its own. */
import type { Finding } from "../../administration/findings.ts";
import type { ClusterSummary } from "../../administration/reports.ts";
import { fewNames } from "../../base/text/uncounted.ts";
import type { CheckedNode } from "./rule-parts.ts";

export function replicaFindings(
  recovering: readonly string[],
  { partitions, q }: Pick<ClusterSummary, "partitions" | "q">,
  checked: readonly CheckedNode[],
): Finding[] {
  // Waiting does not help a node that has a wrong clock or cannot be called, and other findings have the remedies.
  const blocked = checked.flatMap(({ skewedClocks = [], uncallable = [] }) => [
    ...skewedClocks.filter(({ isOutvoted }) => isOutvoted),
    ...uncallable,
  ]);
  const explained = new Set(blocked.map(({ name }) => name));
  const nodes = recovering.filter((name) => !explained.has(name));
  if (nodes.length === 0) return [];
  const message =
    `The replicas of ${fewNames(nodes)} are being restored, ` +
    `and ${partitions.syncing} of ${q} partitions lack a complete replica.`;
  const remedy =
    "Follow the progress with `hutch status`. Run `hutch health --can-stop` before you stop another node.";
  return [{ code: "replicas-missing", severity: "problem", nodes, message, remedy }];
}
