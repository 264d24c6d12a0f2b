/**
 * The collections that are near their bucket's limit for a value, for `hutch doctor`. A Redis collection, or a value
 * that PATCH changes, grows by small writes, so its writer does not see the limit coming.
 *
 * Nothing is scanned or stored: the node that decides a write notes the size. It does so before the write too, so that
 * a collection whose writes are all refused stays noted. The memos of removed counters do not count towards the limit,
 * but every update carries them, so they are reported from the same size.
 */
import { memoBytes, partBytes } from "../../../causality/pieces.ts";
import type { Record } from "../../../causality/record.ts";
import type { NearlyFullCollection } from "../../../administration/findings.ts";
import type { BucketProperties, Sibling } from "../../../quorum/operation.ts";
import { wholeBytesMax } from "../../../quorum/whole-value.ts";
import { kindOf } from "../../../redis/values/typed-value.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";

const NEARLY_FULL_SHARE = 0.8;
/** Beyond it, the collection that was written longest ago is forgotten. */
const COLLECTIONS_MAX = 64;
/** A note lapses, because its key may have expired, or have shrunk through another node. */
const NOTED_MS = 3_600_000;

interface Note {
  readonly bucket: string;
  readonly bytes: number;
  readonly atMs: number;
  readonly isMemos: boolean;
}

export class LargeCollections {
  readonly #notes = new Map<KeyPlace["fingerprint"], Note>();

  /** @param bytes 0 if the key holds no collection */
  note({ bucket, fingerprint }: KeyPlace, bytes: number, atMs: number, isMemos = false): void {
    const notes = this.#notes;
    if (notes.size > 0) notes.delete(fingerprint);
    if (bytes === 0 || bytes / wholeBytesMax(bucket.properties) < NEARLY_FULL_SHARE) return;
    notes.set(fingerprint, { bucket: bucket.name, bytes, atMs, isMemos });
    if (notes.size > COLLECTIONS_MAX) notes.delete(notes.keys().next().value!);
  }

  /** @param record the state after a PATCH */
  noteMerged(place: KeyPlace, record: Record, atMs: number): void {
    const valueBytes = partBytes(record);
    const removedBytes = memoBytes(record);
    this.note(place, Math.max(valueBytes, removedBytes), atMs, removedBytes > valueBytes);
  }

  /** Judges by the present limits, so that raising one ends the warning. */
  nearlyFull(
    buckets: { properties(name: string): BucketProperties },
    nowMs: number,
  ): NearlyFullCollection[] {
    return [...this.#notes.values()]
      .filter(({ atMs }) => nowMs - atMs < NOTED_MS)
      .map(({ bucket, bytes, isMemos }) => ({
        bucket,
        share: bytes / wholeBytesMax(buckets.properties(bucket)),
        ...(isMemos && { isMemos }),
      }))
      .filter(({ share }) => share >= NEARLY_FULL_SHARE);
  }
}

/** The size of a Redis collection; 0 for any other value. */
export function collectionBytes(held: Pick<Sibling, "value" | "contentType"> | undefined): number {
  return held === undefined || kindOf(held.contentType) === "string" ? 0 : held.value.length;
}
