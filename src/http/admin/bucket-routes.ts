/** `/v1/buckets`: the properties of buckets. */
import { z } from "zod";
import { HutchError } from "../../base/errors.ts";
import { parseWord } from "../../base/text/spellings.ts";
import {
  type BucketProperties,
  CACHE_POLICIES,
  type CacheProperties,
  DEFAULT_BUCKET_PROPERTIES,
} from "../../quorum/operation.ts";
import { checkDefaultConsistency } from "../../quorum/parse-consistency.ts";
import { requireType } from "../text/accept.ts";
import { type HeaderBlock, emptyAnswer, jsonAnswer } from "../exchange/answers.ts";
import type { KvApi } from "../api/kv-api.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { SAVED_TIME } from "../keys/backup-routes.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";
import { TTL_MS_MAX } from "../request/header-values.ts";
import { readJson } from "../exchange/json-body.ts";
import { bucketOf } from "../exchange/key-path.ts";
import type { Route } from "../exchange/route.ts";
import {
  BUCKET_READ,
  BUCKET_WRITE,
  JSON_PROBLEMS,
  NAMED_WRITE,
  get,
  jsonBody,
  view,
} from "../exchange/route-rows.ts";
import {
  querySwitch,
  spelledNumber,
  spelledSeconds,
  spelledSize,
  spelledSwitch,
  spelledWord,
} from "../text/spelled.ts";

const PREFIX = "/v1/buckets/";
const RESTORE_PREFIX = "/v1/restore/";
/** Replicas beyond this cost more than they protect. */
export const N_MAX = 15;
const SIBLINGS_MAX = 1000;
/** The default size of a cache. */
export const CACHE_BYTES = 64 * 1024 * 1024;

/**
 * The properties that a client may set. An omitted one gets its default (`PUT`) or is unchanged
 * (`PATCH`).
 */
export const BUCKET_BODY = z.strictObject({
  n: spelledNumber(z.number().int().min(1).max(N_MAX)).optional(),
  conflicts: z.string().optional().describe("siblings or lww"),
  blindPut: spelledWord("supersede", "sibling").optional(),
  consistency: z.string().optional(),
  strict: spelledSwitch().optional(),
  strong: spelledSwitch()
    .optional()
    .describe("linearizable; can change only while the bucket is empty"),
  kindChosen: spelledSwitch()
    .optional()
    .describe(
      "false leaves the kind to the first Redis write, although the body names its defaults",
    ),
  ttl: spelledSeconds(
    z
      .number()
      .int()
      .min(0)
      .max(TTL_MS_MAX / 1000),
  )
    .optional()
    .describe("seconds, 0 for none"),
  siblingsMax: spelledNumber(z.number().int().min(1).max(SIBLINGS_MAX)).optional(),
  valueBytesMax: spelledSize(z.number().int().min(0)).optional(),
  cache: z
    .strictObject({
      bytesMax: spelledSize(z.number().int()).optional(),
      policy: spelledWord(...CACHE_POLICIES).optional(),
    })
    .nullable()
    .optional()
    .describe("in memory, without replicas; needs an empty bucket"),
  links: z
    .array(z.string())
    .optional()
    .describe("clusters that replicate the bucket, each as https://HOST:PORT"),
  impliedLinks: z
    .record(z.string(), z.string())
    .optional()
    .describe("the notes of hutch link on the links that it has added by itself"),
  expiryEvents: spelledSwitch().optional().describe("watches report each key that expires"),
  readOnly: spelledSwitch().optional().describe("clients cannot write to it"),
  quotaBytes: spelledSize(z.number().int().min(0))
    .optional()
    .describe("writes are refused while the estimated size is above it; 0 for none"),
  size: z.object({}).optional().describe("ignored, so that the response to a GET can be sent back"),
  merge: spelledSwitch().optional().describe("link although both clusters hold keys; not stored"),
  force: spelledSwitch()
    .optional()
    .describe("raise n although the new replicas cannot fit; not stored"),
});

const FORCE_QUERY = z.object({
  force: querySwitch().optional().describe("1 raises n although the new replicas cannot fit"),
});

const BUCKET = `${PREFIX}{bucket}`;
const SET = {
  path: BUCKET,
  role: "admin",
  data: NAMED_WRITE,
  body: jsonBody("the properties", BUCKET_BODY),
  answers: { 200: "the effective properties" },
  problems: [
    ...JSON_PROBLEMS,
    "bad-bucket",
    "bad-property",
    "bucket-not-empty",
    "layout-conflict",
    "link-conflict",
    "not-implemented",
    "too-many-buckets",
    "unavailable",
    "write-indeterminate",
  ],
} as const;

export const bucketRoutes: readonly Route[] = [
  {
    ...view("/v1/buckets", "List the buckets with their properties", listBuckets),
    headers: NODE_HEADERS,
    checksScopes: true,
    parameters: z.object({
      complete: z
        .string()
        .optional()
        .describe(
          "1 lists every bucket of the cluster that holds a key or has properties, or fails",
        ),
    }),
    answers: { 200: "names and properties; `problem` instead where this node cannot serve one" },
    problems: ["not-acceptable", "not-implemented", "unavailable"],
  },
  {
    ...view("/v1/caches", "Show the statistics of each cache, summed over all nodes", listCaches),
    checksScopes: true,
    answers: {
      200: "keys, memory, hits, misses and evictions, and the nodes that did not respond",
    },
    problems: ["not-acceptable", "unavailable"],
  },
  {
    ...get(BUCKET, "Get the properties of a bucket", showBucket),
    responseHeaders: ["X-Bucket"],
    data: BUCKET_READ,
    answers: SET.answers,
    problems: ["bad-bucket", "not-acceptable", "unavailable"],
  },
  {
    method: "PUT",
    ...SET,
    summary: "Replace the properties of a bucket",
    query: FORCE_QUERY,
    handle: (exchange) => setBucket(exchange, "put"),
  },
  {
    method: "PATCH",
    ...SET,
    summary: "Create a bucket, or change some of its properties",
    query: FORCE_QUERY,
    handle: (exchange) => setBucket(exchange, "patch"),
  },
  {
    method: "PATCH",
    ...SET,
    path: `${RESTORE_PREFIX}{bucket}`,
    summary: "Restore saved properties, unless an operator or a later backup has set some",
    query: z.object({
      until: SAVED_TIME.describe("the end of the backup, in Unix milliseconds"),
      "dry-run": spelledSwitch().optional().describe("only refuse what a restore would refuse"),
    }),
    handle: restoreBucket,
  },
  {
    method: "DELETE",
    path: BUCKET,
    role: "admin",
    data: BUCKET_WRITE,
    summary: "Delete the properties of an empty bucket, or a cache with its keys",
    answers: { 204: "deleted" },
    problems: [
      "bad-bucket",
      "bucket-not-empty",
      "layout-conflict",
      "link-conflict",
      "not-implemented",
      "too-many-buckets",
      "unavailable",
      "write-indeterminate",
    ],
    handle: deleteBucket,
  },
];

function listBuckets(exchange: Exchange): Promise<object> {
  return exchange.query.flag("complete") ? listAllBuckets(exchange) : listOwnBuckets(exchange);
}

/** The list is not complete for a token whose scopes hide a bucket. */
async function listAllBuckets({ grant, services: { kv } }: Exchange): Promise<object> {
  const all = await kv.buckets.all();
  const isAllowed = (name: string): boolean => grant?.allowsBucket(name) !== false;
  const buckets = all.filter(({ name }) => isAllowed(name));
  const redisDatabases = kv.buckets.redisDatabases().filter(isAllowed);
  return { buckets, complete: buckets.length === all.length, redisDatabases };
}

async function listOwnBuckets({ grant, services: { kv } }: Exchange): Promise<object> {
  const names = kv.buckets.names().filter((name) => grant?.allowsBucket(name) !== false);
  const sizes = await kv.buckets.sizes?.(names);
  return { buckets: names.map((name, at) => ({ name, ...shownOf(kv, name), size: sizes?.[at] })) };
}

async function showBucket(exchange: Exchange): Promise<Response> {
  requireType(exchange.header("accept"), ["application/json"]);
  const { kv } = exchange.services;
  const name = bucketOf(exchange, PREFIX);
  // A wrong "missing" does no harm to a client that may create the bucket.
  const exists = exchange.needsBucket ? await kv.missing.exists(name) : kv.missing.existsHere(name);
  const properties = kv.buckets.properties(name);
  const sizes = await kv.buckets.sizes?.([name]);
  const headers: HeaderBlock = exists ? {} : { "X-Bucket": "missing" };
  return jsonAnswer(exchange, { ...properties, size: sizes?.[0] }, 200, headers);
}

async function listCaches({ grant, services: { kv } }: Exchange): Promise<object> {
  const { caches, silent } = await kv.buckets.cacheReport();
  return { caches: caches.filter(({ bucket }) => grant?.allowsBucket(bucket) !== false), silent };
}

/** A bucket that this node cannot serve is listed with the reason, and hides none of the others. */
function shownOf(kv: KvApi, name: string): BucketProperties | { readonly problem: string } {
  try {
    return kv.buckets.properties(name);
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    return { problem: thrown.message };
  }
}

async function setBucket(exchange: Exchange, mode: "put" | "patch"): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  requireType(exchange.header("accept"), ["application/json"]);
  const { kv, limits } = exchange.services;
  const body = await readJson(exchange, BUCKET_BODY, "bad-property");
  const before = kv.buckets.properties(bucket);
  // The bucket may keep its current limit even if the node's setting has been lowered since.
  const valueBytesMax = Math.max(limits.valueBytesMax, before.valueBytesMax);
  const properties = propertiesOf(body, valueBytesMax, mode === "put" ? null : before.cache);
  checkRelations(before, properties, mode);
  const { links } = properties;
  if (links !== undefined)
    await exchange.services.links?.expectFree(bucket, links, body.merge === true);
  // A change that fails may still take effect, so its line names what was requested.
  exchange.services.audit.noteChanges(exchange, before, properties);
  const isForced = body.force === true || exchange.query.flag("force");
  const after = await kv.buckets.set(bucket, mode, properties, { isForced });
  exchange.services.audit.noteChanges(exchange, before, after);
  return jsonAnswer(exchange, after);
}

async function restoreBucket(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, RESTORE_PREFIX);
  const { kv, limits } = exchange.services;
  const { links, ...body } = await readJson(exchange, BUCKET_BODY, "bad-property");
  if (links !== undefined) throw badProperty('a restore sets no "links"');
  if (body.force !== undefined) throw badProperty('a restore takes no "force"; set "n" first');
  const before = kv.buckets.properties(bucket);
  // A backup from before 0.12.0 does not say it. Only an operator could make a bucket strong then.
  const saved = { ...body, kindChosen: body.kindChosen ?? body.strong === true };
  const properties = propertiesOf(
    saved,
    Math.max(limits.valueBytesMax, before.valueBytesMax),
    null,
  );
  checkRelations(before, properties, "patch");
  const savedMs = Number(exchange.query.text("until"));
  if (exchange.query.flag("dry-run")) await kv.backups.checkProperties(bucket, properties, savedMs);
  else await kv.backups.restoreProperties(bucket, properties, savedMs);
  exchange.services.audit.noteChanges(exchange, before, kv.buckets.properties(bucket));
  return jsonAnswer(exchange, kv.buckets.properties(bucket));
}

async function deleteBucket(exchange: Exchange): Promise<Response> {
  await exchange.services.kv.buckets.delete(bucketOf(exchange, PREFIX));
  return emptyAnswer(exchange, 204);
}

type Mutable<Shape> = { -readonly [Member in keyof Shape]?: Shape[Member] };

function propertiesOf(
  body: z.output<typeof BUCKET_BODY>,
  valueBytesMax: number,
  cacheBefore: BucketProperties["cache"],
): Partial<BucketProperties> {
  const { conflicts, cache, links, merge: _, force: _force, size: _size, ...rest } = body;
  if ((rest.valueBytesMax ?? 0) > valueBytesMax) {
    throw badProperty(`"valueBytesMax" is ${rest.valueBytesMax}, want at most ${valueBytesMax}`);
  }
  // A member that is `undefined` would hide the default.
  const given = Object.entries(rest).filter(([, value]) => value !== undefined);
  const properties: Mutable<BucketProperties> = Object.fromEntries(given);
  if (conflicts !== undefined) properties.conflicts = conflictModeOf(conflicts);
  if (cache !== undefined) properties.cache = cache && cacheOf(cache, cacheBefore);
  if (links !== undefined) properties.links = links.map(linkOf);
  return properties;
}

/** An omitted member keeps its value, or gets the default for caches. */
function cacheOf(
  { bytesMax, policy }: NonNullable<z.output<typeof BUCKET_BODY>["cache"]>,
  before: BucketProperties["cache"],
): CacheProperties {
  return {
    bytesMax: bytesMax ?? before?.bytesMax ?? CACHE_BYTES,
    policy: policy ?? before?.policy ?? "lru",
  };
}

/** Normalises the addresses of one cluster to their stored form. */
function linkOf(text: string): string {
  return text.split(",").map(originOf).join(",");
}

function originOf(text: string): string {
  const url = URL.parse(text.trim());
  const isOrigin =
    url !== null &&
    /^https?:$/.test(url.protocol) &&
    url.pathname === "/" &&
    url.username + url.password + url.search + url.hash === "";
  if (isOrigin) return url.origin;
  throw badProperty(`"links" has "${text.slice(0, 64)}", want an address such as https://eu:7001`);
}

function conflictModeOf(text: string): "siblings" | "lww" {
  const mode = parseWord(text, ["siblings", "lww"]);
  if (mode !== undefined) return mode;
  if (text.startsWith("crdt:"))
    throw badProperty(`"${text.slice(0, 32)}" is no property: PATCH of a key merges in any bucket`);
  throw badProperty(`"conflicts" is "${text.slice(0, 32)}", want siblings or lww`);
}

/** The default consistency level must fit the resulting `n`. */
function checkRelations(
  current: BucketProperties,
  properties: Partial<BucketProperties>,
  mode: "put" | "patch",
): void {
  const base = mode === "patch" ? current : DEFAULT_BUCKET_PROPERTIES;
  const { consistency, n, strict } = { ...base, ...properties };
  try {
    checkDefaultConsistency(consistency, n, strict);
  } catch (thrown) {
    if (!(thrown instanceof HutchError) || thrown.code !== "bad-consistency") throw thrown;
    throw badProperty(thrown.message);
  }
}

function badProperty(why: string): HutchError {
  return new HutchError("bad-property", `Cannot set the bucket's properties: ${why}`);
}
