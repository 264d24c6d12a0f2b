/** What the dashboard knows of a bucket: its kind, its size and the properties that are not at their defaults. */

import { formatBytes } from "../../base/text/rounded.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import { formatCount } from "../parts/format.ts";

/** An entry of `GET /v1/buckets`. */
export interface BucketFacts {
  readonly name: string;
  /** Replaces the properties if the node cannot interpret them. */
  readonly problem?: string;
  /** An estimate. */
  readonly size?: { readonly keys: number; readonly bytes: number; readonly ageMs?: number };
  readonly n?: number;
  readonly conflicts?: string;
  readonly blindPut?: string;
  readonly consistency?: string;
  readonly strict?: boolean;
  readonly strong?: boolean;
  readonly cache?: { readonly bytesMax: number; readonly policy: string } | null;
  readonly ttl?: number;
  readonly siblingsMax?: number;
  readonly valueBytesMax?: number;
  readonly quotaBytes?: number;
  readonly links?: readonly string[];
  readonly expiryEvents?: boolean;
  readonly readOnly?: boolean;
}

export function kindOf({ problem, cache, strong, conflicts }: BucketFacts): string {
  if (problem !== undefined) return "unknown";
  if (cache) return "cache";
  if (strong === true) return "strong";
  return conflicts === "lww" ? "last write wins" : "ordinary";
}

/** The replication factor, and each property that differs from its default and has an effect. */
export function propertiesOf(bucket: BucketFacts): readonly string[] {
  if (bucket.problem !== undefined) return [bucket.problem];
  const { n, cache, strong, consistency = "QUORUM", ttl = 0, links = [], quotaBytes } = bucket;
  const { siblingsMax = 50, valueBytesMax = 2 ** 20 } = bucket;
  const hasQuorums = !cache && strong !== true;
  return [
    cache ? `${formatBytes(cache.bytesMax)} per node, ${cache.policy}` : `n = ${n}`,
    hasQuorums && consistency !== "QUORUM" && `consistency ${consistency}`,
    hasQuorums && bucket.strict === true && "strict quorum",
    hasQuorums && bucket.blindPut === "sibling" && "blind PUT adds a sibling",
    hasQuorums && siblingsMax !== 50 && `up to ${formatCount(siblingsMax)} siblings`,
    ttl > 0 && `TTL ${formatDurationMs(ttl * 1000)}`,
    bucket.expiryEvents === true && "expiry events",
    valueBytesMax !== 2 ** 20 && `values up to ${formatBytes(valueBytesMax)}`,
    !!quotaBytes && `quota ${formatBytes(quotaBytes)}`,
    bucket.readOnly === true && "read-only",
    ...links.map((addresses) => `linked to ${addresses}`),
  ].filter((property) => property !== false);
}

export type BucketOrder = "name" | "bytes" | "keys";

/** The buckets whose name or kind contains `filter`, by name or with the largest first. */
export function selectBuckets(
  buckets: readonly BucketFacts[],
  filter: string,
  order: BucketOrder,
): readonly BucketFacts[] {
  const wanted = filter.trim().toLowerCase();
  const sizeOf = ({ size }: BucketFacts): number => (order === "name" ? 0 : (size?.[order] ?? 0));
  return buckets
    .filter((bucket) => bucket.name.includes(wanted) || kindOf(bucket).includes(wanted))
    .toSorted((a, b) => sizeOf(b) - sizeOf(a) || (a.name < b.name ? -1 : 1));
}

/** The bucket with the most keys to list. A cache cannot be listed, so it comes last. */
export function bucketToBrowse(buckets: readonly BucketFacts[]): string | undefined {
  const ordered = selectBuckets(buckets, "", "keys");
  return (ordered.find(({ cache, problem }) => !cache && problem === undefined) ?? ordered[0])
    ?.name;
}
