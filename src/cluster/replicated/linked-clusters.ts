/** The clusters that a bucket is linked to, as the requests of clients meet them (`links/links.ts`). */
import type { Bucket } from "../buckets/bucket-properties.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";

export interface LinkedClusters {
  /** Throws `unavailable` where one of them is known to be away; nothing has been written then. */
  expectAll(bucket: Bucket): void;
  /**
   * They get what was acknowledged here. At `EACH_QUORUM` the promise settles when a quorum in each of them has it, and
   * rejects with `write-indeterminate`; at other levels nobody waits.
   *
   * @param written its record is a view until the caller's next `await`
   */
  tell(write: PendingWrite, written: CoordinatedWrite): Promise<void> | undefined;
  /** Brings what a quorum in each of them has of the key here; rejects where one does not answer in time. */
  bring(bucket: Bucket, key: Uint8Array, timeoutMs: number): Promise<void>;
}
