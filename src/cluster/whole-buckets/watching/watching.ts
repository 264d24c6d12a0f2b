/** The watches of this node: opens them, and closes them at shutdown. */
import { HutchError } from "../../../base/errors.ts";
import { formatDurationMs } from "../../../base/text/spellings.ts";
import type { WatchEvents, WatchRequest } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { Listing } from "../listing/listing.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ChangeFeed } from "./change-feed.ts";
import { Marker } from "./marker.ts";
import { Watch } from "./watch.ts";
import { type KeyReads, WatchedNodes } from "./watched-nodes.ts";

type NodeParts = NodeWith<"id" | "config" | "clock" | "peers" | "buckets" | "view" | "nowMs">;

export class Watching {
  readonly #feed: ChangeFeed;
  readonly #nodes: WatchedNodes;
  /** The REST API bounds their number. */
  readonly #watches = new Set<Watch>();

  constructor(node: NodeParts, feed: ChangeFeed, reads: KeyReads, listing: Listing) {
    this.#feed = feed;
    this.#nodes = new WatchedNodes(node, feed, reads, listing);
  }

  /** Throws `bad-request`, `too-old`, and `not-implemented` while a node runs an older version. */
  async open(bucket: Bucket, request: WatchRequest): Promise<WatchEvents> {
    const { since } = request;
    const marker = since === "" || since === "0" ? undefined : this.#markerOf(since);
    const watch = new Watch(this.#watches, this.#nodes, bucket, request);
    await watch.open(marker);
    return watch;
  }

  #markerOf(since: string): Marker {
    const marker = Marker.parse(since);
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
    for (const watch of this.#watches) watch.close();
  }
}

const UNITS_MS = [86_400_000, 3_600_000, 60_000];

/** Roughly: `30d`, `25h`, `10m`. */
function roughly(ms: number): string {
  const unitMs = UNITS_MS.find((unit) => ms >= 2 * unit) ?? 1000;
  return formatDurationMs(Math.round(ms / unitMs) * unitMs);
}
