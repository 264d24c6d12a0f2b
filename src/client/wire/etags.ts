/**
 * ETags as they arrive through a proxy, which may alter or remove them.
 *
 *   "5f1c"         from a node
 *   W/"5f1c"       compressed by nginx or HAProxy
 *   "5f1c-gzip"    compressed by Caddy or Apache
 *
 * A node's ETag names a version, whatever the bytes of the response, so the original one is a valid condition.
 */

import { RequestError } from "../values/errors.ts";
import type { WriteOptions, Written } from "../values/types.ts";

/** The ETag as the node has sent it; "" if there is none. */
export function etagIn(headers: Headers): string {
  return (headers.get("ETag") ?? "").replace(/^W\/|-(?:gzip|deflate|br|zstd)(?="$)/g, "");
}

/**
 * The condition of a write that replaces only this version. An empty `ifMatch` would be no condition.
 *
 * @param isExact the bucket is known to be strong or a cache, where a context is a compare-and-swap too
 * @throws RequestError if nothing identifies the version
 */
export function ifVersion(
  { key, etag, context }: Pick<Written, "key" | "etag" | "context">,
  isExact: boolean = false,
): Pick<WriteOptions, "ifMatch" | "context"> {
  if (etag !== "") return { ifMatch: etag };
  if (isExact && context !== "") return { ifMatch: "*", context };
  throw new RequestError(
    "bad-config",
    `Cannot write "${key}" with a condition: the response has no ETag; let your proxy pass that header`,
  );
}
