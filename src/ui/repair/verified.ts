/** How long ago each partition was last compared with another replica, as cells of a strip. */

import type { PartitionRepair, RingPartition } from "../../administration/reports.ts";
import { formatPercent } from "../parts/format.ts";
import { partitionsPerSegment } from "../ring/arcs.ts";

/** From fresh to old; a negative age means never compared. */
export const AGES = [
  { name: "not compared by this node", belowMs: 0, colour: "var(--raised)" },
  { name: "within a minute", belowMs: 60_000, colour: "#12a594" },
  { name: "within 10 minutes", belowMs: 600_000, colour: "#5bb98b" },
  { name: "within an hour", belowMs: 3_600_000, colour: "#c9a227" },
  { name: "within a day", belowMs: 86_400_000, colour: "#e08c00" },
  { name: "longer ago", belowMs: Infinity, colour: "#d1495b" },
] as const;

/** A recent comparison with one replica says nothing about another one that is down. */
export const REPLICA_DOWN = {
  name: "a replica is down",
  colour: "repeating-linear-gradient(135deg, var(--warn-mark) 0 2px, var(--warn-soft) 2px 5px)",
} as const;

export interface Cell {
  readonly from: number;
  readonly to: number;
  /** The age of the least recently compared partition; -1 if none was compared. */
  readonly ageMs: number;
  readonly lastPeer: string;
  readonly differed: boolean;
}

export function cellsOf(
  q: number,
  partitions: readonly PartitionRepair[],
  nowMs: number,
): readonly Cell[] {
  const shared = partitionsPerSegment(q);
  const cells: Cell[] = Array.from({ length: Math.ceil(q / shared) }, (_, index) => ({
    from: index * shared,
    to: Math.min(q, (index + 1) * shared) - 1,
    ageMs: -1,
    lastPeer: "",
    differed: false,
  }));
  for (const { partition, lastVerifiedMs, lastPeer, differed } of partitions) {
    const index = Math.floor(partition / shared);
    const cell = cells[index];
    if (cell === undefined) continue;
    const ageMs = Math.max(0, nowMs - lastVerifiedMs);
    const oldest = ageMs > cell.ageMs ? { ageMs, lastPeer } : {};
    cells[index] = { ...cell, ...oldest, differed: cell.differed || differed };
  }
  return cells;
}

export function colourOfAge(ageMs: number): string {
  return AGES.find(({ belowMs }) => ageMs < belowMs)!.colour;
}

/** @param ring all partitions, in their order */
export function hasReplicaDown(
  { from, to }: Cell,
  ring: readonly RingPartition[],
  down: ReadonlySet<string>,
): boolean {
  return ring.slice(from, to + 1).some(({ owners }) => owners.some((id) => down.has(id)));
}

/** @param progress of the running round; `null` between rounds */
export function roundOf(
  progress: number | null,
  downCount: number,
): { readonly value: string; readonly unit: string } {
  if (downCount > 0) return { value: "incomplete", unit: "" };
  if (progress === null) return { value: "idle", unit: "" };
  return { value: formatPercent(progress), unit: "compared" };
}
