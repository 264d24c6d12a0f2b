/** The named schemas of the responses about keys and buckets, and of problem documents. */
import { PROBLEM_KINDS } from "../../base/errors.ts";
import type {
  BucketSize,
  CacheReport,
  CacheSummary,
  ExplainAnswer,
  ExplainedReplica,
} from "../../administration/reports.ts";
import {
  type BucketProperties,
  CACHE_POLICIES,
  type CacheProperties,
} from "../../quorum/operation.ts";
import { type RestoreAnswer, noCounts } from "../../administration/restore.ts";
import {
  BOOLEAN,
  INTEGER,
  NUMBER,
  TEXT,
  TEXTS,
  TIME,
  TRUE,
  type Members,
  type Schema,
  about,
  dictionary,
  either,
  list,
  named,
  nullable,
  object,
  objectOf,
  openObject,
  optional,
  word,
} from "./json-schema.ts";

const OUTCOMES = Object.keys(noCounts());
const COUNTS = object(Object.fromEntries(OUTCOMES.map((name) => [name, INTEGER])));

const KEY = {
  key: optional(about("The key, if it is UTF-8.", TEXT)),
  keyB64: optional(about("The key in base64url, if it is not UTF-8.", TEXT)),
};
const CONTEXT = about("The causal context. Send it with the next write of the key.", TEXT);
const ETAG = about("The version of the key, quoted as in `ETag`.", TEXT);
const CRDT = optional(about("The value is a CRDT, which `PATCH` changes.", TRUE));
const VALUE = {
  contentType: optional(TEXT),
  contentEncoding: optional(TEXT),
  meta: optional(dictionary(TEXT)),
  expiresAt: optional(TIME),
  value: optional(about("The value, if it is UTF-8.", TEXT)),
  valueB64: optional(about("The value in base64url, if it is not UTF-8.", TEXT)),
  large: optional(about("The value is omitted, and has to be read on its own.", TRUE)),
  size: optional(about("The bytes of a large value.", INTEGER)),
};
const PAGE_END = {
  cursor: about("The cursor of the next page; empty on the last page.", TEXT),
  complete: about("This is the last page.", BOOLEAN),
  partial: about("Keys may be missing, because some replicas did not respond.", BOOLEAN),
};
const PREFIX = either(TEXT, object({ prefixB64: TEXT }));
const LINE_ERROR = { line: INTEGER, code: TEXT, detail: TEXT };

const PROPERTIES: Members<BucketProperties> = {
  n: about("The replication factor.", INTEGER),
  conflicts: word("siblings", "lww"),
  blindPut: word("supersede", "sibling"),
  consistency: about("The default of `X-Consistency`.", TEXT),
  strict: BOOLEAN,
  strong: BOOLEAN,
  kindChosen: optional(
    about("False where the first Redis write decides the kind, or has decided it.", BOOLEAN),
  ),
  cache: nullable(
    objectOf<Omit<CacheProperties, "since">>({
      bytesMax: INTEGER,
      policy: word(...CACHE_POLICIES),
    }),
  ),
  ttl: about("The default time to live in seconds; 0 for none.", INTEGER),
  siblingsMax: INTEGER,
  valueBytesMax: INTEGER,
  links: TEXTS,
  impliedLinks: optional(about("The notes of `hutch link` for `hutch unlink`.", dictionary(TEXT))),
  expiryEvents: optional(about("Watches report each key that expires; absent for false.", BOOLEAN)),
  readOnly: BOOLEAN,
  quotaBytes: optional(about("The soft quota; absent or 0 for none.", INTEGER)),
};
const SIZE = optional(about("An estimate, in responses to a GET.", named("BucketSize")));

function status(...statuses: readonly number[]): ReturnType<typeof object> {
  return { type: "integer", enum: statuses };
}

export const KEY_SCHEMAS = {
  Problem: openObject({
    type: TEXT,
    title: TEXT,
    status: INTEGER,
    detail: TEXT,
    instance: TEXT,
    code: word(...Object.keys(PROBLEM_KINDS)),
    requestId: TEXT,
    retry: word("safe", "safe-with-idempotency-key", "no"),
    bucket: optional(TEXT),
    ...KEY,
    context: optional(CONTEXT),
  }),
  Value: about("The stored bytes, with the `Content-Type` that they were written with.", {}),
  Sibling: object({
    dot: about("The name of this version, for `?dot=`.", TEXT),
    hlc: about("The hybrid logical clock of the write.", TEXT),
    deleted: optional(about("The sibling is a tombstone, and has no value.", TRUE)),
    merged: CRDT,
    ...VALUE,
  }),
  Siblings: object({ context: CONTEXT, siblings: about("Newest first.", list(named("Sibling"))) }),
  Explanation: object({
    ...KEY,
    ...({
      partition: INTEGER,
      owners: list(named("ExplainedReplica")),
      fallbacks: list(named("ExplainedReplica")),
      equal: BOOLEAN,
      lead: optional(object({ node: TEXT, term: INTEGER })),
    } satisfies Members<ExplainAnswer>),
  }),
  ValueOrExplanation: about(
    "A stored JSON value, or with `explain=1` the state of each replica.",
    either(named("Explanation"), named("Value")),
  ),
  ExplainedReplica: objectOf<ExplainedReplica>({
    node: TEXT,
    role: word("primary", "fallback"),
    state: TEXT,
    reachable: BOOLEAN,
    dots: TEXTS,
    hlc: TEXT,
    stateHash: TEXT,
    latencyMs: NUMBER,
  }),
  ListedKey: object({
    ...KEY,
    ...VALUE,
    crdt: CRDT,
    etag: ETAG,
    size: about("The size in bytes.", INTEGER),
    expiresAt: nullable(TIME),
    siblings: about(
      "The number of siblings. With `values=1`, a key that has several has the siblings themselves here.",
      either(INTEGER, list(named("Sibling"))),
    ),
    context: optional(CONTEXT),
  }),
  Listing: object({ keys: list(named("ListedKey")), prefixes: list(PREFIX), ...PAGE_END }),
  ListingLine: either(named("ListedKey"), object({ prefix: PREFIX }), object(PAGE_END)),
  BatchResult: either(
    object({ status: status(200), etag: ETAG, context: CONTEXT, ...VALUE, crdt: CRDT }),
    object({ status: status(204), etag: ETAG, context: CONTEXT }),
    object({ status: status(300), etag: ETAG, context: CONTEXT, siblings: list(named("Sibling")) }),
    object({
      status: status(...new Set(Object.values(PROBLEM_KINDS).map((kind) => kind.status))),
      problem: named("Problem"),
    }),
  ),
  BatchResults: object({ results: list(named("BatchResult")) }),
  ExportLine: object({ ...KEY, record: about("The replicated state, for an import.", {}) }),
  ImportReport: object({
    imported: INTEGER,
    failed: INTEGER,
    errors: list(object({ ...LINE_ERROR, ...KEY })),
    counts: optional(about("With `counts=1`: the known outcomes of exported records.", COUNTS)),
    unchecked: optional(about("Rows that were not checked for a repeated key.", INTEGER)),
    expired: optional(about("Keys of a Redis dump that have expired since.", INTEGER)),
    otherDatabases: optional(about("Keys of a Redis dump that `database` leaves out.", INTEGER)),
    warnings: optional(about("What was read differently than one may expect.", TEXTS)),
  }),
  RestoreReport: objectOf<RestoreAnswer>({
    counts: COUNTS,
    outcomes: optional(
      about("For each line; null if it failed.", list(nullable(word(...OUTCOMES)))),
    ),
    deletesKnownFromMs: optional(about("Later deletes still have their tombstones.", INTEGER)),
    takesProperties: optional(about("The bucket would get the saved properties.", BOOLEAN)),
    errors: list(object(LINE_ERROR)),
  }),
  PointMarker: object({ marker: TEXT, lifetimeMs: INTEGER }),
  WatchLine: either(
    named("ListedKey"),
    object({
      ...KEY,
      deleted: TRUE,
      expired: optional(about("In a bucket with `expiryEvents`.", TRUE)),
    }),
    object({ ready: TRUE }),
    object({ id: about("The position at which a watch resumes, for `since`.", TEXT) }),
  ),
  RedisReply: either(object({ result: {} }), object({ error: TEXT })),
  RedisReplies: either(named("RedisReply"), list(named("RedisReply"))),
  BucketProperties: object({ ...PROPERTIES, size: SIZE }),
  BucketSize: objectOf<BucketSize>({
    keys: NUMBER,
    bytes: NUMBER,
    ageMs: optional(about("The time since the oldest of the nodes' counts began.", NUMBER)),
    counting: optional(about("A node that is up has not finished a count yet.", TRUE)),
    uncounted: optional(TEXTS),
  }),
  Bucket: object({ name: TEXT, ...PROPERTIES, size: SIZE }),
  BucketList: object({
    buckets: list(either(named("Bucket"), object({ name: TEXT, problem: TEXT, size: SIZE }))),
    complete: optional(about("With `complete=1`: the token's scopes hide no bucket.", BOOLEAN)),
  }),
  Cache: objectOf<CacheSummary>({
    bucket: TEXT,
    policy: TEXT,
    keys: INTEGER,
    bytes: INTEGER,
    roomBytes: INTEGER,
    hits: INTEGER,
    misses: INTEGER,
    evictions: INTEGER,
  }),
  CacheList: objectOf<CacheReport>({
    caches: list(named("Cache")),
    silent: about("The nodes that did not respond.", TEXTS),
  }),
} satisfies Record<string, Schema>;
