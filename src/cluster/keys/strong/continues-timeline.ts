/** Which records a bucket may hold when it becomes strong. */
import { joinActor } from "../../../causality/actor.ts";
import type { Record } from "../../../causality/record.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import { clusterWideNode, groupOf } from "../../../causality/timeline.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

/**
 * A strong bucket with `n` replicas can continue a deleted or expired key of its own timeline, because a leader finds
 * that version and assigns a later one. It would overwrite any other tombstone without superseding what that has
 * deleted, and would not see the fencing tokens of a timeline with another `n`.
 */
export function continuesTimeline(
  node: NodeWith<"identity" | "data" | "nowMs">,
  n: number,
): (record: Record) => boolean {
  const timeline = clusterWideNode("timeline", node.data.originId);
  const actors = new Set<string>();
  for (let partition = 0; partition < node.identity.q; partition++)
    actors.add(joinActor(timeline, groupOf(partition, n)));
  return (record) =>
    record.every(({ actor, values }) => actors.has(actor) && values.length > 0) &&
    !isLive(record, node.nowMs());
}
