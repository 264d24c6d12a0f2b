/** The pushes that a node owes for the newest layout. */
import type { ReplicaCount } from "../../local/buckets/replica-count.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { handoverTargets } from "../../local/view/handover-targets.ts";
import type { Push } from "../shipping/shipments.ts";

/** One push for each partition and target, however many of the replication factors need it. */
export function handoverPlan(view: ClusterView, factors: readonly ReplicaCount[]): Push[] {
  const id = view.self;
  const pushes = new Map<string, Push>();
  for (const n of factors)
    for (const partition of view.held(n)) {
      const isFirst = view.owners(partition, n).find((node) => view.isUp(node)) === id;
      for (const target of handoverTargets(view, partition, n))
        if (target !== id) pushes.set(`${partition}/${target}`, { partition, target, isFirst });
    }
  return [...pushes.values()];
}
