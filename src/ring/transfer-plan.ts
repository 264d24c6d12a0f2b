/**
 * The transfers of a layout change: for every partition, the nodes that become replicas and the nodes that they
 * replace. The plan serves previews and the order of streams. The data itself comes from more than one old replica.
 */
import { assert } from "../base/assert.ts";
import { ownersOf } from "./layout.ts";
import type { Layout } from "./layout.ts";

/** The move of one replica of one partition. */
export interface Transfer {
  readonly partition: number;
  /** The old replica that gives up the partition, or the first old replica if none does (n has grown). */
  readonly source: string;
  readonly target: string;
}

/** The replicas that `next` has and `current` lacks, by partition. */
export function planTransfers(current: Layout, next: Layout): Transfer[] {
  assert(current.q === next.q, "a cluster keeps its q");
  const transfers: Transfer[] = [];
  for (let partition = 0; partition < next.q; partition++) {
    const before = ownersOf(current, partition);
    const after = ownersOf(next, partition);
    const leaving = before.filter((node) => !after.includes(node));
    const joining = after.filter((node) => !before.includes(node));
    for (const [at, target] of joining.entries())
      transfers.push({ partition, source: leaving[at] ?? before[0]!, target });
  }
  return transfers;
}

/** The number of partitions that each member owns, by id, including members with 0. */
export function ownedCounts({ members, owners }: Layout): Map<string, number> {
  const counts = new Uint32Array(members.length);
  for (let index = 0; index < owners.length; index++) counts[owners[index]!]!++;
  return new Map(members.map(({ id }, member) => [id, counts[member]!]));
}
