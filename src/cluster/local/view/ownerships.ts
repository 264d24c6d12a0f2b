/**
 * The replica sets of the partitions under some active layouts, and the partitions that a node holds under them.
 *
 * Both depend only on the layouts and on which of them is read. They are therefore computed once and shared by all
 * views, although a layout change produces a new state for each report of each member.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Layout } from "../../../ring/layout.ts";
import { firstPreferred, preferredAt } from "../../../ring/preference-list.ts";
import { type ReplicaCount, copiesIn } from "../buckets/replica-count.ts";

/** The replicas of one partition, for one replication factor. */
export interface Ownership {
  /** The distinct replica sets, that of the read layout first. */
  readonly sets: readonly (readonly NodeId[])[];
  /** The union of the sets. */
  readonly holders: readonly NodeId[];
}

/** A cache that has this many replication factors is emptied. */
const COPIES_KEPT_MAX = 16;

/** The last result for each newest layout. */
const latest = new WeakMap<Layout, Ownerships>();

export class Ownerships {
  private readonly layouts: readonly Layout[];
  private readonly readLayout: Layout;
  private readonly byCopies = new Map<ReplicaCount, Ownership[]>();
  private readonly heldByNode = new Map<NodeId, Map<ReplicaCount, readonly number[]>>();

  private constructor(layouts: readonly Layout[], readLayout: Layout) {
    this.layouts = layouts;
    this.readLayout = readLayout;
  }

  /** @param layouts the active ones, the oldest first */
  static under(layouts: readonly Layout[], readLayout: Layout): Ownerships {
    const newest = layouts.at(-1)!;
    const known = latest.get(newest);
    if (known?.readLayout === readLayout && areSameLayouts(known.layouts, layouts)) return known;
    const ownerships = new Ownerships(layouts, readLayout);
    latest.set(newest, ownerships);
    return ownerships;
  }

  of(partition: number, copies: ReplicaCount): Ownership {
    const known =
      this.byCopies.get(copies) ?? keep(this.byCopies, copies, new Array(this.readLayout.q));
    return (known[partition] ??= this.find(partition, copies));
  }

  /** The partitions of which `node` is a replica in any active layout, in ascending order. */
  heldBy(node: NodeId, copies: ReplicaCount): readonly number[] {
    const known = this.heldByNode.getOrInsertComputed(node, () => new Map());
    return known.get(copies) ?? keep(known, copies, this.findHeld(node, copies));
  }

  private find(partition: number, copies: ReplicaCount): Ownership {
    const sets = [ownersIn(this.readLayout, partition, copies)];
    for (const layout of this.layouts) {
      if (layout === this.readLayout) continue;
      const set = ownersIn(layout, partition, copies);
      if (!sets.some((known) => isSameSet(known, set))) sets.push(set);
    }
    return { sets, holders: sets.length === 1 ? sets[0]! : [...new Set(sets.flat())] };
  }

  private findHeld(node: NodeId, copies: ReplicaCount): readonly number[] {
    const held: number[] = [];
    for (let partition = 0; partition < this.readLayout.q; partition++)
      if (this.layouts.some((layout) => isOwnerIn(layout, partition, copies, node)))
        held.push(partition);
    return held;
  }
}

/** The replicas in one layout. */
export function ownersIn(
  layout: Layout,
  partition: number,
  copies: ReplicaCount,
): readonly NodeId[] {
  return firstPreferred(layout, partition, copiesIn(layout, copies));
}

export function areSameLayouts(a: readonly Layout[], b: readonly Layout[]): boolean {
  return a.length === b.length && a.every((layout, at) => layout === b[at]);
}

function isOwnerIn(layout: Layout, partition: number, copies: ReplicaCount, node: NodeId): boolean {
  const count = Math.min(copiesIn(layout, copies), layout.members.length);
  for (let rank = 0; rank < count; rank++)
    if (preferredAt(layout, partition, rank) === node) return true;
  return false;
}

function keep<T>(cache: Map<ReplicaCount, T>, copies: ReplicaCount, value: T): T {
  if (cache.size >= COPIES_KEPT_MAX) cache.clear();
  cache.set(copies, value);
  return value;
}

function isSameSet(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node));
}
