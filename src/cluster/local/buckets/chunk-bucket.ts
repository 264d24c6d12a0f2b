/**
 * The chunks of a bucket's large values are stored in a separate bucket that no client can name: "~media" for "media".
 * All code that moves, compares, repairs and counts replicas by bucket thus handles chunks too. A chunk bucket has the
 * replication factor of its bucket, has no entry, and is never listed. Frozen: the names are on disk.
 */
import { WHOLE_VALUE_BYTES_MAX } from "../../../quorum/whole-value.ts";
import type { BucketEntry } from "./bucket-entry.ts";

const MARK = "~";
const MARK_CODE = MARK.charCodeAt(0);
const BUCKET_AT = 2;
/** The first byte of a ticket's key (`large/chunks.ts`). */
export const TICKET = 0;

export const chunkBucketOf = (bucket: string): string => MARK + bucket;

/** The bucket whose chunks are stored in the bucket `name`; `undefined` if `name` is an ordinary bucket. */
export function bucketOfChunks(name: string): string | undefined {
  return name.startsWith(MARK) ? name.slice(MARK.length) : undefined;
}

export function isChunkKey(internalKey: Uint8Array): boolean {
  return internalKey[BUCKET_AT] === MARK_CODE;
}

/** A zero byte ends the name of the bucket. */
export function isTicketKey(internalKey: Uint8Array): boolean {
  return isChunkKey(internalKey) && internalKey[internalKey.indexOf(0, BUCKET_AT) + 1] === TICKET;
}

/** True if the bucket accepts values that need chunks. */
export function takesChunks({ explicit }: BucketEntry): boolean {
  const { valueBytesMax = 0 } = explicit;
  return valueBytesMax > WHOLE_VALUE_BYTES_MAX;
}
