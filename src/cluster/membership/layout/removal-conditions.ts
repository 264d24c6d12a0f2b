/**
 * The conditions under which the cluster removes the members that are down (automatic removal). They are pure
 * functions. An obstacle is a clause for `hutch doctor`, or "" if there is none.
 *
 * A host has one vote, that of its node with the most time left. One machine with a fast clock decides nothing.
 */
import {
  type ValueOf,
  list,
  message,
  node,
  optional,
  struct,
  u32,
  whole,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import { LAYOUT_MEMBERS_MAX, type Layout, type LayoutMember } from "../../../ring/layout.ts";
import { zoneLevels } from "../../../ring/zones.ts";
import { copiesIn } from "../../local/buckets/replica-count.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type ClusterView, ownersIn } from "../../local/view/cluster-view.ts";
import { Hosts } from "./hosts.ts";

/** Partitions differ in size, and new data takes more space until it is compacted. */
export const SPACE_FACTOR = 2;
/** The time left for members of a large outage. It exceeds every delay, so a proposer of any release keeps waiting. */
export const NEVER_MS = 2 ** 50;
/** The levels of `zoneLevels`, without the first. */
const LEVEL_NAMES = ["data centres", "racks", "hosts"] as const;

const REPORT = struct({
  /** Absent on a node without the setting. `NEVER_MS` if it has marked one of the members (`large-outage.ts`). */
  leftMs: optional(whole),
  down: list(node, LAYOUT_MEMBERS_MAX),
  layoutHash: u32,
  copiesVersion: u32,
  storedBytes: whole,
  spareBytes: whole,
});
/** What one member has seen of an outage. The request for it has no body, or tells of a removal (`removal-log.ts`). */
export type OutageReport = ValueOf<typeof REPORT>;
export const OUTAGE_REPORT = message(REPORT, 1);

export type OutageReports = ReadonlyMap<NodeId, OutageReport>;

export function remainingIn(view: ClusterView): NodeId[] {
  return view.layout.members.map(({ id }) => id).filter((id) => view.isUp(id));
}

/** @param passesOver whether a layout change goes on without the members that are down and stay */
export function membershipObstacle(view: ClusterView, passesOver = true): string {
  const { staged, conflicts, absences } = view.state;
  if (conflicts.size > 0 || (view.isChanging && !isStuck(view, passesOver)))
    return "the layout is changing";
  if (staged.size > 0) return "changes of the layout are staged";
  const behind = remainingIn(view).find((id) => !view.isServing(id) || absences.has(id));
  return behind === undefined ? "" : `${view.nameOf(behind)} has not caught up`;
}

export function hostObstacle(view: ClusterView): string {
  const count = Hosts.inView(view).countOf(downIn(view));
  const { atOnceMax } = Hosts.inLayout(view.layout);
  if (count > atOnceMax)
    return `nodes of more than ${atOnceMax === 1 ? "one host" : `${atOnceMax} hosts`} are down`;
  return "";
}

/** Whether the hosts that are down are enough to renew each other's leases. They may lack the newest layout. */
export function isLargeOutage(view: ClusterView): boolean {
  const count = Hosts.inView(view).countOf(downIn(view));
  return view.layouts.some((layout) => count > Hosts.inLayout(layout).atOnceMax);
}

export function largeOutageObstacle(view: ClusterView, reports: OutageReports): string {
  const marking = [...reports].filter(([, { leftMs }]) => leftMs === NEVER_MS);
  const count = Hosts.inView(view).countOf(marking.map(([id]) => view.planned.get(id)!)); // only members report
  const { atOnceMax } = Hosts.inLayout(view.layout);
  // In a small cluster, the majority may need one of at most k hosts.
  if (count <= atOnceMax && majorityLeftMs(view, reports) !== NEVER_MS) return "";
  return (
    "too many hosts were down together earlier in this outage; if they were only cut off, " +
    "they have gone on taking writes, which a removal would lose"
  );
}

export function downIn({ down, planned }: ClusterView): LayoutMember[] {
  return down.map((id) => planned.get(id)!); // only planned members are down
}

/** The running change waits for a member that is down, and only its return or its removal ends that. */
function isStuck(view: ClusterView, passesOver: boolean): boolean {
  const awaited = view.state.trackers.behind("syncAck", view.layout.version);
  const isNeverPassedOver = !passesOver || view.down.some((id) => !view.isStaying(id));
  return isNeverPassedOver && awaited.some((id) => !view.isUp(id));
}

/** The replication factors of the stored buckets. A cache has no stored keys to lose. */
export function factorsOf({
  view,
  buckets,
  cluster,
}: NodeWith<"buckets" | "cluster" | "view">): number[] {
  const factors = new Set([DEFAULT_BUCKET_PROPERTIES.n]);
  for (const [name, count] of cluster.copies.unusual())
    if (buckets.get(name).properties.cache === null) factors.add(copiesIn(view.layout, count));
  return [...factors];
}

export function replicaObstacle(view: ClusterView, factors: readonly number[]): string {
  return layoutObstacle(view.layout, factors, (id) => view.isUp(id), view.layouts);
}

/**
 * @param remains tells the members that would remain
 * @param active the layouts in which each key has to keep a majority
 */
export function layoutObstacle(
  layout: Layout,
  factors: readonly number[],
  remains: (id: NodeId) => boolean,
  active: readonly Layout[] = [layout],
): string {
  const { members } = layout;
  const remaining = members.filter(({ id }) => remains(id));
  const most = Math.max(...factors);
  if (remaining.length < most) return `too few nodes would remain for ${most} replicas`;
  const [before, after] = [zoneLevels(members), zoneLevels(remaining)];
  for (const [at, name] of LEVEL_NAMES.entries())
    if (after[at + 1]!.count < Math.min(most, before[at + 1]!.count))
      return `the replicas of a key would be spread over fewer ${name}`;
  return majorityObstacle(active, factors, remains);
}

/** Whether each key keeps a majority of its replicas in all these layouts. */
export function majorityObstacle(
  active: readonly Layout[],
  factors: readonly number[],
  remains: (id: NodeId) => boolean,
): string {
  for (const n of factors)
    for (let partition = 0; partition < active[0]!.q; partition++)
      if (active.some((each) => ownersIn(each, partition, n).filter(remains).length * 2 <= n))
        return `buckets with n = ${n} lack a majority of their replicas`;
  return "";
}

/** @param own the report of this node, with which the others must agree */
export function reportObstacle(
  view: ClusterView,
  own: OutageReport,
  reports: OutageReports,
): string {
  for (const id of remainingIn(view)) {
    const [name, report] = [view.nameOf(id), reports.get(id)];
    if (report === undefined) return `${name} does not respond`;
    if (report.leftMs === undefined) return `${name} runs without remove-dead-after`;
    if (report.layoutHash !== own.layoutHash || report.copiesVersion !== own.copiesVersion)
      return `${name} has another layout or other replication factors`;
    if (report.down.join() !== own.down.join()) return `${name} disagrees on which nodes are down`;
  }
  return "";
}

export type DiskUse = Pick<OutageReport, "storedBytes" | "spareBytes">;

export function diskUseOf(store: NodeWith<"store">["store"]): DiskUse {
  return {
    storedBytes: store.stats().usedBytes,
    spareBytes: Math.min(store.spareBytes, Number.MAX_SAFE_INTEGER),
  };
}

/** The time until a majority of the hosts has waited long enough. It is infinite if no majority has reported. */
export function majorityLeftMs(view: ClusterView, reports: OutageReports): number {
  const votes = Hosts.inView(view).groups.map((ids) => {
    const times = ids.flatMap((id) => reports.get(id)?.leftMs ?? []);
    return times.length === 0 ? Infinity : Math.max(...times);
  });
  return Float64Array.from(votes).sort()[Math.floor(votes.length / 2)]!;
}
