/** The requests of clients for buckets: their properties and sizes, and the state of caches. */
import type { BucketProperties, InventoryBucket } from "../../../quorum/operation.ts";
import type { BucketAdmin } from "../../whole-buckets/bucket-changes/bucket-admin.ts";
import type { BucketInventory } from "../../whole-buckets/listing/bucket-inventory.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { CacheKeys } from "../../keys/cache/cache-keys.ts";
import type { BucketSize, CacheReport } from "../../../administration/reports.ts";
import type { NearlyFullCollection } from "../../../administration/findings.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";
import type { BucketSizes } from "../../whole-buckets/sizes/bucket-sizes.ts";
import type { BoundedReads } from "./bounded-reads.ts";

type NodeParts = NodeWith<"buckets" | "config" | "data" | "nowMs">;

interface Parts {
  readonly bucketAdmin: BucketAdmin;
  readonly inventory: BucketInventory;
  readonly sizes: BucketSizes;
  readonly caches: CacheKeys;
  readonly bounded: BoundedReads;
}

export class BucketRequests {
  readonly #node: NodeParts;
  readonly #gate: RequestGate;
  readonly #parts: Parts;

  constructor(node: NodeParts, gate: RequestGate, parts: Parts) {
    this.#node = node;
    this.#gate = gate;
    this.#parts = parts;
  }

  properties(bucketName: string): BucketProperties {
    return this.#parts.bucketAdmin.shownOf(bucketName);
  }

  names(): readonly string[] {
    return this.#node.buckets.names();
  }

  redisDatabases(): readonly string[] {
    return this.#node.config.redisDatabases;
  }

  all(): Promise<readonly InventoryBucket[]> {
    this.#gate.admit();
    return this.#parts.inventory.all();
  }

  async set(
    bucketName: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    options?: { readonly isForced: boolean },
  ): Promise<BucketProperties> {
    this.#gate.admitChange();
    const { bucketAdmin } = this.#parts;
    if (mode === "patch" && Object.keys(properties).length === 0)
      await bucketAdmin.create(bucketName);
    else await bucketAdmin.set(bucketName, mode, properties, options);
    return this.properties(bucketName);
  }

  async delete(bucketName: string): Promise<void> {
    this.#gate.admitChange();
    await this.#parts.bucketAdmin.delete(bucketName);
  }

  /** Is the bucket empty, even of tombstones? */
  isUntouched(bucketName: string): Promise<boolean> {
    return this.#parts.bucketAdmin.isUntouched(bucketName);
  }

  sizes(bucketNames: readonly string[]): Promise<readonly (BucketSize | undefined)[]> {
    return this.#parts.sizes.of(bucketNames);
  }

  nearlyFullCollections(): NearlyFullCollection[] {
    return this.#node.data.replica.collections.nearlyFull(this, this.#node.nowMs());
  }

  flushCache(bucketName: string): Promise<void> {
    this.#gate.admit();
    return this.#parts.caches.reports
      .flush(bucketName)
      .finally(() => this.#parts.bounded.allWritten());
  }

  /** The cache statistics of all nodes. */
  cacheReport(): Promise<CacheReport> {
    this.#gate.admit();
    return this.#parts.caches.reports.all();
  }

  refusedKinds(): readonly string[] {
    return this.#parts.bucketAdmin.refusedKinds.names();
  }

  fullCaches(): readonly string[] {
    return this.#parts.caches.caches.full();
  }

  cacheCommittedBytes(): number {
    return this.#parts.caches.caches.committedBytes;
  }
}
