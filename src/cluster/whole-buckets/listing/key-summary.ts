/**
 * What a listing of names shows of a live key. A replica sends it in place of the record, and no record begins as a
 * summary does. Replicas with equal summaries have the same state.
 *
 *   one value   u8 254 | node id 8, incarnation u32, counter u64, as in the record | size u32 | expiry u64
 *   any state   u8 255 | ETag 8 | size varint | expiry varint | siblings varint | `stateDigest` of the record 16
 */
import { pooledBytes } from "../../../base/collections/byte-pool.ts";
import { ByteReader, readU32 } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { NODE_ID_BYTES, actorAt } from "../../../causality/actor.ts";
import { etagOfSingle } from "../../../causality/state-hash.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import type { KeyState, ListedKey } from "../../../quorum/operation.ts";
import { sizeOf } from "../../../quorum/whole-value.ts";

const ONE_VALUE = 254;
const ANY_STATE = 255;
const INCARNATION_AT = 1 + NODE_ID_BYTES;
const COUNTER_AT = INCARNATION_AT + 4;
const DOT_END = COUNTER_AT + 8;
const ETAG_BYTES = 8;

export function isSummary(sent: Uint8Array): boolean {
  return sent[0] === ONE_VALUE || sent[0] === ANY_STATE;
}

/** For the record at `start`, which `RecordHead` has read. */
export function summaryOfSingle(
  bytes: Uint8Array,
  start: number,
  sizeBytes: number,
  expiresAtMs: number,
): Uint8Array {
  const writer = new ByteWriter(pooledBytes(DOT_END + 4 + 8));
  writer.u8(ONE_VALUE);
  for (let at = 1; at < DOT_END; at++) writer.u8(bytes[start + at]!);
  writer.u32(sizeBytes);
  writer.u64(expiresAtMs);
  return writer.buffer;
}

export function summaryOf(listed: ListedKey, record: Uint8Array): Uint8Array {
  const writer = new ByteWriter(pooledBytes(64));
  writer.u8(ANY_STATE);
  writer.raw(Uint8Array.fromHex(listed.etag));
  writer.varint(listed.sizeBytes);
  writer.varint(listed.expiresAtMs);
  writer.varint(listed.siblingCount);
  writer.raw(stateDigest(record));
  return writer.view();
}

/** Throws `DecodeError`. */
export function readSummary(key: Uint8Array, summary: Uint8Array): ListedKey {
  if (summary[0] === ONE_VALUE) {
    const reader = new ByteReader(summary, COUNTER_AT);
    const counter = reader.u64();
    const etag = etagOfSingle(actorAt(summary, 1, readU32(summary, INCARNATION_AT)), counter);
    return {
      key,
      etag,
      sizeBytes: reader.u32(),
      expiresAtMs: reader.u64(),
      siblingCount: 1,
      state: undefined,
    };
  }
  const reader = new ByteReader(summary, 1);
  const etag = reader.raw(ETAG_BYTES).toHex();
  return {
    key,
    etag,
    sizeBytes: reader.varint(),
    expiresAtMs: reader.varint(),
    siblingCount: reader.varint(),
    state: undefined,
  };
}

/** Returns `undefined` if there is no value. @param state passed on to the caller, if values are wanted */
export function listedKey(
  key: Uint8Array,
  { siblings, etag }: KeyState,
  state: KeyState | undefined,
): ListedKey | undefined {
  const newest = siblings.find(({ isDeleted }) => !isDeleted);
  if (newest === undefined) return undefined;
  const { expiresAtMs } = newest;
  return {
    key,
    etag,
    sizeBytes: sizeOf(newest),
    expiresAtMs,
    siblingCount: siblings.length,
    state,
  };
}
