/**
 * The part of read repair for which a quorum read waits: it stores the state that the read will return on a majority.
 *
 * Invariant: a state that replicas alone have replied with, and whose write-back is `done`, is on a majority of the
 * replicas in each layout that some node may read. A later quorum read then finds it, under any of these layouts.
 * Hints cannot stand in for that, because they overlap with no quorum. They only let a sloppy read respond.
 *
 * No node reads a newer layout before this node has reported its handover. Until then, a state that it holds needs only
 * the old majority, if the node pushes the partition once more before that report (`handover.ts`).
 */
import type { NodeId } from "../../../gossip/member.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import type { ActingReplica } from "../../local/view/replica-set.ts";
import type { Coordination } from "./coordination.ts";

/** Nodes of which `needed` have to hold the state. */
export interface Majority {
  readonly nodes: readonly NodeId[];
  readonly needed: number;
}

/**
 *   done         all wanted majorities hold the state
 *   incomplete   only the required ones do
 *   failed       a required one does not
 */
export type WriteBackOutcome = "done" | "incomplete" | "failed";

export interface WriteBackPlan {
  readonly place: KeyPlace;
  readonly value: Uint8Array;
  /** The replicas in the read layout. */
  readonly owners: readonly NodeId[];
  /** The nodes that have replied with `value`. */
  readonly holders: readonly NodeId[];
  /** The nodes that may lack it. */
  readonly recipients: readonly ActingReplica[];
  readonly wanted: readonly Majority[];
  readonly required: readonly Majority[];
  readonly deadlineMonoMs: number;
}

export function majorityOf(nodes: readonly NodeId[]): Majority {
  return { nodes, needed: quorumOf(nodes.length) };
}

export function areHeld(majorities: readonly Majority[], holders: readonly NodeId[]): boolean {
  return majorities.every(
    ({ nodes, needed }) => nodes.filter((node) => holders.includes(node)).length >= needed,
  );
}

/** Calls `end` once: as soon as further acknowledgements cannot change the outcome, or at the deadline. */
export function writeBack(
  { node, repairs }: Coordination,
  { place, value, owners, recipients, wanted, required, ...plan }: WriteBackPlan,
  end: (outcome: WriteBackOutcome) => void,
): void {
  const holders = [...plan.holders];
  const pending = new Set(recipients.map((replica) => replica.node));
  let isEnded = false;
  const outcomeWith = (nodes: readonly NodeId[]): WriteBackOutcome | "owed" => {
    if (areHeld(wanted, nodes)) return "done";
    if (areHeld(required, nodes)) return "incomplete";
    return mayLeaveToHandover(node.view, place, nodes) ? "owed" : "failed";
  };
  const endNow = (): void => {
    if (isEnded) return;
    isEnded = true;
    cancelAlarm();
    const outcome = outcomeWith(holders);
    if (outcome === "owed") node.cluster.owedPartitions.add(place.partition);
    end(outcome === "owed" ? "done" : outcome);
  };
  const look = (): void => {
    if (outcomeWith(holders) === outcomeWith([...holders, ...pending])) endNow();
  };
  const cancelAlarm = node.work.deadlines.alarm(plan.deadlineMonoMs, endNow);
  look();
  for (const replica of recipients) {
    // A replica of another layout that refuses the key has either retired that layout, so that no node reads it any
    // more, or has not acknowledged it yet, so that the handover will still bring the state.
    const isRefusalEnough = !owners.includes(replica.owner);
    void repairs.repair(place, replica, value, isRefusalEnough).then((isHeld) => {
      if (isHeld) holders.push(replica.node);
      pending.delete(replica.node);
      look();
    });
  }
}

/** It goes by this node's own progress alone, because its view of the others may be outdated. */
function mayLeaveToHandover(
  view: ClusterView,
  place: KeyPlace,
  holders: readonly NodeId[],
): boolean {
  const { self, state, readLayout } = view;
  const isAwaited = !state.absences.has(self) && state.trackers.of(self).sync <= readLayout.version;
  if (!view.isChanging || readLayout !== view.layouts[0] || !isAwaited) return false;
  const owners = view.ownersOf(place);
  const pushesState = view.isServing(self) && owners.includes(self) && holders.includes(self);
  return pushesState && areHeld([majorityOf(owners)], holders);
}
