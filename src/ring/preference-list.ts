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
 * Every request needs a list, so lists are cached and cost two loads after the first use. They are dropped with their
 * layout, or when the lists of one layout exceed `LIST_ENTRIES_MAX` entries.
 */
import { assert } from "../base/assert.ts";
import { REPLICAS_MAX } from "./layout.ts";
import type { Layout } from "./layout.ts";
import { ZoneCover, zoneLevels } from "./zones.ts";

/** 256 partitions of 1,024 members, four times over: 8 MiB. */
const LIST_ENTRIES_MAX = 1 << 20;

/** Every node of `layout`: the replicas of `partition` first, then the fallback nodes. */
export function preferenceList(layout: Layout, partition: number): readonly string[] {
  if (layout !== lastLayout) useLists(layout);
  return lastLists!.lists[partition] ?? lastLists!.make(partition);
}

const listsOfLayouts = new WeakMap<Layout, PreferenceLists>();
let lastLayout: Layout | undefined;
let lastLists: PreferenceLists | undefined;

function useLists(layout: Layout): void {
  lastLayout = layout;
  lastLists = listsOfLayouts.get(layout);
  if (lastLists !== undefined) return;
  lastLists = new PreferenceLists(layout);
  listsOfLayouts.set(layout, lastLists);
}

class PreferenceLists {
  readonly layout: Layout;
  readonly lists: (readonly string[] | undefined)[];
  private entryCount = 0;
  private readonly isSeen: Uint8Array;
  private readonly owningCount: number;
  private readonly cover: ZoneCover;

  constructor(layout: Layout) {
    this.layout = layout;
    this.lists = new Array<undefined>(layout.q).fill(undefined);
    this.isSeen = new Uint8Array(layout.members.length);
    this.owningCount = new Set(layout.owners).size;
    this.cover = new ZoneCover(zoneLevels(layout.members));
  }

  make(partition: number): readonly string[] {
    const { layout } = this;
    assert(partition >= 0 && partition < layout.q, "a partition is below q");
    this.entryCount += layout.members.length;
    if (this.entryCount > LIST_ENTRIES_MAX) {
      this.lists.fill(undefined);
      this.entryCount = layout.members.length;
    }
    const order = this.ringOrder(partition);
    this.spreadFallbacks(order);
    const list = order.map((index) => layout.members[index]!.id);
    this.lists[partition] = list;
    return list;
  }

  /** Member indexes in ring order. The walk ends when it has visited all members that own a partition. */
  private ringOrder(partition: number): number[] {
    const { n, members, owners } = this.layout;
    const { isSeen, owningCount } = this;
    isSeen.fill(0);
    const order: number[] = [];
    for (let at = partition * n; order.length < owningCount; at++) {
      const owner = owners[at % owners.length]!;
      if (isSeen[owner] === 1) continue;
      isSeen[owner] = 1;
      order.push(owner);
    }
    for (let index = 0; index < members.length; index++) if (isSeen[index] === 0) order.push(index);
    return order;
  }

  /**
   * Moves the nodes that add most to the spread forward, into the positions after the replicas up to `REPLICAS_MAX`.
   */
  private spreadFallbacks(order: number[]): void {
    const { cover, layout } = this;
    cover.clear();
    const count = Math.min(order.length, REPLICAS_MAX);
    for (let at = 0; at < count; at++) {
      if (at >= layout.n) moveTo(order, cover.widest(order, at, order.length), at);
      cover.add(order[at]!);
    }
  }
}

function moveTo(list: number[], from: number, to: number): void {
  if (from !== to) list.splice(to, 0, ...list.splice(from, 1));
}
