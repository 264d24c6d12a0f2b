/**
 * The watches of this node: opens them, and closes them at shutdown.
 *
 * An opening watch takes no slot of admission control. Thousands that wait for one slow node would hold them all.
 * Catch-ups, copies and reads have limits of their own.
 */
import { HutchError } from "../../../base/errors.ts";
import { formatDurationMs } from "../../../base/text/spellings.ts";
import type { WatchEvents, WatchRequest } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Listing } from "../listing/listing.ts";
import { BucketFeed } from "./bucket-feed.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { Marker } from "./marker.ts";
import { Watch } from "./watch.ts";
import { type KeyReads, type NodeParts, WatchedNodes } from "./watched-nodes.ts";

export class Watching {
  readonly #feed: ChangeFeed;
  readonly #nodes: WatchedNodes;
  /** By bucket. The REST API bounds their number, and that of their watches. */
  readonly #feeds = new Map<string, BucketFeed>();
  #readVersion: number;
  #isStopped = false;

  constructor(
    node: NodeParts & NodeWith<"events">,
    feed: ChangeFeed,
    reads: KeyReads,
    listing: Listing,
  ) {
    this.#feed = feed;
    this.#nodes = new WatchedNodes(node, feed, reads, listing);
    this.#readVersion = node.view.readLayout.version;
    node.events.layoutsLearned.on(({ readLayout }) => this.#followReads(readLayout.version));
  }

  #followReads(version: number): void {
    if (version === this.#readVersion) return;
    this.#readVersion = version;
    for (const feed of this.#feeds.values()) feed.restartCatchUps();
  }

  /** The watches that copy, catch up or wait for their client. */
  get lateCount(): number {
    return this.#feeds.values().reduce((sum, feed) => sum + feed.lateCount, 0);
  }

  get markerOfNow(): string {
    return this.#nodes.textOf(this.#nodes.markerOfNow);
  }

  /** Throws `bad-request` and `too-old`. */
  async open(bucket: Bucket, request: WatchRequest): Promise<WatchEvents> {
    const { since } = request;
    const marker = since === "" || since === "0" ? undefined : this.#markerOf(since);
    const watch = new Watch(this.#feedOf(bucket.name), request, marker);
    if ((await watch.open()) || this.#isStopped) return watch;
    // The position of the feed was too old, which says nothing about this watch.
    const second = new Watch(this.#feedOf(bucket.name), request, marker);
    await second.open();
    return second;
  }

  #feedOf(bucket: string): BucketFeed {
    for (const [name, feed] of this.#feeds) if (feed.isClosed) this.#feeds.delete(name);
    return this.#feeds.getOrInsertComputed(bucket, () => new BucketFeed(this.#nodes, bucket));
  }

  #markerOf(since: string): Marker {
    const marker = Marker.parse(since);
    if (marker.cluster !== "" && marker.cluster !== this.#nodes.clusterTag)
      throw new HutchError(
        "too-old",
        "Cannot watch since that id: it is of another cluster; use 0 for everything that is stored",
      );
    const { gcDelayMs, driftMaxMs } = this.#nodes.node.config;
    const agoMs = this.#nodes.nowMs - marker.ms;
    if (agoMs < -driftMaxMs)
      throw new HutchError(
        "bad-request",
        `Cannot watch since ${roughly(-agoMs)} from now; use a time in the past`,
      );
    if (agoMs <= gcDelayMs) return marker;
    throw new HutchError(
      "too-old",
      `Cannot watch since ${roughly(agoMs)} ago: tombstones are kept for ` +
        `${formatDurationMs(gcDelayMs)}; use 0 for everything that is stored`,
      { data: { gcDelayMs } },
    );
  }

  /** Closes all watches. Their clients resume on another node. */
  stop(): void {
    this.#feed.stop();
    this.#isStopped = true;
    for (const feed of this.#feeds.values()) feed.close();
  }
}

const UNITS_MS = [86_400_000, 3_600_000, 60_000];

/** Roughly: `30d`, `25h`, `10m`. */
function roughly(ms: number): string {
  const unitMs = UNITS_MS.find((unit) => ms >= 2 * unit) ?? 1000;
  return formatDurationMs(Math.round(ms / unitMs) * unitMs);
}
