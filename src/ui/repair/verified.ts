/** How long ago each partition was last compared with another replica, as cells of a strip. */

import type { PartitionRepair } from "../../quorum/administration.ts";
import { partitionsPerSegment } from "../ring/arcs.ts";

/** From fresh to old; a negative age means never compared. */
export const AGES = [
  { name: "not yet, or not of this node", belowMs: 0, colour: "var(--raised)" },
  { name: "within a minute", belowMs: 60_000, colour: "#12a594" },
  { name: "10 minutes", belowMs: 600_000, colour: "#5bb98b" },
  { name: "an hour", belowMs: 3_600_000, colour: "#c9a227" },
  { name: "a day", belowMs: 86_400_000, colour: "#e08c00" },
  { name: "longer ago", belowMs: Infinity, colour: "#d1495b" },
] as const;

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
