/** The keys and values of the bench's stores. They are those of `src/load`, which can therefore check every response. */
import { KEY_BYTES, KEY_TEXT, WINDOWS, noiseWindows, patchKey } from "../../src/load/protocol.ts";

export const BUCKET = "bench";
export const VALUE_BYTES = 1000;
/** A second bucket holds a few small keys that have just expired. */
export const SESSION_BUCKET = "sessions";
export const SESSION_COUNT = 1024;
/** The disk space of one key with its value in a compressed table, as measured. */
export const STORED_BYTES = 905;

/** Base64 has six bits of noise in a byte, so a value compresses by a quarter. */
export const VALUE_WINDOWS: readonly Buffer[] = noiseWindows(VALUE_BYTES).map((noise) =>
  Buffer.from(noise.toString("base64").slice(0, VALUE_BYTES - KEY_BYTES)),
);

const keyBytes = Buffer.from(KEY_TEXT);
const valueBytes = Buffer.alloc(VALUE_BYTES, KEY_TEXT);

/** The number of keys whose tables take so many gigabytes. */
export function keyCountOf(gigabytes: number): number {
  return Math.round((gigabytes * 1e9) / STORED_BYTES);
}

/** The result is valid until the next call. */
export function keyOf(key: number): Buffer {
  patchKey(keyBytes, 0, key);
  return keyBytes;
}

/** The result is valid until the next call. */
export function valueOf(key: number): Buffer {
  patchKey(valueBytes, 0, key);
  valueBytes.set(VALUE_WINDOWS[key % WINDOWS]!, KEY_BYTES);
  return valueBytes;
}
