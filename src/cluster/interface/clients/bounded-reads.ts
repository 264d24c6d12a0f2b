/**
 * Reads with bounded staleness (`X-Max-Staleness`), for every kind of bucket. Any node serves them from its recent
 * results, so the replicas of a hot key see fewer than two reads for each node and period
 * (`base/collections/recent-reads.ts`).
 *
 * The cache of hot responses holds only plain ones, by URL. Without these results, conditional reads, absent keys and
 * scoped tokens would reach the replicas again. A result is refreshed at three quarters of its bound.
 */
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import {
  type Loaded,
  type Recent,
  RECENT_BYTES_MAX,
  RECENT_BYTES_MIN,
  RECENT_ENTRIES_MAX,
  RecentReads,
} from "../../../base/collections/recent-reads.ts";
import { SecondChanceCache } from "../../../base/collections/second-chance.ts";
import type { BoundedResult, ReadRequest, ReadResult, Sibling } from "../../../quorum/operation.ts";
import { byteText } from "../../../redis/byte-text.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { cacheShareBytes } from "../../../ports/memory-shares.ts";

type NodeParts = NodeWith<"clock" | "ports" | "time" | "data">;

/** The approximate size of a sibling without its value and metadata. */
const SIBLING_BYTES = 256;

export class BoundedReads {
  #loadCount = 0;
  readonly #node: NodeParts;
  readonly #recent: RecentReads<ReadResult>;

  constructor(node: NodeParts) {
    this.#node = node;
    const bytesMax = cacheShareBytes(node.ports.memory, "recentReads", RECENT_BYTES_MAX);
    this.#recent = new RecentReads(
      node.clock,
      0,
      () => new SecondChanceCache(Math.max(bytesMax, RECENT_BYTES_MIN), RECENT_ENTRIES_MAX),
    );
    node.ports.memory?.onShortage?.(() => this.allWritten());
  }

  defineMetrics(metrics: Metrics): void {
    metrics.count(
      "hutch_bounded_read_loads",
      "Reads of the replicas on behalf of requests with X-Max-Staleness",
      () => this.#loadCount,
    );
  }

  /** @param read reads the key as a request without a bound does */
  read(
    place: KeyPlace,
    { consistency, timeoutMs }: ReadRequest,
    maxStalenessMs: number,
    read: () => ReadResult | Promise<ReadResult>,
  ): BoundedResult | Promise<BoundedResult> {
    const { level, n, r, pr, isSloppy } = consistency;
    const recent = this.#recent.read(
      nameOf(place),
      `${level},${n},${r},${pr},${isSloppy}`,
      maxStalenessMs,
      timeoutMs,
      () => this.#load(read),
    );
    // The key may be written during a wait, so only a cached result is tied to the key's stamp.
    if (recent instanceof Promise) return recent.then((loaded) => boundedOf(loaded, -1));
    return boundedOf(recent, this.#node.data.stamps.freshnessOf(place.fingerprint));
  }

  /** Call this when a client's write has ended. Its replicas may all be other nodes. */
  written(place: KeyPlace): void {
    if (!this.#recent.isUsed) return;
    this.#recent.written(nameOf(place));
    this.#node.data.stamps.written(place.fingerprint);
  }

  allWritten(): void {
    this.#recent.written();
    this.#node.data.stamps.allWritten();
  }

  async #load(read: () => ReadResult | Promise<ReadResult>): Promise<Loaded<ReadResult>> {
    this.#loadCount++;
    const reading = read();
    const result = copyOf(reading instanceof Promise ? await reading : reading);
    let [bytes, lifeMs] = [result.context.length, Infinity];
    for (const sibling of result.siblings) {
      bytes += bytesOf(sibling);
      lifeMs = Math.min(lifeMs, this.#lifeMsOf(sibling));
    }
    return { result, bytes, ageMs: 0, lifeMs };
  }

  /** A large value is not reused, because its chunks may be collected once it is replaced. */
  #lifeMsOf({ large, isDeleted, expiresAtMs }: Sibling): number {
    if (large !== undefined) return 0;
    // The trusted time is rounded down.
    return isDeleted || expiresAtMs === 0
      ? Infinity
      : expiresAtMs - this.#node.time.trusted.nowMs() - 1;
  }
}

function nameOf({ internalKey }: KeyPlace): string {
  return byteText(internalKey);
}

function boundedOf(recent: Recent<ReadResult>, freshness: number): BoundedResult {
  const { result, age, expiresAtAgeMs } = recent;
  return { result, age, expiresAtAgeMs, freshness };
}

function bytesOf({ value, meta }: Sibling): number {
  const metaBytes = meta.reduce((sum, [name, text]) => sum + name.length + text.length, 0);
  return SIBLING_BYTES + value.length + metaBytes;
}

/** A result holds views on storage, and computes some of its members on demand. */
function copyOf(result: ReadResult): ReadResult {
  const { isTombstone, context, etag, conflictMode, conflictDropped, fencingToken = 0 } = result;
  const { n, ok, primary } = result.replies;
  return {
    ...{ isTombstone, context, etag, conflictMode, conflictDropped, fencingToken },
    siblings: result.siblings.map(copyOfSibling),
    replies: { n, ok, primary },
    session: "",
    readRepair: result.readRepair,
    freshness: -1,
  };
}

function copyOfSibling(sibling: Sibling): Sibling {
  const { dot, hlc, isDeleted, isMerged = false, large, meta } = sibling;
  const { contentType, contentEncoding, expiresAtMs } = sibling;
  return {
    ...{ dot, hlc, isDeleted, isMerged, large, meta, contentType, contentEncoding, expiresAtMs },
    value: new Uint8Array(sibling.value),
  };
}
