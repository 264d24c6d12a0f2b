/** Validates bucket properties by the rules of this version. */
import { HutchError } from "../../../base/errors.ts";
import {
  type BucketProperties,
  CACHE_POLICIES,
  DEFAULT_BUCKET_PROPERTIES,
} from "../../../quorum/operation.ts";
import { checkDefaultConsistency } from "../../../quorum/parse-consistency.ts";
import { WHOLE_VALUE_BYTES_MAX } from "../../../quorum/whole-value.ts";
import { COPIES_MAX as N_MAX } from "../../../ring/layout.ts";

export const SIBLINGS_MAX_MAX = 1000;
const MIB = 1024 * 1024;
export const VALUE_BYTES_MAX_MAX = MIB * MIB;
const TTL_MAX_SECONDS = 10 * 365 * 86_400;
/** A smaller cache holds too few values to be useful. */
export const CACHE_BYTES_MIN = 64 * 1024;
/** Positions in a cache are signed 32-bit integers. */
export const CACHE_BYTES_MAX = 2048 * MIB;
/** The maximum number of linked clusters of a bucket, and the maximum length of the address list of one cluster. */
export const LINKS_MAX = 8;
export const LINK_CHARACTERS_MAX = 320;
/** With the longest `links`, the entry of a bucket still has at most 4 KiB. */
export const IMPLIED_CHARACTERS_MAX = 1024;
/** An origin: no user, no path. */
const ORIGIN = /^https?:\/\/[^\s/?#@,"\\]+$/;
/** The maximum length of a value that a message quotes. */
const QUOTED_CHARACTERS_MAX = 40;

/** Throws `bad-property` for values that no bucket can have. */
export function checkProperties(properties: BucketProperties): void {
  checkInteger("n", properties.n, 1, N_MAX);
  checkInteger("siblingsMax", properties.siblingsMax, 1, SIBLINGS_MAX_MAX);
  checkInteger("valueBytesMax", properties.valueBytesMax, 1, VALUE_BYTES_MAX_MAX);
  checkInteger("ttl", properties.ttl, 0, TTL_MAX_SECONDS);
  const { quotaBytes = 0, expiryEvents = false } = properties;
  checkInteger("quotaBytes", quotaBytes, 0, Number.MAX_SAFE_INTEGER);
  checkWord("conflicts", properties.conflicts, ["siblings", "lww"]);
  checkWord("blindPut", properties.blindPut, ["supersede", "sibling"]);
  if (typeof properties.strict !== "boolean") throw badProperty("strict", "true or false");
  if (typeof properties.strong !== "boolean") throw badProperty("strong", "true or false");
  if (typeof expiryEvents !== "boolean") throw badProperty("expiryEvents", "true or false");
  checkCache(properties);
  checkLinks(properties);
  if (typeof properties.consistency !== "string") throw badProperty("consistency", "a text");
  try {
    checkDefaultConsistency(properties.consistency, properties.n, properties.strict);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    throw badProperty("consistency", "a consistency that n allows", thrown);
  }
}

function checkCache({ cache, strong, valueBytesMax }: BucketProperties): void {
  if (cache === null) return;
  if (typeof cache !== "object") throw badProperty("cache", "an object, or null");
  const { bytesMax, policy } = cache;
  const isSize =
    Number.isInteger(bytesMax) && bytesMax >= CACHE_BYTES_MIN && bytesMax <= CACHE_BYTES_MAX;
  if (!isSize) throw badProperty("cache", 'a "bytesMax" from 64KiB to 2GiB');
  if (!CACHE_POLICIES.includes(policy))
    throw badProperty("cache", `a "policy" of ${CACHE_POLICIES.join(", ")}`);
  if (strong) throw badProperty("cache", "a cache or a strong bucket, not both");
  if (valueBytesMax > WHOLE_VALUE_BYTES_MAX)
    throw badProperty("cache", 'a "valueBytesMax" of at most 16MiB beside it');
}

function checkLinks(properties: BucketProperties): void {
  const { links, readOnly, strong, cache, valueBytesMax } = properties;
  if (typeof readOnly !== "boolean") throw badProperty("readOnly", "true or false");
  const areLinks =
    Array.isArray(links) &&
    links.length <= LINKS_MAX &&
    new Set(links).size === links.length &&
    links.every((link: unknown) => typeof link === "string" && isLink(link));
  if (!areLinks)
    throw badProperty("links", `at most ${LINKS_MAX} clusters, each as http://HOST:PORT or https`);
  if (JSON.stringify(properties.impliedLinks ?? {}).length > IMPLIED_CHARACTERS_MAX)
    throw badProperty("impliedLinks", `at most ${IMPLIED_CHARACTERS_MAX} characters as JSON`);
  if (strong && links.length > 0)
    throw badProperty("links", "none: the keys of a strong bucket have one order, in one cluster");
  if (cache !== null && links.length > 0)
    throw badProperty(
      "links",
      "none: a linked cluster would bring back the keys that a cache evicts",
    );
  if (readOnly && cache !== null) throw badProperty("readOnly", "false in a cache");
  // Larger values are stored in chunks, which are not replicated to other clusters.
  if (valueBytesMax > WHOLE_VALUE_BYTES_MAX && (links.length > 0 || readOnly))
    throw badProperty("valueBytesMax", "at most 16MiB where the bucket is linked or read-only");
}

/** A link is a comma-separated list of addresses of one cluster. */
function isLink(link: string): boolean {
  return link.length <= LINK_CHARACTERS_MAX && link.split(",").every((one) => ORIGIN.test(one));
}

function checkInteger(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max)
    throw badProperty(name, `an integer in ${min}..${max}`);
}

function checkWord(name: string, value: string, allowed: readonly string[]): void {
  if (!allowed.includes(value)) throw badProperty(name, allowed.join(" or "));
}

export function badProperty(name: string, expected: string, cause?: unknown): HutchError {
  return new HutchError("bad-property", `Cannot set bucket property "${name}": want ${expected}`, {
    cause,
    data: { property: name },
  });
}

/**
 * Describes a stored property whose value this version does not understand; "" if there is none. Unknown property names
 * are ignored.
 */
export function unknownIn(explicit: Partial<BucketProperties>): string {
  const { n = 1 } = explicit;
  try {
    checkInteger("n", n, 1, N_MAX);
    // n and the other properties may have been set concurrently. A count that exceeds n is clamped where it is used.
    checkProperties({ ...DEFAULT_BUCKET_PROPERTIES, ...explicit, n: N_MAX });
    return "";
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    const name = thrown.data["property"] as keyof BucketProperties; // as `badProperty` says
    const value = JSON.stringify(explicit[name]).slice(0, QUOTED_CHARACTERS_MAX);
    return `"${name}" is ${value}`;
  }
}
