/** The interface through which client requests reach the linked clusters of a bucket (`links/links.ts`). */
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";

export interface LinkedClusters {
  /** Throws `unavailable` if one of them is known to be down, before anything is written. */
  expectAll(bucket: Bucket): void;
  /**
   * Sends a write that was acknowledged here. At `EACH_QUORUM`, the promise settles when a quorum in each cluster has
   * it, or rejects with `write-indeterminate`. At other levels, the caller does not wait.
   *
   * @param written its record is a view until the caller's next `await`
   */
  tell(write: PendingWrite, written: CoordinatedWrite): Promise<void> | undefined;
  /**
   * Merges the state of the key from a quorum of each cluster into this one. Rejects if one does not respond in time.
   */
  bring(bucket: Bucket, key: Uint8Array, timeoutMs: number): Promise<void>;
}
