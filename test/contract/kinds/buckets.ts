/** The rows of the matrix: the kinds of bucket, each with the properties that make it. */
/** Without this choice, a Redis write would make the bucket strong. */
const ORDINARY = { strong: false };
const LARGE = { valueBytesMax: 64 * 1024 * 1024 };

/** `links` is filled in by `Site`: `linked` is the side that takes writes, `follower` its read-only copy. */
export const BUCKETS = {
  ordinary: ORDINARY,
  lww: { conflicts: "lww" },
  "ordinary:grouped": ORDINARY,
  strong: { strong: true },
  cache: { cache: { bytesMax: "4MiB" } },
  large: { ...ORDINARY, ...LARGE },
  "strong-large": { strong: true, ...LARGE },
  linked: { links: [] },
  follower: { links: [], readOnly: true },
} as const;

export type BucketName = keyof typeof BUCKETS;
export const BUCKET_NAMES = Object.keys(BUCKETS) as BucketName[];

export const isLinked = (kind: BucketName): boolean => "links" in BUCKETS[kind];

/** Properties that tune a bucket and make no kind of their own. */
export const TUNING = ["n", "blindPut", "consistency", "strict", "ttl", "siblingsMax"];
