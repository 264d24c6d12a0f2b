/**
 * Hands the promises of the old replicas of strong keys to the new ones, so that no replica votes below an earlier
 * promise.
 */
import { groupOf } from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { StrongOwners } from "./owners.ts";

/** The distinct replication factors of the strong buckets. */
export function strongCopies({ buckets }: LocalNode): number[] {
  const strong = buckets.names().map((name) => buckets.get(name).properties);
  return [...new Set(strong.filter((each) => each.strong).map(({ n }) => n))];
}

/** Settles when `target` has the promises on disk. If it rejects, the caller has to retry. */
export async function handOverTerms(
  node: LocalNode,
  partition: number,
  target: NodeId,
): Promise<void> {
  const groups = strongCopies(node).map((n) => groupOf(partition, n));
  await node.data.terms.whenCached(groups);
  const given = groups
    .map((group) => ({ group, promised: node.data.terms.of(group) }))
    .filter(({ promised }) => promised.term > 0);
  if (given.length > 0) await new StrongOwners(node).termsOf(target, { kind: "terms", given });
}
