/**
 * The soft quota of a bucket, `quotaBytes`.
 *
 * Invariant: only the node that takes a client's request checks the quota, and only for a request that stores a value.
 * Deletions, a PATCH that only removes, restores, replication, repair, hints and linked clusters are never refused.
 * A Redis command is judged by its effect, on the node that runs it (`replica/command-write.ts`).
 * `above-quota.ts` has the refused writes that pass after all.
 */
import { decodeChange, onlyTakesAway } from "../../../causality/change.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { OVER_QUOTA_TYPE, quotaExceeded } from "../../../quorum/quota-exceeded.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { BucketSizes } from "./bucket-sizes.ts";

export class Quota {
  readonly #sizes: BucketSizes;

  constructor(sizes: BucketSizes) {
    this.#sizes = sizes;
  }

  /**
   * Returns a promise if the verdict has to wait for an estimate: there is none yet, or an old one would refuse the
   * write. Below the quota, the estimate is renewed in the background.
   */
  whenKnown(bucket: Bucket): Promise<void> | undefined {
    if (!bucket.properties.quotaBytes) return undefined;
    const { size, renewal } = this.#sizes.latest(bucket.name);
    return size === undefined || this.#isExceeded(bucket) ? renewal : undefined;
  }

  /** Returns the write to carry out, or throws `quota-exceeded`. */
  admitted(bucket: Bucket, request: WriteRequest): WriteRequest {
    if (request.kind === "delete" && request.condition.kind !== "command") return request;
    if (!this.#isExceeded(bucket) || request.isQuotaWaived === true) return request;
    if (request.kind === "touch") return request;
    if (request.condition.kind === "command") return { ...request, contentType: OVER_QUOTA_TYPE };
    if (request.kind === "patch" && onlyTakesAway(decodeChange(request.value))) return request;
    throw quotaExceeded(bucket.properties);
  }

  /** Throws `quota-exceeded`; for uploads and imports. */
  async expectRoom(bucket: Bucket): Promise<void> {
    await this.whenKnown(bucket);
    if (this.#isExceeded(bucket)) throw quotaExceeded(bucket.properties);
  }

  #isExceeded({ name, properties: { quotaBytes = 0 } }: Bucket): boolean {
    return quotaBytes > 0 && (this.#sizes.latest(name).size?.bytes ?? 0) > quotaBytes;
  }
}
