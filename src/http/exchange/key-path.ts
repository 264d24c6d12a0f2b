/**
 * Bucket and key out of the raw path, decoded once and strictly.
 *
 *   /v1/kv/{bucket}/{key, slashes and empty segments included}      UTF-8
 *   /v1/kv64/{bucket}/{base64url of the key}                        any bytes
 *
 * The framework's own parameters leave malformed escapes as text, so `%zz` and `%25zz` would be one key; here the first
 * one is refused.
 */
import { bucketNameMistake } from "../../base/bucket-name.ts";
import { fromBase64url, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { percentText } from "../../base/encoding/percent-text.ts";
import type { Exchange } from "./exchange.ts";

export function checkBucket(name: string): string {
  const mistake = bucketNameMistake(name);
  if (mistake !== "") throw new HutchError("bad-bucket", mistake);
  return name;
}

/** The upper limit for any key. New keys may have a lower one (`keys/new-key.ts`). */
export const KEY_BYTES_MAX = 1024;

/** Throws unless `key` is 1 to `KEY_BYTES_MAX` bytes. */
export function checkKey(key: Uint8Array): Uint8Array {
  if (key.length === 0) throw new HutchError("bad-key", "Cannot use the key: it is empty");
  if (key.length > KEY_BYTES_MAX) {
    throw new HutchError(
      "key-too-long",
      `Cannot use the key: it is ${key.length} bytes long, and none has more than ${KEY_BYTES_MAX}`,
    );
  }
  return key;
}

/** Most requests name the bucket of the one before. That string is checked, and has its hash for the lookups. */
let lastBucket: string | undefined;

/**
 * Decodes the path segment after `prefix` (`/v1/kv/`), which is the whole rest of the path up to
 * the next slash.
 */
export function bucketOf(exchange: Exchange, prefix: string): string {
  const start = exchange.pathStart + prefix.length;
  const slash = exchange.url.indexOf("/", start);
  const end = slash < 0 || slash > exchange.pathEnd ? exchange.pathEnd : slash;
  const raw = exchange.url.slice(start, end);
  exchange.keyStart = end + 1;
  if (raw !== lastBucket)
    lastBucket = checkBucket(raw.includes("%") ? (percentText(raw) ?? raw) : raw);
  exchange.bucket = lastBucket;
  exchange.grant?.requireBucket(exchange.bucket);
  return exchange.bucket;
}

/** The part of the path after the bucket that `bucketOf` has found. */
function rawKeyOf({ url, keyStart, pathEnd }: Exchange): string {
  if (url.charAt(pathEnd) === "#") {
    throw new HutchError("bad-key-encoding", 'Cannot read the key: "#" is not percent-encoded');
  }
  return url.slice(keyStart, pathEnd);
}

/** The key of a `/v1/kv/{bucket}/{key}` path, or of another one of this form. */
export function textKeyOf(exchange: Exchange): Uint8Array {
  return allowedKey(exchange, utf8(textAfterBucket(exchange)));
}

/** The decoded rest of the path, which is not yet checked against the token. */
export function textAfterBucket(exchange: Exchange): string {
  const raw = rawKeyOf(exchange);
  const text = raw.includes("%") ? percentText(raw) : raw;
  if (text === undefined) {
    throw new HutchError(
      "bad-key-encoding",
      `Cannot read the key "${raw.slice(0, 64)}": want percent-encoded UTF-8, or any bytes under /v1/kv64`,
    );
  }
  return text;
}

/** The key of a `/v1/kv64/{bucket}/{base64url}` path. */
export function base64KeyOf(exchange: Exchange): Uint8Array {
  const raw = rawKeyOf(exchange);
  const key = fromBase64url(raw);
  if (key === undefined) {
    throw new HutchError(
      "bad-key-encoding",
      `Cannot read the key "${raw.slice(0, 64)}": want base64url`,
    );
  }
  return allowedKey(exchange, key);
}

/** Throws unless the token of the request is valid for the key; `exchange.bucket` is known already. */
export function allowedKey(exchange: Exchange, key: Uint8Array): Uint8Array {
  exchange.key = key;
  checkKey(key);
  exchange.grant?.requirePrefix(exchange.bucket, key);
  return key;
}
