/** The responses about keys and buckets, and problem documents, by their names in the OpenAPI document. */
import { z } from "zod";
import { BOOLEAN, INTEGER, TEXT, TEXTS, TIME, TRUE } from "../../administration/report-parts.ts";
import { POINT_MARKER } from "../../administration/recovery-points.ts";
import * as reports from "../../administration/reports.ts";
import { LINE_ERROR, RESTORE_COUNTS, RESTORE_REPORT } from "../../administration/restore-report.ts";
import { PROBLEM_KINDS } from "../../base/errors.ts";
import {
  type BucketProperties,
  CACHE_POLICIES,
  type CacheProperties,
} from "../../quorum/operation.ts";

/** A schema for each member of `Shape`. The type checker reports a member that is added to only one of the two. */
type Members<Shape> = {
  readonly [Name in keyof Shape]-?: object extends Pick<Shape, Name>
    ? z.ZodOptional
    : z.ZodType<Shape[Name]>;
};

const KEY = {
  key: TEXT.optional().describe("The key, if it is UTF-8."),
  keyB64: TEXT.optional().describe("The key in base64url, if it is not UTF-8."),
};
const CONTEXT = TEXT.describe("The causal context. Send it with the next write of the key.");
const ETAG = TEXT.describe("The version of the key, quoted as in `ETag`.");
const CRDT = TRUE.optional().describe("The value is a CRDT, which `PATCH` changes.");
const VALUE = {
  contentType: TEXT.optional(),
  contentEncoding: TEXT.optional(),
  meta: z.record(TEXT, TEXT).optional(),
  expiresAt: TIME.optional(),
  value: TEXT.optional().describe("The value, if it is UTF-8."),
  valueB64: TEXT.optional().describe("The value in base64url, if it is not UTF-8."),
  large: TRUE.optional().describe("The value is omitted, and has to be read on its own."),
  size: INTEGER.optional().describe("The bytes of a large value."),
};
const PAGE_END = z.object({
  cursor: TEXT.describe("The cursor of the next page; empty on the last page."),
  complete: BOOLEAN.describe("This is the last page."),
  partial: BOOLEAN.describe("Keys may be missing, because some replicas did not respond."),
});
const PREFIX = z.union([TEXT, z.object({ prefixB64: TEXT })]);

const CACHE: Members<Omit<CacheProperties, "since">> = {
  bytesMax: INTEGER,
  policy: z.enum(CACHE_POLICIES),
};
const PROPERTIES: Members<Omit<BucketProperties, "cache">> = {
  n: INTEGER.describe("The replication factor."),
  conflicts: z.enum(["siblings", "lww"]),
  blindPut: z.enum(["supersede", "sibling"]),
  consistency: TEXT.describe("The default of `X-Consistency`."),
  strict: BOOLEAN,
  strong: BOOLEAN,
  kindChosen: BOOLEAN.optional().describe(
    "False where the first Redis write decides the kind, or has decided it.",
  ),
  ttl: INTEGER.describe("The default time to live in seconds; 0 for none."),
  siblingsMax: INTEGER,
  valueBytesMax: INTEGER,
  links: TEXTS,
  impliedLinks: z
    .record(TEXT, TEXT)
    .optional()
    .describe("The notes of `hutch link` for `hutch unlink`."),
  expiryEvents: BOOLEAN.optional().describe(
    "Watches report each key that expires; absent for false.",
  ),
  readOnly: BOOLEAN,
  quotaBytes: INTEGER.optional().describe("The soft quota; absent or 0 for none."),
};
const SIZE = reports.BUCKET_SIZE.optional().describe("An estimate, in responses to a GET.");
const BUCKET_PROPERTIES = z.object({
  ...PROPERTIES,
  cache: z.object(CACHE).nullable(),
  size: SIZE,
});
const BUCKET = z.object({ name: TEXT, ...BUCKET_PROPERTIES.shape });

const PROBLEM = z.looseObject({
  type: TEXT,
  title: TEXT,
  status: INTEGER,
  detail: TEXT,
  instance: TEXT,
  code: z.enum(Object.keys(PROBLEM_KINDS)),
  requestId: TEXT,
  retry: z.enum(["safe", "safe-with-idempotency-key", "no"]),
  bucket: TEXT.optional(),
  ...KEY,
  context: CONTEXT.optional(),
});
const STORED_VALUE = z
  .unknown()
  .describe("The stored bytes, with the `Content-Type` that they were written with.");
const SIBLING = z.object({
  dot: TEXT.describe("The name of this version, for `?dot=`."),
  hlc: TEXT.describe("The hybrid logical clock of the write."),
  deleted: TRUE.optional().describe("The sibling is a tombstone, and has no value."),
  merged: CRDT,
  ...VALUE,
});
const SIBLINGS = z.array(SIBLING);
const EXPLANATION = z.object({ ...KEY, ...reports.EXPLANATION.shape });
const LISTED_KEY = z.object({
  ...KEY,
  ...VALUE,
  crdt: CRDT,
  etag: ETAG,
  size: INTEGER.describe("The size in bytes."),
  expiresAt: TIME.nullable(),
  siblings: z
    .union([INTEGER, SIBLINGS])
    .describe(
      "The number of siblings. With `values=1`, a key that has several has the siblings themselves here.",
    ),
  context: CONTEXT.optional(),
});
const BATCH_RESULT = z.union([
  z.object({ status: status(200), etag: ETAG, context: CONTEXT, ...VALUE, crdt: CRDT }),
  z.object({ status: status(204), etag: ETAG, context: CONTEXT }),
  z.object({ status: status(300), etag: ETAG, context: CONTEXT, siblings: SIBLINGS }),
  z.object({
    status: status(...new Set(Object.values(PROBLEM_KINDS).map((kind) => kind.status))),
    problem: PROBLEM,
  }),
]);
const REDIS_REPLY = z.union([z.object({ result: z.unknown() }), z.object({ error: TEXT })]);

function status(...statuses: readonly number[]): z.ZodType {
  return INTEGER.meta({ enum: statuses });
}

export const KEY_SCHEMAS = {
  Problem: PROBLEM,
  Value: STORED_VALUE,
  Sibling: SIBLING,
  Siblings: z.object({ context: CONTEXT, siblings: SIBLINGS.describe("Newest first.") }),
  Explanation: EXPLANATION,
  ValueOrExplanation: z
    .union([EXPLANATION, STORED_VALUE])
    .describe("A stored JSON value, or with `explain=1` the state of each replica."),
  ExplainedReplica: reports.EXPLAINED_REPLICA,
  ListedKey: LISTED_KEY,
  Listing: z.object({ keys: z.array(LISTED_KEY), prefixes: z.array(PREFIX), ...PAGE_END.shape }),
  ListingLine: z.union([LISTED_KEY, z.object({ prefix: PREFIX }), PAGE_END]),
  BatchResult: BATCH_RESULT,
  BatchResults: z.object({ results: z.array(BATCH_RESULT) }),
  ExportLine: z.object({
    ...KEY,
    record: z.unknown().describe("The replicated state, for an import."),
  }),
  ImportReport: z.object({
    imported: INTEGER,
    failed: INTEGER,
    errors: z.array(LINE_ERROR.extend(KEY)),
    counts: RESTORE_COUNTS.optional().describe(
      "With `counts=1`: the known outcomes of exported records.",
    ),
    unchecked: INTEGER.optional().describe("Rows that were not checked for a repeated key."),
    expired: INTEGER.optional().describe("Keys of a Redis dump that have expired since."),
    otherDatabases: INTEGER.optional().describe("Keys of a Redis dump that `database` leaves out."),
    warnings: TEXTS.optional().describe("What was read differently than one may expect."),
  }),
  RestoreReport: RESTORE_REPORT,
  PointMarker: POINT_MARKER,
  WatchLine: z.union([
    LISTED_KEY,
    z.object({
      ...KEY,
      deleted: TRUE,
      expired: TRUE.optional().describe("In a bucket with `expiryEvents`."),
    }),
    z.object({ ready: TRUE }),
    z.object({ id: TEXT.describe("The position at which a watch resumes, for `since`.") }),
  ]),
  RedisReply: REDIS_REPLY,
  RedisReplies: z.union([REDIS_REPLY, z.array(REDIS_REPLY)]),
  BucketProperties: BUCKET_PROPERTIES,
  BucketSize: reports.BUCKET_SIZE,
  Bucket: BUCKET,
  BucketList: z.object({
    buckets: z.array(z.union([BUCKET, z.object({ name: TEXT, problem: TEXT, size: SIZE })])),
    complete: BOOLEAN.optional().describe("With `complete=1`: the token's scopes hide no bucket."),
    redisDatabases: z
      .array(TEXT)
      .optional()
      .describe("With `complete=1`: the databases of the Redis port."),
  }),
  Cache: reports.CACHE,
  CacheList: reports.CACHE_LIST,
};
