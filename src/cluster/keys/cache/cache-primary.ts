/**
 * Tracks which node is the cache primary of a partition, and since when. The primary is the first node in the
 * preference list that is up and serving. A cache has one replica and no repair, so a stale value must never reappear.
 * This node may return a value only if
 *
 *   1  it is the primary, and has been without a break since the value was written, and
 *   2  the value is not from the first moments of that period, once these are over: some nodes did not know the new
 *      primary yet, and may have written the key elsewhere later.
 *
 * A *break* is any event after which other nodes may have considered another node the primary, even briefly and even if
 * this node's own view never showed it: a start, a refutation, an update from an earlier node in the list that was
 * down, or a layout change. The time of each break is recorded, and the dot of a value shows whether it is later, so no
 * scan or deletion is needed. If only other nodes know of a break, they report it (`cache-reports.ts`).
 */
import type { Member, NodeId } from "../../../gossip/member.ts";
import type { MemberChange } from "../../../gossip/effects.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs, wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Layout } from "../../../ring/layout.ts";
import { firstPreferred, replicaRank } from "../../../ring/preference-list.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"id" | "config" | "clock" | "events" | "view" | "nowMs" | "tick">;

/** An update reaches a few nodes at once, and all others within a few more gossip intervals. */
const NEWS_INTERVALS = 2;
/** The limit for `settled`, because a request waits for it. */
const WAIT_MS_MAX = 4000;

export class CachePrimary {
  private readonly node: NodeParts;
  /** The HLC of the last break that each member caused, including this node. */
  private readonly breaks = new Map<NodeId, number>();
  /** The last break that affected all partitions. */
  private lastBreak: number;
  private layout: Layout;
  /** For each partition, the last break that a layout change caused. */
  private readonly moved = new Map<number, number>();
  /** The last break of any kind. */
  private newest: number;

  constructor(node: NodeParts) {
    this.node = node;
    this.layout = node.view.readLayout;
    this.lastBreak = this.newest = node.tick();
    node.events.viewChanged.on((changes) => this.follow(changes));
    node.events.declaredDown.on(() => this.begin());
    // Even a faulty accuser may have acted as the primary.
    node.events.accused.on(() => this.begin());
  }

  /** The primary of the partition; `undefined` while no node is serving. */
  of(partition: number): NodeId | undefined {
    const { view } = this.node;
    for (let rank = 0; ; rank++) {
      const node = view.preferredAt(partition, rank);
      if (node === undefined || view.isServing(node)) return node;
    }
  }

  /** True if certainly no node has a later value than the one with this dot. This node must be the primary. */
  mayShow(partition: number, counter: number): boolean {
    const since = this.sinceOf(partition);
    const settled = since + this.newsMs * HLC_STEPS_PER_MS;
    return counter > settled || (counter > since && hlcOfWallMs(this.node.nowMs()) <= settled);
  }

  /** Settles when all nodes have learned of the last break. Entries that are written from then on stay valid. */
  async settled(): Promise<void> {
    const leftMs = wallMsOfHlc(this.newest) + this.newsMs - this.node.nowMs();
    if (leftMs > 0) await this.node.clock.sleep(Math.min(leftMs, WAIT_MS_MAX));
  }

  private get newsMs(): number {
    const count = this.node.view.planned.size;
    return this.node.config.gossipIntervalMs * NEWS_INTERVALS * Math.log2(Math.max(1, count));
  }

  private sinceOf(partition: number): number {
    const { view } = this.node;
    let since = Math.max(this.lastBreak, this.moved.get(partition) ?? 0);
    for (let rank = 0; ; rank++) {
      const node = view.preferredAt(partition, rank);
      if (node === undefined || node === view.self) return since;
      since = Math.max(since, this.breaks.get(node) ?? 0);
    }
  }

  /** Invalidates all entries, because other nodes may have written any key. */
  begin(): void {
    this.lastBreak = this.newest = this.node.tick();
    this.breaks.clear();
    this.moved.clear();
  }

  private follow(changes: readonly MemberChange[]): void {
    const { node } = this;
    for (const { id, before, after } of changes) {
      if (standingOf(before) === standingOf(after)) continue;
      if (id === node.id) this.begin();
      else this.breaks.set(id, (this.newest = node.tick()));
    }
    if (node.view.readLayout !== this.layout) this.followRing(node.view.readLayout);
  }

  /** If the same nodes precede this one as before, no other node has been the primary. */
  private followRing(layout: Layout): void {
    const before = this.layout;
    this.layout = layout;
    // This node does not know the versions in between.
    if (layout.version > before.version + 1) return this.begin();
    const now = (this.newest = this.node.tick());
    for (let partition = 0; partition < layout.q; partition++)
      if (!this.keepsPlace(before, layout, partition)) this.moved.set(partition, now);
  }

  /** A place far down the list counts as changed. That only invalidates entries, and saves computing whole lists. */
  private keepsPlace(before: Layout, after: Layout, partition: number): boolean {
    const rank = replicaRank(after, partition, this.node.id);
    if (rank < 0) return false;
    const placeIn = (layout: Layout): string => firstPreferred(layout, partition, rank + 1).join();
    return placeIn(before) === placeIn(after);
  }
}

/**
 * Two standings are equal only if no node can have changed its opinion on whether the member is serving. For a member
 * that is down, each new record may come from a time when it was up.
 */
function standingOf(member: Member | undefined): string {
  if (member === undefined) return "";
  const { liveness, record } = member;
  const { phase, incarnation, version } = record;
  const isServing = liveness !== "down" && phase === "serving";
  return isServing ? `${incarnation}` : `${incarnation}/${version}/${liveness}`;
}
