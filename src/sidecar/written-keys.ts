/**
 * The keys that a request may have written, whose results the sidecar must not serve any more.
 *
 * Invariant: a write that is not understood here counts for all keys, unless it was refused.
 */
import { base64url, fromBase64, fromBase64url, utf8Text } from "../base/bytes.ts";
import { BATCH_TYPE, decodeGroup } from "../base/encoding/batch-groups.ts";
import { attempt } from "../base/errors.ts";
import { BASE_PATH, prefixBelow } from "../base/text/unstorage-base.ts";
import type { WireRequest } from "../client/wire/wire.ts";
import type { NodeAnswer } from "./answers.ts";
import { type Effect, operationsOf } from "./effects.ts";
import { type Incoming, type NamedKey, decoded, namedKeyOf } from "./incoming.ts";

export const ALL_KEYS = "all";

export interface KeyRange {
  readonly bucket: string;
  readonly prefix: string;
}

export type Written = readonly (NamedKey | KeyRange)[] | typeof ALL_KEYS;

/** The response for the caller. It has the status 499 if the caller has left. */
export type Outcome = Pick<NodeAnswer, "status"> & Partial<Pick<NodeAnswer, "body">>;

const DELETIONS = "/v1/deletions/";
const BUCKET_ROUTE =
  /^\/(v1\/(?:kv|import|restore|buckets|deletions)|unstorage|redis)\/([^/]+)\/?(.*)$/s;
/** These can be refused after a part of their writes, as when their token is revoked. */
const ENDS_HALFWAY = /^\/(?:v1\/(?:import|restore)|unstorage|redis)\//;
/** The statuses of the codes whose `retry` is `safe`. */
const SAFE_STATUSES: readonly number[] = [408, 429, 503, 507];

/** A deletion by prefix goes on after its request, so each report of its end counts as a write too. */
export function mayHaveWritten(incoming: Incoming, effect: Effect): boolean {
  return effect !== "read" || (!incoming.named && incoming.path.startsWith(DELETIONS));
}

export function writtenBy(
  incoming: Incoming,
  body: WireRequest["body"],
  outcome: Outcome,
): Written {
  const { named, path, head } = incoming;
  const { status } = outcome;
  if ((named || !ENDS_HALFWAY.test(path)) && isSafeRefusal(outcome)) return [];
  if (named) return status === 401 || status === 403 ? [] : [named];
  if (status === 401 && head.authorization === null) return [];
  if (status >= 400 && status < 499 && !ENDS_HALFWAY.test(path)) return [];
  if (path === "/v1/backup" || path.startsWith("/v1/backup/")) return [];
  const keys = path === "/v1/batch" ? ofBatch(incoming, body) : ofBucketRoute(incoming, outcome);
  return keys ?? (status === 503 ? [] : ALL_KEYS);
}

/** Such a response says nothing about the key, unlike a failed condition. Only one of a node has a `body`. */
function isSafeRefusal({ status, body }: Outcome): boolean {
  return (
    SAFE_STATUSES.includes(status) && (body === undefined || membersOf(body)["retry"] === "safe")
  );
}

function membersOf(body: Outcome["body"]): Record<string, unknown> {
  const text = body instanceof Uint8Array ? utf8Text(body) : undefined;
  return Object(attempt(SyntaxError, () => JSON.parse(text ?? "")));
}

function ofBatch({ head }: Incoming, body: WireRequest["body"]): Written | undefined {
  const keys = head.contentType.startsWith(BATCH_TYPE)
    ? itemsOf(body)?.flatMap(({ method, path }) => (method === "GET" ? [] : [keyOfItem(path)]))
    : operationsOf(body)?.flatMap((each) => (each.op === "get" ? [] : [keyOfOperation(each)]));
  return keys?.every((key) => key !== undefined) ? keys : undefined;
}

function itemsOf(body: WireRequest["body"]): Record<string, unknown>[] | undefined {
  if (!(body instanceof Uint8Array)) return undefined;
  return attempt(Error, () => decodeGroup(body))?.heads.map(Object);
}

/** A path with dot segments names another key than it spells. */
function keyOfItem(path: unknown): NamedKey | undefined {
  const isPlain = typeof path === "string" && URL.parse(path, "http://node")?.pathname === path;
  return isPlain ? namedKeyOf(path) : undefined;
}

function keyOfOperation({ bucket, key, keyB64 }: Record<string, unknown>): NamedKey | undefined {
  if (typeof key === "string")
    return namedKeyOf(`/v1/kv/${bucket}/${encodeURIComponent(key.toWellFormed())}`);
  const bytes = typeof keyB64 === "string" && (fromBase64url(keyB64) ?? fromBase64(keyB64));
  return bytes ? namedKeyOf(`/v1/kv64/${bucket}/${base64url(bytes)}`) : undefined;
}

/** Only a node knows which keys a Redis command writes, so it counts for its bucket. */
function ofBucketRoute(incoming: Incoming, outcome: Outcome): Written | undefined {
  const [, route, rawBucket, rest = ""] = BUCKET_ROUTE.exec(incoming.path) ?? [];
  const bucket = rawBucket && decoded(rawBucket);
  if (!bucket) return undefined;
  if (route === "v1/deletions")
    return deletedPrefixes(incoming, outcome).map((prefix) => ({ bucket, prefix }));
  // Without an idempotency key, the name of a new key is random, so no read has asked for it.
  if (route === "v1/kv" && rest === "" && !incoming.hasIdempotencyKey) return [];
  const key = route === "unstorage" ? namedKeyOf(`/v1/kv/${rawBucket}/${rest}`) : undefined;
  if (key?.text === undefined) return [{ bucket, prefix: "" }];
  const isBase = incoming.method === "DELETE" && BASE_PATH.test(incoming.path);
  return [isBase ? { bucket, prefix: prefixBelow(key.text) } : key];
}

/** A prefix that is not UTF-8 counts as the empty one. */
function deletedPrefixes(incoming: Incoming, { status, body }: Outcome): string[] {
  // A dry run has the status 200.
  if (incoming.method === "POST") {
    const prefix = attempt(Error, () => incoming.query?.bytes("prefix"));
    return status === 200 ? [] : [(prefix && utf8Text(prefix)) ?? ""];
  }
  if (status !== 200 || body === null) return [];
  const report = membersOf(body);
  const jobs: Record<string, unknown>[] = [report["deletions"] ?? report].flat().map(Object);
  return jobs.filter(({ state }) => state !== "running").map(({ prefix }) => `${prefix ?? ""}`);
}
