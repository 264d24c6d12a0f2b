/** The replicas that need the data of the old ones before reads may move to the newest layout. */
import type { NodeId } from "../../../gossip/member.ts";
import type { ReplicaCount } from "../buckets/replica-count.ts";
import type { ClusterView } from "./cluster-view.ts";

/** These are the new replicas, or all that remain if the set shrinks or has an absent member. */
export function handoverTargets(view: ClusterView, partition: number, n: ReplicaCount): NodeId[] {
  const { absences } = view.state;
  const reading = view.owners(partition, n);
  const next = view.nextOwners(partition, n);
  const isMoving = view.ownerSets(partition, n).length > 1;
  const hasAbsent = view.holders(partition, n).some((node) => absences.has(node));
  const isToAll = next.length < reading.length || (isMoving && hasAbsent);
  const isPassedOver = (node: NodeId): boolean =>
    absences.get(node)?.version === view.layout.version;
  return next.filter((target) => !isPassedOver(target) && (isToAll || !reading.includes(target)));
}
