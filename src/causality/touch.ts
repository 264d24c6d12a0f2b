/**
 * A touch gives a live value a later expiry, under the same dot and timestamp
 * (docs/internals/decisions/writes.md#touches).
 *
 * Invariant: a touch changes no version vector, ETag or order of writes. Every write that supersedes the value
 * therefore supersedes its touched form too, whichever of the two a replica receives first.
 */
import { isDead } from "./distinct.ts";
import { isManifest } from "./large-value.ts";
import { newestFirst } from "./lww.ts";
import type { Payload } from "./payload.ts";
import type { Record } from "./record.ts";

/** A touch writes nothing while this share of its TTL is left. */
const LEFT_SHARE = 0.9;

/** For a live value. One without an expiry is never due, because a touch shortens no life. */
export function isTouchDue(expiresAtMs: number, ttlMs: number, nowMs: number): boolean {
  return expiresAtMs !== 0 && expiresAtMs < nowMs + LEFT_SHARE * ttlMs;
}

/** Returns `payload` itself if there is nothing to extend. */
export function touchedPayload(payload: Payload, ttlMs: number, nowMs: number): Payload {
  if (isDead(payload, nowMs) || !isTouchDue(payload.expiresAtMs, ttlMs, nowMs)) return payload;
  // A large value may have replaced the one that the touch has read.
  if (isManifest(payload)) return payload;
  return { ...payload, expiresAtMs: nowMs + ttlMs };
}

/** Extends each live sibling. Returns `record` itself if none is due. A CRDT is extended by an update instead. */
export function touchedRecord(record: Record, ttlMs: number, nowMs: number): Record {
  let isChanged = false;
  const touched = record.map((entry) => ({
    ...entry,
    values: entry.values.map(({ counter, payload }) => {
      const after = payload.piece === undefined ? touchedPayload(payload, ttlMs, nowMs) : payload;
      isChanged ||= after !== payload;
      return { counter, payload: after };
    }),
  }));
  return isChanged ? touched : record;
}

/**
 * True if `held` has a value of `other` with an earlier expiry. The version vectors do not show that.
 *
 * @param isAnyActor a restored strong key keeps only the timestamp of its value
 */
export function lacksTouch(held: Record, other: Record, isAnyActor = false): boolean {
  const own = newestFirst(held);
  return newestFirst(other).some(({ actor, payload: { hlc, expiresAtMs, piece } }) =>
    own.some(
      (each) =>
        piece === undefined &&
        (isAnyActor || each.actor === actor) &&
        each.payload.hlc === hlc &&
        each.payload.expiresAtMs !== 0 &&
        each.payload.expiresAtMs < expiresAtMs,
    ),
  );
}
