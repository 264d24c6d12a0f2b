/**
 * One client's watch of a bucket: an endless iteration that advances at the client's pace.
 *
 *   poll every node for changes -> queue each key once -> QUORUM read of each -> deliver, unless the
 *   client knows that state already
 *
 * - A change is delivered at least once, as soon as such a read shows it, even if the client resumes on another node.
 * - A client never gets an older state of a key after a newer one. There is no order between keys, and changes in quick
 *   succession are coalesced.
 * - A marker follows all events that it covers. It does not advance past an unreadable key, or while most nodes are
 *   unreachable.
 * - A slow client causes backpressure: at most `WAITING_MAX` keys are queued. A client that is `gc-delay` behind has to
 *   start over, and so has one that may have seen a change which was lost since (`lost-history.ts`).
 */
import { bucketPrefix } from "../../../ring/partition.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import {
  FIRST_PAGE,
  type WatchEvent,
  type WatchEvents,
  type WatchRequest,
} from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { FeedFollower, NamedKey, type OpenAnswer } from "./feed-follower.ts";
import { Marker } from "./marker.ts";
import { ReadWindow } from "./read-window.ts";
import { GATHER_MS, type Watcher } from "./shared-polls.ts";
import { ToldStates, stateName } from "./told-states.ts";
import type { ChangedName, WatchedNodes, WatchedState } from "./watched-nodes.ts";

const WAITING_MAX = 10_000;
/** How long a poll waits for a change. Its response also reports the node's position. */
const POLL_WAIT_MS = 2000;
const MARKER_EVERY_MS = 1000;
const RETRY_MS = 500;
/** The number of keys whose last delivered state is remembered. */
const KNOWN_MAX = 1000;
const LIST_KEYS = 1000;
const LIST_KEYS_WITH_VALUES = 16;
/** The clocks of two serving nodes differ by at most three times `drift-max`, of which a report has waited for one. */
const CLOCK_DRIFTS_MAX = 2;

type Events = AsyncGenerator<readonly WatchEvent[], void, undefined>;

export class Watch implements WatchEvents {
  readonly #all: Set<Watch>;
  readonly #nodes: WatchedNodes;
  readonly #name: string;
  readonly #request: WatchRequest;
  /** The start of a watch since a duration, to which earlier losses do not matter; otherwise 0. */
  readonly #openedMs: number;
  readonly #watcher: Watcher;
  readonly #followers = new Map<NodeId, FeedFollower>();
  readonly #waiting = new Map<string, NamedKey>();
  /** Keys that could not be read and wait for a retry. */
  #unreadCount = 0;
  /** The ETags last delivered to the client. */
  readonly #known = new Map<string, string>();
  readonly #told = new ToldStates();
  readonly #window = new ReadWindow();
  /** The time of the last marker. A node that was not followed then has no earlier changes left to deliver. */
  #coveredMs = 0;
  #failure: HutchError | undefined;
  #isClosed = false;
  #news = Promise.withResolvers<void>();
  readonly #events: Events;

  /** @param all the set of open watches, which includes this one until it ends */
  constructor(all: Set<Watch>, nodes: WatchedNodes, bucket: Bucket, request: WatchRequest) {
    this.#all = all;
    this.#nodes = nodes;
    this.#name = bucket.name;
    this.#request = request;
    this.#openedMs = request.isDuration === true ? nodes.nowMs : 0;
    const prefix = concatBytes(bucketPrefix(bucket.name), request.prefix);
    this.#watcher = { bucket: bucket.name, prefix };
    this.#events = this.#tell();
    all.add(this);
    nodes.polls.watchers.add(this.#watcher);
  }

  /** Resolves when every node has responded or is known to be down. Throws `not-implemented` and `too-old`. */
  async open(since: Marker | undefined): Promise<void> {
    const { view } = this.#nodes.node;
    for (const node of view.planned.keys()) this.#follow(node, since?.of(node));
    this.#coveredMs = since?.ms ?? this.#nodes.nowMs - this.#nodes.node.config.driftMaxMs;
    while (!this.#isOpened) await this.#untilWoken();
    if (this.#failure === undefined) return;
    this.close();
    throw this.#failure;
  }

  get #isOpened(): boolean {
    if (this.#isClosed || this.#failure !== undefined) return true;
    return this.#followers.values().every((one) => one.isAway || one.hasAnswered);
  }

  /** Stops polling and ends the iteration, wherever it is. */
  close(): void {
    this.#isClosed = true;
    this.#all.delete(this);
    this.#nodes.polls.watchers.delete(this.#watcher);
    this.#wake();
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
    return this.#nodes.node.buckets.served(this.#name);
  }

  async *#tell(): Events {
    try {
      if (this.#request.since === "0") yield* this.#listed();
      yield* this.#changes();
    } finally {
      this.close();
    }
  }

  async *#listed(): Events {
    const { prefix, withValues } = this.#request;
    let cursor = "";
    do {
      const page = await this.#nodes.listing.page(this.#bucket, {
        ...FIRST_PAGE,
        prefix,
        limit: withValues ? LIST_KEYS_WITH_VALUES : LIST_KEYS,
        cursor,
        withValues,
      });
      if (page.isPartial)
        throw new HutchError("unavailable", "Cannot report all keys: some cannot be read now");
      const step = withValues ? 1 : LIST_KEYS;
      for (let i = 0; i < page.keys.length && !this.#isClosed; i += step) {
        const keys = page.keys.slice(i, i + step);
        yield keys.map((listed) => ({ kind: "change", key: listed.key, listed }));
        for (const { key, etag } of keys) this.#know(key.toHex(), etag);
      }
      ({ cursor } = page);
    } while (cursor !== "" && !this.#isClosed);
  }

  async *#changes(): Events {
    const { clock } = this.#nodes.node;
    let isReady = false;
    let markedMs = -Infinity;
    while (!this.#isClosed && this.#followers.size > 0) {
      // The marker has not passed the loss, so a client that reconnects gets the error.
      if (this.#failure?.code === "too-old") return;
      if (this.#failure !== undefined) throw this.#failure;
      if (clock.monoMs() >= markedMs + MARKER_EVERY_MS) {
        // The bucket has become a cache, whose keys are not reported. A client that reconnects gets the error.
        if (!this.#bucket.kind.isListable) return;
        markedMs = clock.monoMs();
        this.#meet();
        const marker = this.#marker();
        this.#coveredMs = marker.ms;
        yield [{ kind: "marker", marker: marker.toString() }];
      }
      yield* this.#next();
      if (!isReady && this.#isLive) {
        isReady = true;
        yield [{ kind: "ready" }];
      }
      const leftMs = markedMs + MARKER_EVERY_MS - clock.monoMs();
      if (this.#waiting.size === 0 && leftMs > 0) await this.#untilWoken(leftMs);
    }
  }

  get #isLive(): boolean {
    return this.#followers.values().every(({ isLive, isAway }) => isLive || isAway);
  }

  /** Reads and delivers some of the queued keys. */
  async *#next(): Events {
    const count = this.#window.keysIn(this.#bucket.properties.valueBytesMax);
    const named: [string, NamedKey][] = [];
    for (const [text, one] of this.#waiting) {
      if (named.length === count) break;
      // A key that is reported again from now on is read again, because this read may miss that change.
      this.#waiting.delete(text);
      // Other replicas have reported the same change while it was being read.
      if (this.#known.get(text) === one.etag) one.told();
      else named.push([text, one]);
    }
    const read = await Promise.all(named.map(([, one]) => this.#read(one)));
    const fitCount = this.#window.fit(read.map(valueBytesOf));
    read.length = fitCount;
    for (const [text, one] of named.splice(fitCount)) this.#queueAgain(text, one);
    const events: WatchEvent[] = [];
    for (const [index, [text, one]] of named.entries()) {
      const state = read[index];
      if (state === undefined || this.#known.get(text) === state.etag) continue;
      const { listed, hasExpired } = state;
      events.push({ kind: "change", key: one.key, listed, ...(hasExpired && { hasExpired }) });
      this.#know(text, state.etag);
      this.#told.add(state.etag === one.etag ? one.state : stateName(one.key, state.etag));
    }
    if (events.length > 0) yield events;
    for (const [index, [text, one]] of named.entries())
      if (read[index] === undefined) this.#later(text, one);
      else one.told();
  }

  /** Returns `undefined` if the key cannot be read now, or has expired only by the clock of another node. */
  async #read({ key, isReportedExpired }: NamedKey): Promise<WatchedState | undefined> {
    const { node } = this.#nodes;
    try {
      const state = await this.#nodes.read(this.#bucket, key, this.#request.withValues);
      const leftMs = (state.listed?.expiresAtMs || Infinity) - node.nowMs();
      return isReportedExpired && leftMs <= CLOCK_DRIFTS_MAX * node.config.driftMaxMs
        ? undefined
        : state;
    } catch (thrown) {
      if (thrown instanceof HutchError) return undefined;
      throw thrown;
    }
  }

  #later(text: string, named: NamedKey): void {
    this.#unreadCount++;
    this.#nodes.node.clock.after(RETRY_MS, () => {
      this.#unreadCount--;
      this.#queueAgain(text, named);
      this.#wake();
    });
  }

  #queueAgain(text: string, named: NamedKey): void {
    const again = this.#waiting.get(text);
    if (again === undefined) return void this.#waiting.set(text, named);
    again.isReportedExpired ||= named.isReportedExpired;
    for (const { from, answer } of named.answers) again.add(named.etag, from, answer);
  }

  #know(text: string, etag: string): void {
    this.#known.delete(text);
    this.#known.set(text, etag);
    if (this.#known.size > KNOWN_MAX) this.#known.delete(this.#known.keys().next().value!);
  }

  /** Starts following the nodes that have joined, and stops following those that have left. */
  #meet(): void {
    const { view, config } = this.#nodes.node;
    for (const node of this.#followers.keys())
      if (!view.planned.has(node)) this.#followers.delete(node);
    for (const node of view.planned.keys())
      if (!this.#followers.has(node)) this.#follow(node, this.#coveredMs - config.driftMaxMs);
  }

  #marker(): Marker {
    const followers = [...this.#followers.values()];
    const inReach = followers.filter(({ isAway }) => !isAway);
    // An unreachable majority may pass over this node, and add nodes of which it knows nothing.
    const limitMs = inReach.length * 2 < followers.length ? this.#coveredMs : Infinity;
    const counted = inReach.length > 0 ? inReach : followers;
    const ms = Math.min(limitMs, ...counted.map(({ toldMs }) => toldMs));
    const behind = followers.filter(({ toldMs }) => toldMs < ms);
    return new Marker(ms, new Map(behind.map(({ node, toldMs }) => [node, toldMs])));
  }

  /** @param sinceMs if omitted, from now on */
  #follow(node: NodeId, sinceMs?: number): void {
    const { nowMs, oldestMs } = this.#nodes;
    const { driftMaxMs } = this.#nodes.node.config;
    const from = sinceMs === undefined ? nowMs - driftMaxMs : Math.max(sinceMs, oldestMs);
    const follower = new FeedFollower(node, from, sinceMs === undefined, this.#openedMs);
    this.#followers.set(node, follower);
    this.#run(follower).catch((thrown: unknown) => {
      this.#failure = thrown instanceof HutchError ? thrown : internal(thrown);
      this.#wake();
    });
  }

  async #run(follower: FeedFollower): Promise<void> {
    const { clock } = this.#nodes.node;
    while (!this.#isClosed && this.#followers.get(follower.node) === follower) {
      const question = follower.question(this.#watcher.prefix, POLL_WAIT_MS);
      const changes = await this.#nodes.polls.ask(
        follower.node,
        this.#name,
        question,
        follower.isAtStart,
      );
      if (changes === undefined) follower.failed();
      else {
        const answer = follower.answered(changes);
        for (const changed of changes.keys) this.#named(changed, follower, answer);
      }
      this.#wake();
      await clock.sleep(changes === undefined ? RETRY_MS : GATHER_MS);
      if (this.#isFull) await this.#untilRead(follower);
    }
  }

  /**
   * Waits for the client, and closes the watch if it has fallen too far behind. It gets the error when it reconnects.
   */
  async #untilRead(follower: FeedFollower): Promise<void> {
    while (this.#isFull && !this.#isClosed) await this.#nodes.node.clock.sleep(RETRY_MS);
    if (follower.isTooOld(this.#nodes.oldestMs)) this.close();
  }

  get #isFull(): boolean {
    return this.#waiting.size + this.#unreadCount >= WAITING_MAX;
  }

  #named(changed: ChangedName, from: FeedFollower, answer: OpenAnswer): void {
    const { text, etag } = changed;
    let waiting = this.#waiting.get(text);
    if (waiting === undefined && this.#isKnown(changed)) return from.told(answer);
    if (waiting === undefined) this.#waiting.set(text, (waiting = new NamedKey(changed)));
    waiting.add(etag, from, answer);
  }

  /** Has this state been delivered to the client, possibly followed by a newer one? */
  #isKnown({ text, etag, state }: ChangedName): boolean {
    if (this.#known.get(text) !== etag) return this.#told.has(state);
    this.#told.add(state);
    return true;
  }

  #wake(): void {
    this.#news.resolve();
  }

  async #untilWoken(waitMs = Infinity): Promise<void> {
    const { clock } = this.#nodes.node;
    const timer = waitMs === Infinity ? undefined : clock.after(waitMs, () => this.#wake());
    await this.#news.promise;
    timer?.cancel();
    this.#news = Promise.withResolvers<void>();
  }
}

function valueBytesOf(state: WatchedState | undefined): number {
  const siblings = state?.listed?.state?.siblings ?? [];
  return siblings.reduce((sum, { value }) => sum + value.length, 0);
}

function internal(cause: unknown): HutchError {
  return new HutchError("internal", "Cannot watch on: the node's log has the cause", { cause });
}
