/**
 * Previews a layout change: how many partitions and about how many bytes move, what each node holds before and after,
 * and how widely the replicas are spread. It is pure, and the moves are those of `transfer-plan.ts`, which the streams
 * follow too.
 *
 * Bytes are an estimate: each replica counts as the average size of the replicas on its source node.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type {
  DcLoss,
  PreviewSummary,
  SpreadCounts,
  SpreadSummary,
} from "../../../administration/reports.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import { thinNodeFindings } from "../../../administration/thin-nodes.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import { ownedCounts, planTransfers } from "../../../ring/transfer-plan.ts";
import { type Grouping, zoneLevels } from "../../../ring/zones.ts";

/** The estimated size of one partition replica on a node. */
export type CopyBytes = (node: NodeId, partition: number) => number;

export function previewOf(
  current: Layout,
  next: Layout,
  copyBytes: CopyBytes,
): Omit<PreviewSummary, "objections"> {
  const transfers = planTransfers(current, next);
  const [before, after] = [ownedCounts(current), ownedCounts(next)];
  const members = [...current.members, ...next.members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const nodes = new Map(
    members.map(({ id, name }) => {
      const owned = { before: before.get(id) ?? 0, after: after.get(id) ?? 0 };
      return [id, { id: name, ...owned, incoming: 0, outgoing: 0, bytesIn: 0 }];
    }),
  );
  let bytes = 0;
  for (const { source, target, partition } of transfers) {
    const [giver, taker] = [nodes.get(source)!, nodes.get(target)!]; // both are members
    giver.outgoing++;
    taker.incoming++;
    taker.bytesIn += copyBytes(source, partition);
    bytes += copyBytes(source, partition);
  }
  const warnings = thinNodeFindings(
    next.members.map(({ id, name }) => ({ id: name, partitions: after.get(id) ?? 0 })),
  ).map(({ message, remedy }) => `${message} ${remedy}`);
  return {
    version: next.version,
    moves: { partitions: transfers.length, bytes: Math.round(bytes) },
    nodes: [...nodes.values()].map((node) => ({ ...node, bytesIn: Math.round(node.bytesIn) })),
    spread: { before: spreadOf(current), after: spreadOf(next) },
    ...(warnings.length > 0 && { warnings }),
  };
}

/** Data centres, racks, hosts: the first level is everything, the last one nodes. */
const FIRST_LEVEL = 1;
const LEVEL_COUNT = 3;

/**
 * How widely the replicas of `layout` are spread over failure domains.
 *
 * @param zoneOf a member's current zone, which may have changed since the layout was made
 */
export function spreadOf(
  layout: Layout,
  zoneOf: (member: LayoutMember) => LayoutMember["zone"] = ({ zone }) => zone,
): SpreadSummary {
  const members = layout.members.map((member) => ({ ...member, zone: zoneOf(member) }));
  const levels = zoneLevels(members).slice(FIRST_LEVEL, FIRST_LEVEL + LEVEL_COUNT);
  const widest = levels.map(({ count }) => Math.min(layout.n, count));
  const least = [...widest];
  const below: number[] = [];
  for (let partition = 0; partition < layout.q; partition++) {
    const met = levels.map((level) => groupsOf(layout, partition, level));
    if (met.some((count, at) => count < widest[at]!)) below.push(partition);
    for (const [at, count] of met.entries()) least[at] = Math.min(least[at]!, count);
  }
  const without = lossesOf(layout, members);
  return {
    widest: countsOf(widest),
    least: countsOf(least),
    below,
    ...(without.length > 1 && { without }),
  };
}

/** The effect of losing each data centre. */
function lossesOf({ q, n, owners }: Layout, members: readonly LayoutMember[]): readonly DcLoss[] {
  const dcs = [...new Set(members.map(({ zone }) => zone.dc))].sort();
  return dcs.map((dc) => {
    const left = Array.from({ length: q }, (_, partition) =>
      owners
        .subarray(partition * n, partition * n + n)
        .reduce((count, owner) => count + (members[owner]!.zone.dc === dc ? 0 : 1), 0),
    );
    const quorums = left.filter((count) => count >= quorumOf(n)).length / q;
    return { dc, copies: Math.min(...left), quorums };
  });
}

/** The number of groups of a level that hold a replica of the partition. */
function groupsOf({ n, owners }: Layout, partition: number, { groupOf }: Grouping): number {
  let count = 0;
  const start = partition * n;
  for (let at = start; at < start + n; at++) {
    const group = groupOf[owners[at]!]!;
    let earlier = start;
    while (groupOf[owners[earlier]!] !== group) earlier++;
    if (earlier === at) count++;
  }
  return count;
}

function countsOf([dcs, racks, hosts]: readonly number[]): SpreadCounts {
  return { dcs: dcs!, racks: racks!, hosts: hosts! }; // one for each level
}
