/**
 * One client's watch of a bucket: an endless iteration that advances at the client's pace.
 *
 *   the bucket's feed queues each changed key once -> QUORUM read of each -> deliver, unless the client knows that
 *   state already
 *
 * - A change is delivered at least once, as soon as such a read shows it, even if the client resumes on another node.
 * - A client never gets an older state of a key after a newer one. There is no order between keys, and changes in quick
 *   succession are coalesced.
 * - A marker follows all events that it covers. It does not advance past an unreadable key, or while most nodes are
 *   unreachable.
 * - A slow client has a bounded queue (`pending-keys.ts`), and delays no other. A client that is `gc-delay` behind has
 *   to start over, and so has one that may have seen a change which was lost since (`lost-history.ts`), or that
 *   comes from another cluster (`marker.ts`).
 */
import { HutchError } from "../../../base/errors.ts";
import {
  FIRST_PAGE,
  type ListedKey,
  type WatchEvent,
  type WatchEvents,
  type WatchRequest,
} from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { BucketFeed } from "./bucket-feed.ts";
import { stateName } from "./delivered-states.ts";
import type { Marker } from "./marker.ts";
import type { PendingKey } from "./pending-keys.ts";
import { ROUND_BYTES, ReadWindow } from "./read-window.ts";
import { ChangedName, type WatchedState } from "./watched-nodes.ts";
import { Watcher } from "./watcher.ts";

/** A watch that still waits for a node after this many ticks opens anyway, before its client gives up. */
const OPENING_TICKS_MAX = 3;
const PAGE_KEYS_MAX = 1000;
/** The first page with values. The length of each further one follows the sizes in the last. */
const PAGE_KEYS_MIN = 16;
/** The clocks of two serving nodes differ by at most three times `drift-max`, of which a report has waited for one. */
const CLOCK_DRIFTS_MAX = 2;

type Events = AsyncGenerator<readonly WatchEvent[], void, undefined>;

export class Watch implements WatchEvents {
  readonly #feed: BucketFeed;
  readonly #request: WatchRequest;
  readonly #watcher: Watcher;
  readonly #window = new ReadWindow();
  /** The number of the last pending key of the backlog, once that is known. */
  #backlogEnd: number | undefined;
  readonly #events: Events;

  constructor(feed: BucketFeed, request: WatchRequest, since?: Marker) {
    this.#feed = feed;
    this.#request = request;
    this.#watcher = new Watcher(feed.nodes, request, since);
    this.#events = this.#deliver();
  }

  /**
   * Resolves when every node has responded or is known to be down. Throws `too-old`.
   *
   * @returns false if the feed has closed meanwhile
   */
  async open(): Promise<boolean> {
    const watcher = this.#watcher;
    this.#feed.join(watcher);
    while (!this.#feed.hasAccepted(watcher) && watcher.unmarkedTicks < OPENING_TICKS_MAX) {
      await watcher.untilWoken();
      if (watcher.hasEnded) break;
    }
    watcher.isFromNow = false;
    watcher.unmarkedTicks = 0;
    this.#feed.advance([watcher]);
    if (watcher.failure === undefined) return !watcher.hasEnded;
    this.close();
    throw watcher.failure;
  }

  /** Ends the iteration, wherever it is. */
  close(): void {
    this.#feed.remove(this.#watcher);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<readonly WatchEvent[], void>> {
    return this.#events.next();
  }

  return(): Promise<IteratorResult<readonly WatchEvent[], void>> {
    this.close();
    return this.#events.return();
  }

  /** The current bucket, whose properties may change during the watch. Throws `unavailable`. */
  get #bucket(): Bucket {
    return this.#feed.nodes.node.buckets.served(this.#feed.name);
  }

  async *#deliver(): Events {
    const watcher = this.#watcher;
    let [hasMarker, isReady] = [false, false];
    try {
      if (watcher.isCopying) yield* this.#copy();
      while (!watcher.hasEnded) {
        if (!hasMarker || watcher.unmarkedTicks > 0) {
          // The bucket has become a cache, whose keys are not reported. A client that reconnects gets the error.
          if (!this.#bucket.kind.isListable) return;
          hasMarker = true;
          watcher.unmarkedTicks = 0;
          yield [{ kind: "marker", marker: this.#feed.nodes.textOf(watcher.marker) }];
        }
        if (watcher.pending.hasWaiting) {
          const events = await this.#readRound();
          if (events.length > 0) yield events;
        }
        if (!isReady && this.#hasDeliveredBacklog()) {
          isReady = true;
          yield [{ kind: "ready" }];
        }
        if (watcher.pending.hasWaiting) continue;
        this.#feed.refill(watcher);
        if (watcher.unmarkedTicks === 0 && !watcher.hasEnded) await watcher.untilWoken();
      }
      // No marker has passed a loss, so a client that reconnects gets the `too-old`.
      if (watcher.failure !== undefined && watcher.failure.code !== "too-old")
        throw watcher.failure;
    } finally {
      this.close();
    }
  }

  /** The keys that change meanwhile wait in the queue, and are read afterwards. */
  async *#copy(): Events {
    const { listing, copies, delivered } = this.#feed.nodes;
    const { prefix, withValues } = this.#request;
    const watcher = this.#watcher;
    let limit = withValues ? PAGE_KEYS_MIN : PAGE_KEYS_MAX;
    let cursor = "";
    do {
      const unconfirmed = new Map<string, ChangedName>();
      const onUnconfirmed = (key: Uint8Array): void =>
        void unconfirmed.set(key.toHex(), new ChangedName(key.slice(), ""));
      const request = { ...FIRST_PAGE, prefix, limit, cursor, withValues, onUnconfirmed };
      const page = await copies.run(async () =>
        watcher.hasEnded ? undefined : listing.page(this.#bucket, request),
      );
      if (page === undefined) return;
      if (page.isPartial) throw incompleteCopy();
      const bytes = page.keys.reduce((sum, listed) => sum + valueBytesOf(listed), 1);
      const step = Math.ceil((page.keys.length * ROUND_BYTES) / bytes);
      const confirmed = page.keys.filter(
        ({ key }) => unconfirmed.size === 0 || !unconfirmed.has(key.toHex()),
      );
      for (let i = 0; i < confirmed.length && !watcher.hasEnded; i += step) {
        const keys = confirmed.slice(i, i + step);
        yield keys.map((listed) => ({ kind: "change", key: listed.key, listed }));
        for (const { key, etag } of keys) delivered.add(watcher.id, stateName(key, etag));
      }
      yield* this.#copyUnconfirmed([...unconfirmed.values()]);
      if (step > 0) limit = Math.min(PAGE_KEYS_MAX, Math.max(PAGE_KEYS_MIN, step));
      ({ cursor } = page);
    } while (cursor !== "");
    watcher.isCopying = false;
  }

  /**
   * A state that one replica has alone is lost with that replica, and no change would tell the client. A read first
   * writes it to a quorum.
   */
  async *#copyUnconfirmed(names: ChangedName[]): Events {
    const { nodes, reads } = this.#feed;
    const { withValues } = this.#request;
    while (names.length > 0 && !this.#watcher.hasEnded) {
      const round = names.splice(0, this.#window.keysIn(this.#bucket.properties.valueBytesMax));
      const states = await Promise.all(round.map((name) => reads.read(name, withValues)));
      names.push(...round.splice(this.#window.fit(this.#sizesOf(states))));
      const events: WatchEvent[] = [];
      for (const state of states.slice(0, round.length)) {
        if (state === undefined) throw incompleteCopy();
        if (state.event.listed !== undefined && nodes.delivered.add(this.#watcher.id, state.name))
          events.push(withValues ? state.withValues : state.event);
      }
      if (events.length > 0) yield events;
    }
  }

  #hasDeliveredBacklog(): boolean {
    const { pending, hasEnded } = this.#watcher;
    if (hasEnded || this.#feed.isCatchingUp(this.#watcher)) {
      this.#backlogEnd = undefined;
      return false;
    }
    this.#backlogEnd ??= pending.lastNumber;
    return (pending.oldest?.number ?? Infinity) > this.#backlogEnd;
  }

  /** Reads some of the pending keys. Rounds do not overlap, which keeps the states of a key in order. */
  async #readRound(): Promise<WatchEvent[]> {
    const { nodes, reads } = this.#feed;
    const { pending, id } = this.#watcher;
    const { withValues } = this.#request;
    const round = pending.beginRound(this.#window.keysIn(this.#bucket.properties.valueBytesMax));
    // Other replicas have reported the same change while it was being read.
    const keys = round.filter((key) => key.isDisputed || !nodes.delivered.has(id, key.name.state));
    const states = await Promise.all(keys.map(({ name }) => reads.read(name, withValues)));
    if (this.#watcher.hasEnded) return [];
    const again = keys.splice(this.#window.fit(this.#sizesOf(states), round.length - keys.length));
    const events: WatchEvent[] = [];
    const unreadable: PendingKey[] = [];
    for (const [index, key] of keys.entries()) {
      const state = states[index];
      if (state === undefined || this.#expiresSoon(key, state)) unreadable.push(key);
      else if (nodes.delivered.add(id, state.name))
        events.push(withValues ? state.withValues : state.event);
    }
    pending.endRound(again, unreadable);
    return events;
  }

  #sizesOf(states: readonly (WatchedState | undefined)[]): number[] {
    const { withValues } = this.#request;
    return states.map((state) => (withValues ? valueBytesOf(state?.withValues.listed) : 0));
  }

  /** The key has expired only by the clock of another node. */
  #expiresSoon({ isReportedExpired }: PendingKey, { event }: WatchedState): boolean {
    const { node } = this.#feed.nodes;
    const leftMs = (event.listed?.expiresAtMs || Infinity) - node.nowMs();
    return isReportedExpired && leftMs <= CLOCK_DRIFTS_MAX * node.config.driftMaxMs;
  }
}

function incompleteCopy(): HutchError {
  return new HutchError("unavailable", "Cannot report all keys: some cannot be read now");
}

function valueBytesOf(listed: ListedKey | undefined): number {
  const siblings = listed?.state?.siblings ?? [];
  return siblings.reduce((sum, { value }) => sum + value.length, 0);
}
