/** The spelling of a key in a path below `/v1/kv`, for nodes and clients. */

/** URLs resolve dot segments. Proxies merge adjacent slashes, also that after the bucket, but keep a last one. */
const REWRITTEN_SEGMENT = /(?:^|\/)(?:\/|\.\.?(?:\/|$))/;

/** Whether the key might arrive as another one, and so needs `/v1/kv64`. */
export function isRewrittenInPath(key: string): boolean {
  return REWRITTEN_SEGMENT.test(key);
}

/** Percent-encodes all but the slashes of a well-formed key. */
export function keyInPath(key: string): string {
  return encodeURIComponent(key).replaceAll("%2F", "/");
}
