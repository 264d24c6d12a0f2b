/**
 * The node that has the keys of a partition in caches, and since when: the first on its walk that is up and serving.
 * There is one copy and nobody repairs it, so an old value must not come back. What this node holds may be shown
 * only if
 *
 *   1  it is first in line, and has been without a break since the value was written
 *   2  and the value is not from the first moments of that time, once these are over: some nodes had not heard yet who
 *      is first, and may have written the key elsewhere later
 *
 * A break is whatever lets others believe that somebody else was first, also for a moment and also where this node's
 * own view never showed it: a start, a refutation, a word of a node before this one that was away, another ring. So a
 * time is noted with each of them, and a value's own dot says whether it is later. Nothing has to be searched for and
 * deleted. Where only the others know of a break, they tell (`cache-reports.ts`).
 */
import type { Member, NodeId } from "../../gossip/member.ts";
import type { MemberChange } from "../../gossip/effects.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs, wallMsOfHlc } from "../../causality/hlc.ts";
import type { Layout } from "../../ring/layout.ts";
import { preferenceList } from "../../ring/preference-list.ts";
import type { LocalNode } from "../node/local-node.ts";

/** News reach a few nodes at once, and all others within some intervals of gossip more. */
const NEWS_INTERVALS = 2;
/** Somebody waits for it. */
const WAIT_MS_MAX = 4000;

export class CachePrimary {
  private readonly node: LocalNode;
  /** Hybrid clock of the last break that each member was the reason of, this node included. */
  private readonly breaks = new Map<NodeId, number>();
  /** Of all partitions. */
  private lastBreak: number;
  private layout: Layout;
  /** By partition, where another ring was the reason. */
  private readonly moved = new Map<number, number>();
  /** Of the last break of any kind. */
  private newest: number;

  constructor(node: LocalNode) {
    this.node = node;
    this.layout = node.view.readLayout;
    this.lastBreak = this.newest = node.tick();
    node.events.viewChanged.on((changes) => this.follow(changes));
    node.events.declaredDown.on(() => this.begin());
  }

  /** `undefined` while nobody serves. */
  of(partition: number): NodeId | undefined {
    const { view } = this.node;
    for (const node of view.walk(partition)) if (view.isServing(node)) return node;
    return undefined;
  }

  /** Is it certain that nobody has a later value than the one with this dot? This node is first now. */
  mayShow(partition: number, counter: number): boolean {
    const since = this.sinceOf(partition);
    const settled = since + this.newsMs * HLC_STEPS_PER_MS;
    return counter > settled || (counter > since && hlcOfWallMs(this.node.nowMs()) <= settled);
  }

  /** Settles when the news of the last break have spread: what is written from then on is there to stay. */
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
    for (const node of view.walk(partition)) {
      if (node === view.self) break;
      since = Math.max(since, this.breaks.get(node) ?? 0);
    }
    return since;
  }

  /** Others may have written anything since. */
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

  /** Where the same nodes stand before this one as they did, nobody else has been first. */
  private followRing(layout: Layout): void {
    const before = this.layout;
    this.layout = layout;
    // Of what was between the two, this node knows nothing.
    if (layout.version > before.version + 1) return this.begin();
    const now = (this.newest = this.node.tick());
    for (let partition = 0; partition < layout.q; partition++)
      if (this.placeIn(before, partition) !== this.placeIn(layout, partition))
        this.moved.set(partition, now);
  }

  private placeIn(layout: Layout, partition: number): string {
    const walk = preferenceList(layout, partition);
    return walk.slice(0, walk.indexOf(this.node.id) + 1).join();
  }
}

/**
 * Equal only where nobody can have taken the member for serving in between who did not before, or the other way round:
 * of one that is away each new word may come from a time when it was not.
 */
function standingOf(member: Member | undefined): string {
  if (member === undefined) return "";
  const { liveness, record } = member;
  const { phase, incarnation, version } = record;
  const isServing = liveness !== "down" && phase === "serving";
  return isServing ? `${incarnation}` : `${incarnation}/${version}/${liveness}`;
}
