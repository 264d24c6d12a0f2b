/** Reads what a listing needs from the first bytes of the most common record: one value or tombstone, no metadata. */
import { ByteReader } from "../base/encoding/byte-reader.ts";
import {
  HAS_CONTENT_TYPE,
  HAS_DUPLICATES,
  HAS_EXPIRY,
  HAS_HLC,
  HAS_WRITE_ID,
  SPELLED_OUT,
  TOMBSTONE_KIND,
  WRITE_ID_BYTES,
} from "./payload.ts";
import { ONE_VALUE, PLAIN_HEAD_BYTES } from "./record.ts";

const SIMPLE_FLAGS = TOMBSTONE_KIND | HAS_HLC | HAS_EXPIRY | HAS_CONTENT_TYPE | HAS_WRITE_ID;
const LAST_OF_VARINT_END = 0x80;

/** One object serves any number of records. */
export class RecordHead {
  isTombstone = false;
  expiresAtMs = 0;
  /** The length of the record without its value. */
  bytes = 0;

  /** Returns false for any other record, and if `[start, end)` is too short to tell. Throws `DecodeError`. */
  read(record: Uint8Array, start: number, end: number): boolean {
    let at = start + PLAIN_HEAD_BYTES;
    if (at > end || record[start] !== ONE_VALUE) return false;
    const flags = record[at - 1]!;
    if ((flags & ~SIMPLE_FLAGS) !== 0) return false;
    this.isTombstone = (flags & TOMBSTONE_KIND) !== 0;
    this.expiresAtMs = 0;
    if ((flags & HAS_HLC) !== 0) at = endOfVarint(record, at, end);
    if ((flags & HAS_EXPIRY) !== 0) {
      const expiryAt = at;
      at = endOfVarint(record, at, end);
      if (at <= end) this.expiresAtMs = new ByteReader(record, expiryAt, end).varint();
    }
    if (at > end) return false;
    if ((flags & HAS_CONTENT_TYPE) !== 0) {
      if (at + 2 > end) return false;
      if (record[at++] === SPELLED_OUT) {
        if (record[at]! >= LAST_OF_VARINT_END) return false;
        at += 1 + record[at]!;
      }
    }
    if ((flags & HAS_WRITE_ID) !== 0) {
      if (at >= end || (record[at]! & HAS_DUPLICATES) !== 0) return false;
      at += WRITE_ID_BYTES;
    }
    this.bytes = at - start;
    return true;
  }

  isDead(nowMs: number): boolean {
    return this.isTombstone || (this.expiresAtMs !== 0 && this.expiresAtMs <= nowMs);
  }
}

/** Beyond `end` if the varint at `start` is cut off. */
function endOfVarint(bytes: Uint8Array, start: number, end: number): number {
  let at = start;
  while (at < end && bytes[at]! >= LAST_OF_VARINT_END) at++;
  return at + 1;
}
