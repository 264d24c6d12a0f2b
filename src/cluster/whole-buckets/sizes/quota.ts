/**
 * The soft quota of a bucket, `quotaBytes`.
 *
 * Invariant: only the node that takes a client's request checks the quota, and only for a request that stores a value.
 * Deletions, a PATCH that only removes, restores, replication, repair, hints and linked clusters are never refused.
 * A Redis command is judged by its effect, on the node that runs it (`replica/command-write.ts`).
 * `above-quota.ts` has the refused writes that pass after all, and `quota-account.ts` decides when to count.
 */
import { decodeChange, onlyTakesAway } from "../../../causality/change.ts";
import type { Record } from "../../../causality/record.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { quotaExceeded } from "../../../quorum/quota-exceeded.ts";
import type { PendingWrite } from "../../keys/request/pending-write.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { BucketSizes } from "./bucket-sizes.ts";
import { growthOfRecord, growthOfWrite } from "./growth-bound.ts";
import { QuotaAccount } from "./quota-account.ts";

type NodeParts = NodeWith<"clock" | "view" | "nowMs">;

export class Quota {
  readonly #node: NodeParts;
  readonly #sizes: BucketSizes;
  /** A bucket with new properties is a new object, and so begins with a count. */
  readonly #accounts = new WeakMap<Bucket, QuotaAccount>();

  constructor(node: NodeParts, sizes: BucketSizes) {
    this.#node = node;
    this.#sizes = sizes;
  }

  /**
   * Returns a promise if the verdict has to wait for an estimate: there is none yet, or an old one would refuse the
   * write. Below the quota, the estimate is renewed in the background when it is due.
   */
  whenKnown(bucket: Bucket): Promise<void> | undefined {
    const { quotaBytes } = bucket.properties;
    if (!quotaBytes) return undefined;
    const { clock, view } = this.#node;
    const [known, nodeCount] = [this.#sizes.known(bucket.name), view.others.length + 1];
    if (!this.#accountOf(bucket).needsCount(known, quotaBytes, nodeCount, clock.monoMs()))
      return undefined;
    const { size, renewal } = this.#sizes.latest(bucket.name);
    return size === undefined || this.#isExceeded(bucket) ? renewal : undefined;
  }

  /** Returns the write to carry out, or throws `quota-exceeded`. */
  admitted(bucket: Bucket, key: Uint8Array, request: WriteRequest): WriteRequest {
    if (!bucket.properties.quotaBytes) return request;
    if (request.kind === "delete" && request.condition.kind !== "command") return request;
    if (request.kind === "touch") return request;
    if (!this.#isExceeded(bucket) || request.isQuotaWaived === true) {
      this.#accountOf(bucket).admittedBytes += growthOfWrite(bucket, key, request);
      return request;
    }
    if (request.condition.kind === "command") return { ...request, isOverQuota: true };
    if (request.kind === "patch" && onlyTakesAway(decodeChange(request.value))) return request;
    throw quotaExceeded(bucket.properties);
  }

  /** For an admitted command that was turned back (`large-rewrite.ts`). It is admitted again when it returns. */
  takeBack({ place: { bucket }, request, deadlineMonoMs }: PendingWrite, key: Uint8Array): void {
    if (request.isOverQuota) return;
    const admittedAtMs = deadlineMonoMs - request.timeoutMs;
    this.#accounts.get(bucket)?.takeBack(growthOfWrite(bucket, key, request), admittedAtMs);
  }

  /** Throws `quota-exceeded`; for an upload, whose bytes are admitted with its manifest. */
  async expectRoom(bucket: Bucket): Promise<void> {
    await this.whenKnown(bucket);
    if (this.#isExceeded(bucket)) throw quotaExceeded(bucket.properties);
  }

  /** Throws `quota-exceeded`. */
  async admitImport(bucket: Bucket, key: Uint8Array, record: Record): Promise<void> {
    if (!bucket.properties.quotaBytes) return;
    await this.expectRoom(bucket);
    this.#accountOf(bucket).admittedBytes += growthOfRecord(
      bucket,
      key,
      record,
      this.#node.nowMs(),
    );
  }

  #accountOf(bucket: Bucket): QuotaAccount {
    return (
      this.#accounts.get(bucket) ??
      this.#accounts.getOrInsert(bucket, new QuotaAccount(this.#node.clock.monoMs()))
    );
  }

  #isExceeded({ name, properties: { quotaBytes = 0 } }: Bucket): boolean {
    return quotaBytes > 0 && (this.#sizes.known(name).size?.bytes ?? 0) > quotaBytes;
  }
}
