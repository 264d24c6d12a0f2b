/**
 * Closes the gaps of late watches at one node: the changes between a watch's marker and its admission by the follower.
 *
 * Each step is one request for a group of watches at nearly the same position. Groups take turns, and each gap keeps
 * its own cursor, so a watch without room drops out of its group and holds back no other.
 *
 * Invariant: the first request for a gap is sent after the admission, so the two sources of changes overlap.
 *
 * A watch has a gap for each node, and watches with markers in the same second share the requests. Clients usually
 * resume because a node has died, so a catch-up of the whole cluster would not end.
 */
import { bisect } from "../../../base/collections/bisect.ts";
import { HutchError } from "../../../base/errors.ts";
import { type FeedCursor, advanced, cursorAt } from "./feed-cursor.ts";
import { type FeedFollower, type FollowedFeed, RETRY_MS } from "./feed-follower.ts";
import { commonPrefix } from "./prefix-index.ts";
import type { ChangeBatch } from "./watched-nodes.ts";
import type { Watcher } from "./watcher.ts";

/** Markers within the same interval of this length share their requests. */
const NEAR_MS = 1000;
const GROUP_MAX = 1024;

export interface Gap {
  readonly watcher: Watcher;
  readonly sinceMs: number;
  /** `sinceMs` was older than `gc-delay` from the start, as after a long outage of the node. */
  readonly wasOld: boolean;
  /** `undefined` until the node has responded, and so has accepted the marker. */
  cursor: FeedCursor | undefined;
  /** The node has failed to respond. The watch goes on without it, and its markers say so. */
  isAway: boolean;
  /** Its group was refused as `too-old`, which may not hold for its own marker. */
  isAlone: boolean;
}

export class CatchUp {
  readonly follower: FeedFollower;
  /** In the order of their turns. */
  readonly gaps = new Map<Watcher, Gap>();
  readonly #feed: FollowedFeed;
  #isRunning = false;

  constructor(feed: FollowedFeed, follower: FeedFollower) {
    this.#feed = feed;
    this.follower = follower;
  }

  /** @param sinceMs is older than `gc-delay` after a long outage, whose writes this node may have alone */
  add(watcher: Watcher, sinceMs: number): void {
    const { isAway } = this.follower;
    const wasOld = sinceMs < this.#feed.nodes.oldestMs;
    this.gaps.set(watcher, { watcher, sinceMs, cursor: undefined, isAway, isAlone: false, wasOld });
  }

  followerChanged(): void {
    for (const [watcher, gap] of this.gaps) {
      if (watcher.isFromNow && this.isAdmitted(watcher)) this.gaps.delete(watcher);
      else if (this.follower.isAway && !gap.isAway) gap.isAway = true;
      else continue;
      watcher.wake();
    }
    this.start();
  }

  isAdmitted({ ticket }: Watcher): boolean {
    return ticket <= this.follower.admittedTicket;
  }

  /** Call this when a gap may have become due. */
  start(): void {
    if (this.#isRunning || this.gaps.size === 0 || this.follower.isAway) return;
    this.#isRunning = true;
    this.#run().catch((thrown: unknown) => this.#feed.fail(thrown));
  }

  async #run(): Promise<void> {
    const { nodes, name } = this.#feed;
    for (let group = this.#nextGroup(); group.length > 0; group = this.#nextGroup()) {
      const hasResponded = await nodes.catchUpsAt(this.follower.node).run(() => this.#step(group));
      await (hasResponded ? nodes.turns.next(name) : nodes.node.clock.sleep(RETRY_MS));
    }
    this.#isRunning = false;
  }

  #nextGroup(): Gap[] {
    const group: Gap[] = [];
    for (const [watcher, gap] of this.gaps) {
      if (!this.isAdmitted(watcher) || !watcher.pending.wantsBatch) continue;
      if (group.length === 0 || canShare(group[0]!, gap)) group.push(gap);
      if (group.length === GROUP_MAX) break;
    }
    for (const gap of group) {
      this.gaps.delete(gap.watcher);
      this.gaps.set(gap.watcher, gap);
    }
    return group;
  }

  /** Returns whether the node has responded. */
  async #step(group: readonly Gap[]): Promise<boolean> {
    const { nodes, name } = this.#feed;
    const first = group[0]!;
    const sinceMs = Math.min(...group.map((gap) => gap.sinceMs));
    const cursor = first.cursor ?? cursorAt(sinceMs, first.watcher.openedMs);
    const prefix = commonPrefix(group.map(({ watcher }) => watcher));
    try {
      const batch = await nodes.changes(this.follower.node, name, prefix, cursor, 0);
      if (batch === undefined) for (const gap of group) gap.isAway = true;
      else this.#distribute(group, batch, advanced(cursor, batch));
      for (const { watcher } of group) watcher.wake();
      return batch !== undefined;
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      if (group.length > 1) for (const gap of group) gap.isAlone = true;
      else {
        first.watcher.end(thrown);
        this.gaps.delete(first.watcher);
      }
      return true;
    }
  }

  #distribute(group: readonly Gap[], batch: ChangeBatch, next: FeedCursor): void {
    const names = batch.keys.toSorted((one, other) => (one.text < other.text ? -1 : 1));
    for (const gap of group) {
      const { watcher } = gap;
      if (this.gaps.get(watcher) !== gap || !watcher.pending.wantsBatch) continue;
      if (this.#mayLackExpiry(gap)) {
        // Its marker stays before the gap, so the client gets `too-old` when it reconnects.
        this.#feed.remove(watcher);
        continue;
      }
      let at = bisect(names.length, (index) => names[index]!.text < watcher.prefix);
      while (names[at]?.text.startsWith(watcher.prefix) === true) watcher.notify(names[at++]!);
      gap.cursor = next;
      if (!next.hasMore) this.gaps.delete(watcher);
    }
  }

  /**
   * The gap has become older than `gc-delay` while it waited for its reader. A node refuses such a position if it has
   * collected a later delete, but it cannot tell that of an expiry (`collected-history.ts`).
   */
  #mayLackExpiry({ sinceMs, wasOld, isAway }: Gap): boolean {
    const { nodes, name } = this.#feed;
    if (wasOld || isAway || sinceMs >= nodes.oldestMs) return false;
    return nodes.node.buckets.get(name).properties.expiryEvents === true;
  }
}

function canShare(one: Gap, other: Gap): boolean {
  return (
    !one.isAlone &&
    !other.isAlone &&
    one.cursor === other.cursor &&
    one.watcher.openedMs === other.watcher.openedMs &&
    Math.floor(one.sinceMs / NEAR_MS) === Math.floor(other.sinceMs / NEAR_MS)
  );
}
