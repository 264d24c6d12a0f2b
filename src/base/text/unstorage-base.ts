/**
 * The `http` driver of unstorage names the keys below a base by a colon at the end of the path: version 1 as `a/:`,
 * and version 2 as `a:`. The key `a:` is therefore written `a%3A`.
 */

/** Matches the raw path of a request for a base. */
export const BASE_PATH: RegExp = /(?::|(?:\/|%2f)%3a)$/i;

/** The prefix of the keys below a base, whose decoded `name` ends with the colon. */
export function prefixBelow(name: string): string {
  const base = name.slice(0, -1);
  return base === "" || base.endsWith("/") ? base : `${base}/`;
}
