/**
 * Expiry events (docs/internals/decisions/tombstones.md). A replica announces an expiry by storing the record again, so
 * the change feed reports it like any write, also to a reader that resumes.
 *
 * Invariant: in a bucket with `expiryEvents`, a record with an expiry either has an entry in the index by expiry at
 * that time, or was last stored when the expiry was already due.
 *
 * The watch reads each reported key at `QUORUM`, so a stale replica cannot announce one that was touched or rewritten.
 */
import { expiryOf } from "../../../causality/retention.ts";
import type { WriteBatch } from "../../../storage/store.ts";
import type { Bucket, KeyPlace } from "../buckets/bucket-properties.ts";
import { hintedKeyIn } from "../hints/hint-format.ts";
import type { Reminder } from "../keyspace/expiry-index.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"config" | "buckets" | "cluster" | "data" | "nowMs">;

/** The first digits of an ETag are replaced by these. One live state in 2^32 has them too, which may cost a read. */
const EXPIRED_MARK = "ffffffff";

/** The time of the record's event; Infinity for none. */
export function eventAtMs({ properties }: Bucket, record: Uint8Array | undefined): number {
  return properties.expiryEvents === true && record !== undefined ? expiryOf(record) : Infinity;
}

/** An expiry up to this time has passed by the clocks of the other nodes too. */
export function dueByMs(node: NodeParts): number {
  return node.nowMs() - node.config.driftMaxMs;
}

/** Stores the record again if the reminder is that of its event. Returns the bytes that it has written. */
export function announceExpiry(
  node: NodeParts,
  batch: WriteBatch,
  { atMs, key }: Reminder,
  changed: KeyPlace[],
): number {
  if (hintedKeyIn(key) !== undefined) return 0;
  const place = node.buckets.locate(key);
  if (place.bucket.properties.expiryEvents !== true || !node.cluster.isOwner(place)) return 0;
  const record = node.data.replica.read(place)?.value;
  if (record === undefined || eventAtMs(place.bucket, record) !== atMs) return 0;
  node.data.replica.writer.put(batch, place, record, record);
  changed.push(place);
  return record.length;
}

/** An expiry leaves the ETag as it is, so the feed names the expired state by another one. */
export function expiredEtag(etag: string): string {
  return EXPIRED_MARK + etag.slice(EXPIRED_MARK.length);
}

export function isExpiredEtag(etag: string): boolean {
  return etag.startsWith(EXPIRED_MARK);
}
