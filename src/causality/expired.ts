/**
 * Trimming: an expired value becomes a tombstone with the same dot, timestamp and expiry, which wins the merge against
 * that value (docs/internals/decisions/tombstones.md#trimming).
 *
 * Invariant: the tombstone depends only on the value, so replicas that trim independently have equal bytes.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { attempt } from "../base/errors.ts";
import { wallMsOfHlc } from "./hlc.ts";
import { isManifest } from "./large-value.ts";
import { NO_METADATA, type Payload, tombstone, withWriteIdOf } from "./payload.ts";
import { type Record, decodeRecord, firstPayloadHead, isSingleWithoutExpiry } from "./record.ts";
import { isMarked } from "./timeline.ts";

/** A shorter record is not worth the second write that trims it. */
export const TRIMMED_BYTES_MIN = 1024;

/**
 * Returns `record` itself if it has no such value. A CRDT keeps its parts, because a concurrent update may extend their
 * life.
 */
export function withoutExpired(
  record: Record,
  expiredByMs: number,
  mayTrim: (payload: Payload) => boolean = () => true,
): Record {
  const trimmed = expiringValues(record).filter(
    (payload) => payload.expiresAtMs <= expiredByMs && mayTrim(payload),
  );
  if (trimmed.length === 0) return record;
  return record.map((entry) => ({
    ...entry,
    values: entry.values.map(({ counter, payload }) => ({
      counter,
      payload: trimmed.includes(payload) ? tombstoneOf(payload) : payload,
    })),
  }));
}

/** The mark of a strong key stays, because it holds the fencing token and the idempotency keys. */
function tombstoneOf(payload: Payload): Payload {
  const meta = isMarked(payload) ? payload.meta.slice(0, 1) : NO_METADATA;
  const { expiresAtMs } = payload;
  return withWriteIdOf(payload, { ...tombstone(payload.hlc), expiresAtMs, meta });
}

/** The values that can be trimmed after their expiry. */
export function expiringValues(record: Record): Payload[] {
  const expiring: Payload[] = [];
  for (const { values } of record)
    for (const { payload } of values) {
      if (payload.piece === "part") return [];
      if (!payload.isTombstone && payload.expiresAtMs !== 0) expiring.push(payload);
    }
  return expiring;
}

/**
 * True for a value after its expiry, and for a trimmed one by any clock. False for the tombstone with which the leader
 * of a strong key has recorded that, which is the only one that was written after its expiry.
 */
export function hasExpired({ isTombstone, expiresAtMs, hlc }: Payload, nowMs: number): boolean {
  return expiresAtMs !== 0 && (isTombstone ? wallMsOfHlc(hlc) < expiresAtMs : expiresAtMs <= nowMs);
}

/** The first expiry in a record that is worth trimming, or `Infinity`. It runs for every write. */
export function trimmableAtMs(bytes: Uint8Array): number {
  if (isSingleWithoutExpiry(bytes)) return Infinity;
  const read = (): number => {
    const first = firstPayloadHead(bytes);
    if (first === undefined || first.piece === "part") return Infinity;
    if (bytes.length < TRIMMED_BYTES_MIN && !isManifest(first)) return Infinity;
    return Math.min(...expiringValues(decodeRecord(bytes)).map(({ expiresAtMs }) => expiresAtMs));
  };
  return attempt(DecodeError, read) ?? Infinity;
}
