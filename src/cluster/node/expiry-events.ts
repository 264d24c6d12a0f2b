/**
 * Expiry events (docs/decisions/expiry-events.md). A replica announces an expiry by storing the record again, so the
 * change feed reports it like any write, also to a reader that resumes.
 *
 * Invariant: in a bucket with `expiryEvents`, a record with an expiry either has an entry in the index by expiry at
 * that time, or was last stored when the expiry was already due.
 */
import { expiryOf } from "../../causality/retention.ts";
import type { Bucket } from "../buckets/bucket-properties.ts";
import type { LocalNode } from "./local-node.ts";

/** The first digits of an ETag are replaced by these. One live state in 2^32 has them too, which may cost a read. */
const EXPIRED_MARK = "ffffffff";

/** The time of the record's event; Infinity for none. */
export function eventAtMs({ properties }: Bucket, record: Uint8Array | undefined): number {
  return properties.expiryEvents === true && record !== undefined ? expiryOf(record) : Infinity;
}

/** An expiry up to this time has passed by the clocks of the other nodes too. */
export function dueByMs(node: LocalNode): number {
  return node.nowMs() - node.config.driftMaxMs;
}

/** An expiry leaves the ETag as it is, so the feed names the expired state by another one. */
export function expiredEtag(etag: string): string {
  return EXPIRED_MARK + etag.slice(EXPIRED_MARK.length);
}

export function isExpiredEtag(etag: string): boolean {
  return etag.startsWith(EXPIRED_MARK);
}
