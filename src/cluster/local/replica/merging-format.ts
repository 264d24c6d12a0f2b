/**
 * Versions of hutch without CRDTs treat a record with CRDT pieces as corrupt. So the format of the data directory is
 * raised before the first such record is stored, and those versions refuse to open it.
 */
import { HutchError } from "../../../base/errors.ts";
import { hasPieces } from "../../../causality/pieces.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import type { Store } from "../../../storage/store.ts";
import { needsGroupedFormat, untilFormatFor } from "../buckets/grouped-format.ts";

/** A value of `CONTENT_FORMAT` in `storage/levels/manifest-edit.ts`. */
export const MERGING_FORMAT = 2;

/**
 * Resolves when `record` may be stored. Returns `undefined` if it may be stored now.
 *
 * @param record decoded or encoded; throws `DecodeError` for malformed bytes
 */
export function untilStorable(
  store: Store,
  bucket: string,
  record: Record | Uint8Array,
): Promise<void> | undefined {
  const raising = untilFormatFor(store, bucket);
  if (raising !== undefined) return raising;
  if (store.format >= MERGING_FORMAT) return undefined;
  const state = record instanceof Uint8Array ? decodeRecord(record) : record;
  return hasPieces(state) ? store.raiseFormat(MERGING_FORMAT) : undefined;
}

/** For callers that cannot wait. After `suspect-state` the record is merged separately, on a path that can. */
export function expectStorable(store: Store, bucket: string, record: Record): void {
  const needsMerging = store.format < MERGING_FORMAT && hasPieces(record);
  if (!needsMerging && !needsGroupedFormat(store, bucket)) return;
  throw new HutchError(
    "suspect-state",
    "Cannot merge the state yet: the disk is not prepared for it",
    {
      retry: "safe",
    },
  );
}
