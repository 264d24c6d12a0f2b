/** The rows of the matrix: the kinds of bucket, each with the properties that make it. */
const LARGE = { valueBytesMax: 64 * 1024 * 1024 };

/** `links` is filled in by `Site`: `linked` is the side that takes writes, `follower` its read-only copy. */
export const BUCKETS = {
  ordinary: {},
  lww: { conflicts: "lww" },
  "ordinary:grouped": {},
  strong: { strong: true },
  cache: { cache: { bytesMax: "4MiB" } },
  large: LARGE,
  "strong-large": { strong: true, ...LARGE },
  linked: { links: [] },
  follower: { links: [], readOnly: true },
} as const;

export type BucketName = keyof typeof BUCKETS;
export const BUCKET_NAMES = Object.keys(BUCKETS) as BucketName[];

export const isLinked = (kind: BucketName): boolean => "links" in BUCKETS[kind];

/** Properties that tune a bucket and make no kind of their own. */
export const TUNING = ["n", "blindPut", "consistency", "strict", "ttl", "siblingsMax"];
