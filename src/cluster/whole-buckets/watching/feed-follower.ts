/**
 * Follows one node's changes for all watches of a bucket, with one long poll.
 *
 * A watch that joins draws a ticket. The follower then fetches all that the node has so far, for the earlier watches,
 * and *admits* the ticket.
 *
 * Invariant: a watch is notified of every change that the node stores after its admission, and of none from before its
 * ticket. `catch-up.ts` supplies the earlier ones.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { type FeedCursor, advanced } from "./feed-cursor.ts";
import type { ChangeBatch, ChangedName, WatchedNodes } from "./watched-nodes.ts";
import type { Watcher } from "./watcher.ts";

/** How long a poll waits for a change. Its response also reports the node's position. */
const POLL_WAIT_MS = 2000;
/** The pause between two requests, which batches changes and lets other work run. */
export const GATHER_MS = 2;
export const RETRY_MS = 500;

/** `BucketFeed`, as its followers see it. */
export interface FollowedFeed {
  readonly name: string;
  readonly nodes: WatchedNodes;
  /** Covers the prefixes of all watches. */
  readonly prefix: string;
  readonly lastTicket: number;
  readonly isIdle: boolean;
  notify(names: readonly ChangedName[], ticketMax: number): void;
  /** The follower has admitted tickets, or its node has gone or returned. */
  followerChanged(node: NodeId): void;
  remove(watcher: Watcher): void;
  fail(thrown: unknown): void;
}

interface LongPoll {
  readonly prefix: string;
  isDone: boolean;
  batch: ChangeBatch | undefined;
}

export class FeedFollower {
  readonly node: NodeId;
  /** A request has failed, and the node has not reported its whole backlog since. */
  isAway = false;
  admittedTicket: number;
  isStopped = false;
  readonly #feed: FollowedFeed;
  #cursor: FeedCursor;
  /** It cannot be cancelled, so it outlasts the admissions that find no change. */
  #poll: LongPoll | undefined;
  #wake: (() => void) | undefined;

  constructor(feed: FollowedFeed, node: NodeId, cursor: FeedCursor) {
    this.#feed = feed;
    this.node = node;
    this.#cursor = cursor;
    this.admittedTicket = feed.lastTicket;
    this.#run().catch((thrown: unknown) => feed.fail(thrown));
  }

  /** The admitted watches know of all changes that the node stored before this time, by its own clock. */
  get reachedMs(): number {
    return this.#cursor.since.ms;
  }

  wake(): void {
    this.#wake?.();
  }

  stop(): void {
    this.isStopped = true;
    this.wake();
  }

  async #run(): Promise<void> {
    const feed = this.#feed;
    while (!this.isStopped) {
      if (feed.isIdle) {
        this.#poll = undefined;
        this.#cursor = { ...this.#cursor, isFromNow: true, goal: undefined };
        await this.#untilWoken();
        continue;
      }
      const isBehind = this.isAway || this.#cursor.hasMore || this.#cursor.since.generation === 0;
      if (isBehind || this.admittedTicket < feed.lastTicket) await this.#admit();
      else await this.#awaitChange();
      if (!this.isStopped) await this.#pause();
    }
  }

  /** A new ticket ends the pause, so that a watch does not wait for a timer to open. */
  async #pause(): Promise<void> {
    const { clock } = this.#feed.nodes.node;
    if (this.isAway) return clock.sleep(RETRY_MS);
    if (this.admittedTicket < this.#feed.lastTicket) return clock.sleep(0);
    const timer = clock.after(GATHER_MS, () => this.wake());
    await this.#untilWoken();
    timer.cancel();
  }

  async #admit(): Promise<void> {
    const feed = this.#feed;
    // A response in several parts ends at the position of its first part, which may precede the latest tickets.
    const ticket = this.#cursor.goal === undefined ? feed.lastTicket : this.admittedTicket;
    do {
      const batch = await this.#ask(0);
      const isSameProcess = batch?.reached.generation === this.#cursor.since.generation;
      if (!isSameProcess || batch.keys.length > 0 || batch.after.length > 0) this.#poll = undefined;
      if (!this.#take(batch)) return;
      if (this.#cursor.hasMore) await feed.nodes.node.clock.sleep(GATHER_MS);
    } while (this.#cursor.hasMore);
    this.isAway = false;
    this.admittedTicket = ticket;
    feed.followerChanged(this.node);
  }

  async #awaitChange(): Promise<void> {
    if (this.#poll === undefined || !this.#feed.prefix.startsWith(this.#poll.prefix))
      this.#poll = this.#beginPoll();
    const poll = this.#poll;
    if (!poll.isDone) await this.#untilWoken();
    if (!poll.isDone) return;
    this.#poll = undefined;
    const { since } = this.#cursor;
    const reached = poll.batch?.reached;
    const isOvertaken =
      reached?.generation === since.generation && reached.sequence < since.sequence;
    if (!isOvertaken) this.#take(poll.batch);
  }

  #beginPoll(): LongPoll {
    const poll: LongPoll = { prefix: this.#feed.prefix, isDone: false, batch: undefined };
    this.#ask(POLL_WAIT_MS).then(
      (batch) => {
        poll.isDone = true;
        poll.batch = batch;
        if (poll === this.#poll) this.wake();
      },
      (thrown: unknown) => this.#feed.fail(thrown),
    );
    return poll;
  }

  #ask(waitMs: number): Promise<ChangeBatch | undefined> {
    const { nodes, name, prefix } = this.#feed;
    return nodes.changes(this.node, name, prefix, this.#cursor, waitMs);
  }

  /** Returns whether the cursor has advanced. */
  #take(batch: ChangeBatch | undefined): boolean {
    if (this.isStopped) return false;
    if (batch === undefined) {
      this.isAway = true;
      this.#feed.followerChanged(this.node);
      return false;
    }
    // A watch that runs full leaves at the position before this batch.
    this.#feed.notify(batch.keys, this.admittedTicket);
    this.#cursor = advanced(this.#cursor, batch);
    return true;
  }

  #untilWoken(): Promise<void> {
    return new Promise((resolve) => (this.#wake = resolve));
  }
}
