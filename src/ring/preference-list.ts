/**
 * The preference list of a partition: its replicas, followed by its fallback nodes. It contains every member once.
 *
 *   1. the replicas of p, in order
 *   2. the replicas of p+1, p+2, ... round the ring that are not in the list yet
 *   3. members that own no partition, by id
 *
 * Up to the maximum replication factor, steps 2 and 3 prefer nodes whose dc is new to the list, then those with a new
 * rack, then those with a new host, and keep ring order among equals. A fallback node thus seldom shares a failure
 * domain with the replica that it replaces, and a bucket with a higher replication factor than the layout's is spread
 * as widely as possible. The rest of the list is in plain ring order.
 *
 * The replicas are read from the layout. The rest of a list is computed only as far as a caller reads it, so the cost
 * does not depend on the number of members. Computed prefixes are cached. They are dropped with their layout, or when
 * those of one layout exceed `LIST_ENTRIES_MAX` entries.
 */
import { assert } from "../base/assert.ts";
import { COPIES_MAX, REPLICAS_MAX } from "./layout.ts";
import type { Layout } from "./layout.ts";
import { ZoneCover, zoneLevels } from "./zones.ts";

/** The first 16 nodes of 65,536 partitions: 8 MiB. */
const LIST_ENTRIES_MAX = 1 << 20;

/** The node at position `rank` of the list, counted from 0; `undefined` beyond its end. */
export function preferredAt(layout: Layout, partition: number, rank: number): string | undefined {
  const { members, n, owners } = layout;
  assert(partition >= 0 && partition < layout.q, "a partition is below q");
  if (rank < n) return members[owners[partition * n + rank]!]!.id;
  return listsOf(layout).prefix(partition, rank + 1)[rank];
}

/** The first `count` nodes of the list, or all of them if the layout has fewer members. */
export function firstPreferred(layout: Layout, partition: number, count: number): string[] {
  const nodes: string[] = [];
  const end = Math.min(count, layout.members.length);
  for (let rank = 0; rank < end; rank++) nodes.push(preferredAt(layout, partition, rank)!);
  return nodes;
}

/**
 * The position of `node` in the list, or -1 if no replication factor makes it a replica. Nothing is cached, because a
 * node asks this once for every partition of a layout.
 */
export function replicaRank(layout: Layout, partition: number, node: string): number {
  assert(partition >= 0 && partition < layout.q, "a partition is below q");
  const length = Math.min(layout.members.length, COPIES_MAX);
  return listsOf(layout).compute(partition, length).indexOf(node);
}

/** The whole list. Its cost grows with the cluster, so it is meant for reports and not for requests or loops. */
export function preferenceList(layout: Layout, partition: number): readonly string[] {
  return listsOf(layout).prefix(partition, layout.members.length);
}

const listsOfLayouts = new WeakMap<Layout, PreferenceLists>();

function listsOf(layout: Layout): PreferenceLists {
  let lists = listsOfLayouts.get(layout);
  if (lists === undefined) listsOfLayouts.set(layout, (lists = new PreferenceLists(layout)));
  return lists;
}

class PreferenceLists {
  private readonly layout: Layout;
  private readonly prefixes: (readonly string[] | undefined)[];
  private entryCount = 0;
  private readonly ring: RingOrder;
  private readonly cover: ZoneCover;

  constructor(layout: Layout) {
    this.layout = layout;
    this.prefixes = new Array<undefined>(layout.q).fill(undefined);
    this.ring = new RingOrder(layout);
    this.cover = new ZoneCover(zoneLevels(layout.members));
  }

  /** At least the first `count` nodes. A prefix at least doubles when it grows, so reading a list takes linear time. */
  prefix(partition: number, count: number): readonly string[] {
    const { members, q } = this.layout;
    assert(partition >= 0 && partition < q, "a partition is below q");
    const known = this.prefixes[partition];
    const knownCount = known?.length ?? 0;
    if (known !== undefined && knownCount >= Math.min(count, members.length)) return known;
    const length = Math.min(members.length, Math.max(count, COPIES_MAX, 2 * knownCount));
    this.entryCount += length - knownCount;
    if (this.entryCount > LIST_ENTRIES_MAX) {
      this.prefixes.fill(undefined);
      this.entryCount = length;
    }
    return (this.prefixes[partition] = this.compute(partition, length));
  }

  compute(partition: number, length: number): string[] {
    const { cover, layout, ring } = this;
    ring.restart(partition);
    cover.clear();
    const list: string[] = [];
    for (let rank = 0; rank < length; rank++) {
      const wanted = rank >= layout.n && rank < REPLICAS_MAX ? cover.bestGain : 0;
      let at = rank;
      while (wanted > 0 && cover.gain(ring.at(at)) < wanted) at++;
      const member = ring.move(at, rank);
      if (rank < REPLICAS_MAX) cover.add(member);
      list.push(layout.members[member]!.id);
    }
    return list;
  }
}

/** The member indexes in ring order from one partition on, produced on demand. */
class RingOrder {
  private readonly layout: Layout;
  private readonly owningCount: number;
  /** The members that own no partition, by id. */
  private readonly idle: readonly number[];
  private readonly order: Uint16Array;
  private readonly isSeen: Uint8Array;
  private count = 0;
  /** The position in `layout.owners` at which the walk continues. */
  private next = 0;

  constructor(layout: Layout) {
    const { members, owners } = layout;
    const isOwning = new Uint8Array(members.length);
    for (const owner of owners) isOwning[owner] = 1;
    this.layout = layout;
    this.idle = [...members.keys()].filter((index) => isOwning[index] === 0);
    this.owningCount = members.length - this.idle.length;
    this.order = new Uint16Array(members.length);
    this.isSeen = new Uint8Array(members.length);
  }

  restart(partition: number): void {
    while (this.count > 0) this.isSeen[this.order[--this.count]!] = 0;
    this.next = partition * this.layout.n;
  }

  at(position: number): number {
    assert(position < this.order.length, "a position is below the number of members");
    while (this.count <= position) {
      const member =
        this.count < this.owningCount
          ? this.nextOwner()
          : this.idle[this.count - this.owningCount]!;
      this.isSeen[member] = 1;
      this.order[this.count++] = member;
    }
    return this.order[position]!;
  }

  /** Moves a member forward to position `to` and returns it. The members in between keep their order. */
  move(from: number, to: number): number {
    const { order } = this;
    const member = this.at(from);
    for (let at = from; at > to; at--) order[at] = order[at - 1]!;
    order[to] = member;
    return member;
  }

  private nextOwner(): number {
    const { owners } = this.layout;
    while (this.isSeen[owners[this.next]!] === 1) this.next = (this.next + 1) % owners.length;
    return owners[this.next]!;
  }
}
