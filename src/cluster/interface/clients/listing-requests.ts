/** The requests of clients for many keys of a bucket: listings, exports and watches. */
import { HutchError } from "../../../base/errors.ts";
import type {
  ExportedKey,
  ListPage,
  ListRequest,
  WatchEvents,
  WatchRequest,
} from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { Listing } from "../../whole-buckets/listing/listing.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Watching } from "../../whole-buckets/watching/watching.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";

type NodeParts = NodeWith<"buckets">;

export class ListingRequests {
  readonly #node: NodeParts;
  readonly #gate: RequestGate;
  readonly #listing: Listing;
  readonly #watching: Watching;

  constructor(node: NodeParts, gate: RequestGate, listing: Listing, watching: Watching) {
    this.#node = node;
    this.#gate = gate;
    this.#listing = listing;
    this.#watching = watching;
  }

  get markerOfNow(): string {
    return this.#watching.markerOfNow;
  }

  get lateWatchCount(): number {
    return this.#watching.lateCount;
  }

  list(bucketName: string, request: ListRequest): Promise<ListPage> {
    return this.#listing.page(this.#listable(bucketName, "list"), request);
  }

  storedKeys(
    bucketName: string,
    prefix: Uint8Array,
    start: Uint8Array,
    limit: number,
  ): Promise<readonly Uint8Array[]> {
    return this.#listing.storedKeys(this.#listable(bucketName, "list"), prefix, start, limit);
  }

  export(
    bucketName: string,
    after: Uint8Array,
    isWhole = false,
    signal?: AbortSignal,
    prefix?: Uint8Array,
  ): AsyncIterable<ExportedKey> {
    const bucket = this.#listable(bucketName, "export");
    return this.#listing.export(bucket, after, isWhole, signal, prefix);
  }

  /** Throws `too-old`. */
  async watch(bucketName: string, request: WatchRequest): Promise<WatchEvents> {
    return this.#watching.open(this.#listable(bucketName, "watch"), request);
  }

  /** Throws for a cache, whose keys cannot be listed. */
  #listable(bucketName: string, what: string): Bucket {
    this.#gate.admit();
    this.#node.buckets.fences.expectReadable(bucketName);
    const bucket = this.#node.buckets.served(bucketName);
    if (bucket.kind.isListable) return bucket;
    throw new HutchError(
      "bad-request",
      `Cannot ${what} bucket "${bucketName}": it is a cache, which has no list of its keys; ` +
        "read them one by one, or keep them in another bucket",
    );
  }
}
