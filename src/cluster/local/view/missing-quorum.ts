/** Detects whether a partition of this node lacks a quorum of serving replicas until a syncing node has caught up. */
import { ownersOf } from "../../../ring/layout.ts";
import type { ClusterView } from "./cluster-view.ts";

/** A view is immutable, so the result is cached. */
const answers = new WeakMap<ClusterView, boolean>();

export function awaitsQuorum(view: ClusterView): boolean {
  return answers.getOrInsertComputed(view, hasAwaitingPartition);
}

function hasAwaitingPartition(view: ClusterView): boolean {
  const { readLayout, self } = view;
  const isSyncing = (id: string): boolean => view.isUp(id) && !view.isServing(id);
  if (view.isWhole) return false;
  for (const partition of view.held(readLayout.n)) {
    const owners = ownersOf(readLayout, partition);
    if (!owners.includes(self) || !owners.some(isSyncing)) continue;
    if (2 * owners.filter((id) => view.isServing(id)).length <= owners.length) return true;
  }
  return false;
}
