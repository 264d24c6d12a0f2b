/**
 * Lets several stores share one compression of a large value
 * (docs/internals/decisions/interfaces.md#compressed-records). The
 * *content* of a value is its compressed form in a blob (`table/compression.ts`).
 *
 * Invariant: a content belongs to the very array that it was made from, or that was made from it. A merged or
 * re-encoded value is another array, and is compressed anew.
 */
import { DecodeError, readU32 } from "../../base/encoding/byte-reader.ts";
import { messageOf } from "../../base/errors.ts";
import { type Compression, decompressContent } from "../table/compression.ts";

/** A larger value goes through the log, so that a worker compresses it and not the event loop. */
export const LOG_BLOB_VALUE_BYTES_MAX = 2 * 1024 * 1024;

/** These arrays come from `decompressValue`, and never change. */
const RECEIVED = new WeakMap<Uint8Array, Uint8Array>();
/** These belong to the callers of a store, who may use them again for other values. No blob relies on them. */
const STORED = new WeakMap<Uint8Array, Uint8Array>();

/**
 * Returns the value, which the caller must not change. A blob of the log takes it without compressing it again.
 *
 * @throws DecodeError, for a size above `bytesMax` before anything is allocated
 */
export function decompressValue(
  compression: Compression,
  content: Uint8Array,
  bytesMax: number,
): Uint8Array {
  const allowedBytes = Math.min(bytesMax, LOG_BLOB_VALUE_BYTES_MAX);
  const valueBytes = content.length < 4 ? 0 : readU32(content, 0);
  if (valueBytes <= content.length || valueBytes > allowedBytes)
    throw new DecodeError(
      `Cannot decompress ${content.length} bytes: they announce ${valueBytes}, want more, and at most ${allowedBytes}`,
    );
  try {
    const value = decompressContent(compression, content);
    RECEIVED.set(value, content);
    return value;
  } catch (thrown) {
    throw new DecodeError(`Cannot decompress value: ${messageOf(thrown)}`);
  }
}

/** The content that a blob of the log has made of `value`, if any. Only for an array that has never changed. */
export function storedContentOf(value: Uint8Array): Uint8Array | undefined {
  return STORED.get(value);
}

/** The content for a blob of the log; `undefined` for a value that `compress` leaves as it is. */
export function contentFor(
  value: Uint8Array,
  compress: (value: Uint8Array) => Uint8Array | undefined,
): Uint8Array | undefined {
  const received = RECEIVED.get(value);
  if (received !== undefined) return received;
  const content = compress(value);
  if (content !== undefined) STORED.set(value, content);
  return content;
}
