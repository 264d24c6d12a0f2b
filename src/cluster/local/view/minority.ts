/**
 * A node is in a minority if the members that it considers up are on fewer than half of the hosts, and also hold
 * fewer than half of the replicas. Either count alone would close the survivors of one large host or zone.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { ClusterView } from "./cluster-view.ts";

export function isInMinority(view: ClusterView): boolean {
  if (view.down.length === 0) return false;
  const { members, owners } = view.readLayout;
  const hostCount = (ids: readonly NodeId[]): number =>
    new Set(ids.map((id) => view.voters.of(id))).size;
  const all = members.map(({ id }) => id).filter((id) => view.planned.has(id));
  if (2 * hostCount(all.filter((id) => view.isUp(id))) >= hostCount(all)) return false;
  const areUp = members.map(({ id }) => view.isUp(id));
  return 2 * owners.filter((member) => areUp[member]).length < owners.length;
}
