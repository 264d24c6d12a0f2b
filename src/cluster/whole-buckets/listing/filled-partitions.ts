/**
 * A scan takes a key that a replica does not list for absent. So a replica responds only while it is serving, and only
 * for partitions that it has been filled with and has not handed over (proven absence).
 */
import { HutchError } from "../../../base/errors.ts";
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

const filledByView = new WeakMap<ClusterView, Map<ReplicaCount, PartitionSet>>();

/** Call it in the turn in which the records are read, or their snapshot is taken. Throws `unavailable`. */
export function expectFilled(
  { view, buckets }: NodeWith<"view" | "buckets">,
  bucket: string,
  partitions: PartitionSet,
): void {
  if (!view.isServing(view.self)) throw refusal(bucket, "is syncing");
  const filled = filledByView
    .getOrInsertComputed(view, () => new Map())
    .getOrInsertComputed(view.copiesOf(buckets.get(bucket)), (copies) => filledIn(view, copies));
  if (!filled.hasAll(partitions)) throw refusal(bucket, "does not hold all of these partitions");
}

/** Another node may already read by a newer layout, but only after this node has synced it. */
function filledIn(view: ClusterView, copies: ReplicaCount): PartitionSet {
  const version = Math.max(view.readLayout.version, view.state.trackers.of(view.self).sync);
  const filled = PartitionSet.none(view.layout.q);
  for (const partition of view.held(copies))
    if (!view.isForeignUpTo(version, partition, copies)) filled.add(partition);
  return filled;
}

function refusal(bucket: string, state: string): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot scan bucket "${bucket}": this node ${state}; ask another replica`,
  );
}
