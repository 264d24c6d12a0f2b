/** The spelling of a key in a path below `/v1/kv`, for nodes and clients. */

/** URLs resolve dot segments, and proxies such as Traefik merge the slashes around an empty one. */
const REWRITTEN_SEGMENT = /(?:^|\/)\.{0,2}(?:\/|$)/;

/** Whether the key might arrive as another one, and so needs `/v1/kv64`. */
export function isRewrittenInPath(key: string): boolean {
  return REWRITTEN_SEGMENT.test(key);
}

/** Percent-encodes all but the slashes of a well-formed key. */
export function keyInPath(key: string): string {
  return encodeURIComponent(key).replaceAll("%2F", "/");
}
