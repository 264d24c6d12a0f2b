/**
 * The feed of one watched bucket, which all its watches on this node share.
 *
 *   for each node:  follower (new changes) -> index of prefixes -.
 *                   catch-up (the gaps of late watches) ---------+-> a watch's queue of names -> read queue -> event
 *
 * Like etcd, it keeps *synced* watches apart from *late* ones, which have resumed or let their queue run full. Both
 * sources yield only names, and a watch reads each key afterwards, so their overlap cannot reorder the states of a key.
 *
 * Invariant: a watch's position at a node is the start of its gap there, or else where it left, or else the follower's.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { CatchUp, type Gap } from "./catch-up.ts";
import { cursorAt } from "./feed-cursor.ts";
import { FeedFollower, type FollowedFeed } from "./feed-follower.ts";
import { Marker } from "./marker.ts";
import { PrefixIndex, commonPrefix } from "./prefix-index.ts";
import { ReadQueue } from "./read-queue.ts";
import type { ChangedName, WatchedNodes } from "./watched-nodes.ts";
import type { Watcher } from "./watcher.ts";

/** Each watch gets a tick, and with it a marker, at this interval. */
const TICK_MS = 1000;
/** The ticks are spread over the interval in groups of this size. */
const TICK_WATCHES = 32;
/** A client that has taken no marker for this many ticks is stalled. */
const STALLED_TICKS = 2;

export class BucketFeed implements FollowedFeed {
  readonly name: string;
  readonly nodes: WatchedNodes;
  readonly reads: ReadQueue;
  readonly watchers = new Set<Watcher>();
  /** It widens at once, and narrows with the ticks. */
  prefix = "";
  lastTicket = 0;
  isClosed = false;
  /** The watches that take new changes. */
  readonly #index = new PrefixIndex<Watcher>();
  readonly #sources = new Map<NodeId, CatchUp>();
  /** The position of the synced watches. A node that was not followed then has no earlier changes left to report. */
  #position: Marker;

  constructor(nodes: WatchedNodes, name: string) {
    this.nodes = nodes;
    this.name = name;
    this.reads = new ReadQueue(nodes, name);
    this.#position = nodes.markerOfNow;
  }

  get isIdle(): boolean {
    return this.#index.isEmpty;
  }

  get lateCount(): number {
    let count = 0;
    for (const watcher of this.watchers) {
      const isStalled = watcher.unmarkedTicks >= STALLED_TICKS || watcher.leftAt !== undefined;
      if (isStalled || watcher.isCopying || this.isCatchingUp(watcher)) count++;
    }
    return count;
  }

  /** The watch gets all changes after its position. */
  join(watcher: Watcher): void {
    assert(!this.isClosed, "a watch joins an open feed");
    this.#followMembers();
    this.prefix = this.isIdle ? watcher.prefix : commonPrefix([this, watcher]);
    this.watchers.add(watcher);
    this.#index.add(watcher);
    watcher.ticket = ++this.lastTicket;
    watcher.leftAt = undefined;
    watcher.isRewound = false;
    for (const [node, source] of this.#sources) {
      source.add(watcher, watcher.position.of(node));
      source.follower.wake();
    }
    if (watcher.ticket === 1) this.#tickForever().catch((thrown: unknown) => this.fail(thrown));
  }

  /** Ends the watch. The feed closes with its last one. */
  remove(watcher: Watcher, failure?: HutchError): void {
    watcher.end(failure);
    watcher.pending.clear();
    this.watchers.delete(watcher);
    this.#index.delete(watcher);
    for (const { gaps } of this.#sources.values()) gaps.delete(watcher);
    if (this.watchers.size > 0) return;
    this.isClosed = true;
    for (const { follower } of this.#sources.values()) follower.stop();
  }

  close(failure?: HutchError): void {
    for (const watcher of this.watchers) this.remove(watcher, failure);
  }

  /** A `too-old` concerns the feed's position. Its watches just end, and each then asks with its own marker. */
  fail(cause: unknown): void {
    if (cause instanceof HutchError)
      return this.close(cause.code === "too-old" ? undefined : cause);
    const message = "Cannot watch on: the node's log has the cause";
    this.close(new HutchError("internal", message, { cause }));
  }

  notify(names: readonly ChangedName[], ticketMax: number): void {
    for (const name of names)
      this.#index.forEachOf(name.text, (watcher) => {
        if (watcher.ticket > ticketMax) return;
        if (watcher.pending.isFull) this.#leave(watcher, this.#positionOf(undefined));
        else watcher.notify(name);
      });
  }

  followerChanged(node: NodeId): void {
    this.#sources.get(node)?.followerChanged();
  }

  /** Every node has accepted the watch's position, or is away. */
  hasAccepted(watcher: Watcher): boolean {
    return !this.#hasGap(watcher, ({ isAway, cursor }) => !isAway && cursor === undefined);
  }

  isCatchingUp(watcher: Watcher): boolean {
    return watcher.isRewound || this.#hasGap(watcher, ({ isAway }) => !isAway);
  }

  /** Fetches more for a late watch whose client has taken all that waited. */
  refill(watcher: Watcher): void {
    if (!watcher.pending.wantsBatch) return;
    let isFetching = false;
    for (const source of this.#sources.values()) {
      const gap = source.gaps.get(watcher);
      if (gap === undefined || !source.isAdmitted(watcher) || source.follower.isAway) continue;
      isFetching ||= !gap.isAway;
      source.start();
    }
    // Joining begins all gaps anew, so a watch that ran full again and again would never get to their end.
    if (watcher.leftAt === undefined || isFetching) return;
    this.advance([watcher]);
    if (watcher.position.ms < this.nodes.oldestMs) this.remove(watcher);
    else if (!watcher.hasEnded) this.join(watcher);
  }

  /**
   * Call this when reads move to another layout, which is before the former replicas drop their records. A gap that is
   * closed may lack the records that its node has left to them (`moved-records.ts`), so all gaps begin anew.
   */
  restartCatchUps(): void {
    for (const watcher of this.watchers)
      if (!watcher.hasEnded && this.#hasGap(watcher, ({ isAway }) => !isAway)) this.join(watcher);
  }

  /** Brings the positions of these watches up to date. */
  advance(watchers: readonly Watcher[]): void {
    if (this.isClosed) return;
    this.#followMembers();
    if (this.#sources.size === 0) return this.close();
    this.#position = this.#positionOf(undefined);
    for (const watcher of watchers)
      if (!watcher.hasEnded)
        watcher.position = this.#isSynced(watcher) ? this.#position : this.#positionOf(watcher);
  }

  #isSynced(watcher: Watcher): boolean {
    return watcher.leftAt === undefined && !this.#hasGap(watcher, () => true);
  }

  #hasGap(watcher: Watcher, matches: (gap: Gap) => boolean): boolean {
    for (const { gaps } of this.#sources.values()) {
      const gap = gaps.get(watcher);
      if (gap !== undefined && matches(gap)) return true;
    }
    return false;
  }

  /** @param watcher `undefined` for a synced one */
  #positionOf(watcher: Watcher | undefined): Marker {
    const all = Array.from(this.#sources, ([node, { follower, gaps }]) => {
      const gap = watcher === undefined ? undefined : gaps.get(watcher);
      const atMs = gap?.sinceMs ?? watcher?.leftAt?.of(node) ?? follower.reachedMs;
      return { node, atMs, isAway: gap?.isAway ?? follower.isAway };
    });
    const inReach = all.filter(({ isAway }) => !isAway);
    // An unreachable majority may pass over this node, and add nodes of which it knows nothing.
    const last = watcher?.position ?? this.#position;
    const limitMs = inReach.length * 2 < all.length ? last.ms : Infinity;
    const counted = inReach.length > 0 ? inReach : all;
    const ms = Math.min(limitMs, ...counted.map(({ atMs }) => atMs));
    const behind = all.filter(({ atMs }) => atMs < ms);
    return new Marker(ms, new Map(behind.map(({ node, atMs }) => [node, atMs])));
  }

  #leave(watcher: Watcher, at: Marker): void {
    this.#index.delete(watcher);
    watcher.leftAt = at;
  }

  /** Starts following the nodes that have joined, and stops following those that have left. */
  #followMembers(): void {
    const { view, config } = this.nodes.node;
    for (const node of view.planned.keys()) {
      if (this.#sources.has(node)) continue;
      const cursor = cursorAt(Math.max(this.#position.ms - config.driftMaxMs, this.nodes.oldestMs));
      const source = new CatchUp(this, new FeedFollower(this, node, cursor));
      for (const watcher of this.watchers)
        if (!this.#isSynced(watcher)) source.add(watcher, watcher.position.ms - config.driftMaxMs);
      this.#sources.set(node, source);
    }
    for (const [node, { follower, gaps }] of this.#sources) {
      if (view.planned.has(node)) continue;
      follower.stop();
      gaps.clear();
      this.#sources.delete(node);
    }
  }

  async #tickForever(): Promise<void> {
    const { clock } = this.nodes.node;
    while (!this.isClosed) {
      const startMs = clock.monoMs();
      const count = Math.ceil(this.watchers.size / TICK_WATCHES);
      const rest = this.watchers.values();
      for (let group = 1; group <= count && !this.isClosed; group++) {
        const leftMs = startMs + (TICK_MS * group) / count - clock.monoMs();
        if (leftMs > 0) await clock.sleep(Math.ceil(leftMs));
        // The last group includes the watches that have joined meanwhile.
        const watchers = [...rest.take(group < count ? TICK_WATCHES : Infinity)];
        this.advance(watchers);
        for (const watcher of watchers) this.#tick(watcher);
      }
      if (!this.isClosed) this.prefix = commonPrefix([...this.watchers]);
      for (const source of this.#sources.values()) source.start();
    }
  }

  #tick(watcher: Watcher): void {
    const { pending } = watcher;
    const isStuck = ++watcher.unmarkedTicks >= STALLED_TICKS || pending.hasPostponed;
    // The tombstones in its gaps may be garbage-collected. Its client gets the error when it reconnects.
    if (isStuck && watcher.position.ms < this.nodes.oldestMs && this.isCatchingUp(watcher))
      return this.remove(watcher);
    if (isStuck && pending.isInTheWay) this.#rewind(watcher);
    pending.retry();
    watcher.wake();
  }

  /** Shrinks a watch to its marker. */
  #rewind(watcher: Watcher): void {
    const { marker } = watcher;
    watcher.pending.rewind(marker);
    watcher.position = marker;
    watcher.isRewound = true;
    this.#leave(watcher, marker);
    for (const { gaps } of this.#sources.values()) gaps.delete(watcher);
  }
}
