/**
 * The retention rules of stored entries, which the storage engine itself does not know.
 *
 *   record        Compaction never drops one. A record without a live value may be garbage-collected by all its
 *                 replicas together, some time after its last value died (`tombstones/tombstone-collector.ts`).
 *   idempotency   Compaction drops it when its window is over.
 *   system        It stays.
 *   hint          It stays. The hint store deletes it when it is delivered or too old.
 *
 * An entry that cannot be decoded stays, so that a reader detects the damage. `retainEntries` runs in workers.
 */
import { DecodeError, readU32 } from "../base/encoding/byte-reader.ts";
import { attempt } from "../base/errors.ts";
import { decodeAbridged } from "./abridged-record.ts";
import { wallMsOfHlc } from "./hlc.ts";
import type { Payload } from "./payload.ts";
import { type Record, beginsForever, isPlainValue } from "./record.ts";

/** The byte after the partition in an internal key; bucket names start with a letter or digit. Frozen. */
export const SYSTEM_KEY_MARK = 0x01;
export const IDEMPOTENCY_KEY_MARK = 0x02;
export const HINT_KEY_MARK = 0x03;
const MARK_AT = 2;

/** An idempotency entry starts with a version byte and its expiry in Unix ms, as u64. */
export const IDEMPOTENCY_EXPIRY_AT = 1;

type RetainEntry = (
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
) => boolean;

/**
 * The retention filter of one compaction. It reads `nowMs` (Unix ms) from `parameters`, and keeps everything if that is
 * absent.
 */
export function retainEntries(
  parameters: Readonly<globalThis.Record<string, number>>,
): RetainEntry {
  const nowMs = parameters["nowMs"] ?? 0;
  return (keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd) => {
    const mark = keyEnd - keyStart > MARK_AT ? keyBytes[keyStart + MARK_AT]! : SYSTEM_KEY_MARK;
    if (mark !== IDEMPOTENCY_KEY_MARK) return true;
    return !isIdempotencyOver(valueBytes.subarray(valueStart, valueEnd), nowMs);
  };
}

/** For the block summaries of storage: when a record died or expires. Other entries are never due. */
export function dueOfEntry(
  keyBytes: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueBytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
): number {
  const isRecord = keyEnd - keyStart > MARK_AT && keyBytes[keyStart + MARK_AT]! > HINT_KEY_MARK;
  return isRecord ? deathOf(valueBytes.subarray(valueStart, valueEnd)) : Infinity;
}

/** True if the window in which a retry is recognised has ended. */
export function isIdempotencyOver(value: Uint8Array, nowMs: number): boolean {
  if (value.length < IDEMPOTENCY_EXPIRY_AT + 8) return false;
  const high = readU32(value, IDEMPOTENCY_EXPIRY_AT + 4);
  return high * 4294967296 + readU32(value, IDEMPOTENCY_EXPIRY_AT) <= nowMs;
}

/** True if the record has no live value, and its last value died before `collectBeforeMs`. */
export function mayCollect(bytes: Uint8Array, collectBeforeMs: number): boolean {
  return deathOf(bytes) < collectBeforeMs;
}

/**
 * The Unix ms at which the last value of a record died or expires; Infinity if one never expires, or the record is
 * unreadable.
 */
export function deathOf(bytes: Uint8Array): number {
  if (isPlainValue(bytes)) return Infinity;
  // This runs for every write, so it avoids decoding a set that may have thousands of members.
  const read = (): number =>
    beginsForever(bytes) ? Infinity : deathOfRecord(decodeAbridged(bytes));
  return attempt(DecodeError, read) ?? Infinity;
}

/** The time at which the key becomes absent by an expiry; Infinity if it never does, or was deleted. */
export function expiryOf(bytes: Uint8Array): number {
  if (isPlainValue(bytes)) return Infinity;
  const read = (): number => {
    if (beginsForever(bytes)) return Infinity;
    const payloads = decodeAbridged(bytes).flatMap(({ values }) =>
      values.map(({ payload }) => payload),
    );
    const ends = payloads.map(
      ({ expiresAtMs, isTombstone }) => expiresAtMs || (isTombstone ? 0 : Infinity),
    );
    return ends.reduce((latest, endMs) => Math.max(latest, endMs), 0) || Infinity;
  };
  return attempt(DecodeError, read) ?? Infinity;
}

/** A superseded value died with the write that superseded it, whose time the counters give. */
function deathOfRecord(record: Record): number {
  let deathMs = 0;
  for (const { counterMax, values } of record) {
    deathMs = Math.max(deathMs, wallMsOfHlc(counterMax));
    for (const { payload } of values) deathMs = Math.max(deathMs, diedAtMs(payload));
  }
  return deathMs;
}

/**
 * A tombstone dies when it is written. A value dies when it expires, but not before it is written. A memo may carry the
 * expiry of the parts beside it (`fold.ts`), and a trimmed value keeps its own (`expired.ts`).
 */
function diedAtMs(payload: Payload): number {
  const writtenMs = wallMsOfHlc(payload.hlc);
  if (payload.isTombstone) return Math.max(writtenMs, payload.expiresAtMs);
  return payload.expiresAtMs === 0 ? Infinity : Math.max(payload.expiresAtMs, writtenMs);
}
