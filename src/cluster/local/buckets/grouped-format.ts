/**
 * Older versions would look for a key of a grouped bucket in another partition. So a node raises its format before it
 * stores anything of such a bucket. They then refuse its directory, and it refuses them as peers.
 */
import { GROUPED_SUFFIX } from "../../../base/bucket-name.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Store } from "../../../storage/store.ts";

/** A value of `CONTENT_FORMAT` in `storage/levels/manifest-edit.ts`. */
export const GROUPED_FORMAT = 6;

/** The chunks of a grouped bucket count too. */
export function needsGroupedFormat(store: Store, bucket: string): boolean {
  return bucket.endsWith(GROUPED_SUFFIX) && store.format < GROUPED_FORMAT;
}

/** Returns `undefined` if data of the bucket may be stored now. */
export function untilFormatFor(store: Store, bucket: string): Promise<void> | undefined {
  return needsGroupedFormat(store, bucket) ? store.raiseFormat(GROUPED_FORMAT) : undefined;
}

/** Guards every record and hint. A path that has not waited succeeds once the bucket's entry has arrived. */
export function expectFormatFor(store: Store, bucket: string): void {
  if (needsGroupedFormat(store, bucket))
    throw new HutchError(
      "unavailable",
      `Cannot store a key of bucket "${bucket}" yet: the disk is not prepared for it; retry`,
    );
}
