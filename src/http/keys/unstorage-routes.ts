/**
 * A bucket as the http driver of unstorage asks for it, which Nitro, Nuxt and h3 keep their caches with:
 *
 *   GET HEAD PUT DELETE  /unstorage/{bucket}/{key}       one value, with X-TTL in seconds
 *   GET DELETE           /unstorage/{bucket}/{base}/:    all keys below, as a list; the keys themselves
 *   GET DELETE           /unstorage/{bucket}/{base}:     the same, as version 2 of the driver spells it
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { wallMsOfHlc } from "../../causality/hlc.ts";
import { kindOf } from "../../quorum/bucket-kind.ts";
import {
  FIRST_PAGE,
  type ListedKey,
  type ReadResult,
  type Sibling,
  type WriteRequest,
  dependsOnStored,
} from "../../quorum/operation.ts";
import { wholePage } from "../../quorum/whole-page.ts";
import { liveOf } from "../../redis/values/stored-entry.ts";
import { beginByMsOf } from "../exchange/admitted-request.ts";
import { bytesAnswer, emptyAnswer, jsonAnswer, baseHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readRequestOf, writeRequestOf } from "../exchange/headers.ts";
import { allowedKey, bucketOf, textAfterBucket, textKeyOf } from "../exchange/key-path.ts";
import type { Route, Target } from "../exchange/route.ts";
import {
  KEY_DELETE,
  KEY_PROBLEMS,
  KEY_WRITE,
  PUT_ANSWERS,
  VALUE_BODY,
  WRITE_PROBLEMS,
} from "../exchange/route-rows.ts";
import { PUT_HEADERS, WRITE_HEADERS } from "../request/header-schema.ts";
import { PATIENCE_SECONDS } from "../request/large-answers.ts";
import { httpDate } from "../../base/text/dates.ts";
import { BASE_PATH, prefixBelow } from "../../base/text/unstorage-base.ts";
import { removeKey, writeKey } from "./kv-routes.ts";
import { largeAnswer } from "../exchange/large-answer.ts";
import { costOfPage, costOfState } from "../../quorum/call-cost.ts";
import { addCost } from "../exchange/request-cost.ts";

const PREFIX = "/unstorage/";
/** The most keys in one response; a cache with more is listed by `/v1/kv`. */
export const KEYS_MAX = 100_000;
/** The reads of one listing, each of which holds all siblings of its key. */
const READS_AT_ONCE = 8;

const ITEM = { path: `${PREFIX}{bucket}/{key}` } as const;
const WRITTEN = {
  ...ITEM,
  role: "write",
  cost: { kind: "write" },
  headers: WRITE_HEADERS,
} as const;

export const unstorageRoutes: readonly Route[] = [
  {
    method: "GET",
    ...ITEM,
    role: "read",
    cost: { kind: "read", listingPaths: BASE_PATH },
    data: { target: "key", writes: "never", tolerates: ["consistency", "session"] },
    summary: "Read a value, or list the keys below a base (`/:` or `:` at the end)",
    answers: { 200: "the newest value, or the keys" },
    problems: [...KEY_PROBLEMS, "key-not-found", "value-too-large"],
    handle: getItem,
  },
  {
    method: "PUT",
    ...WRITTEN,
    data: KEY_WRITE,
    summary: "Write a value",
    headers: PUT_HEADERS,
    body: VALUE_BODY,
    answers: PUT_ANSWERS,
    problems: [...WRITE_PROBLEMS, "wrong-type"],
    handle: putItem,
  },
  {
    method: "DELETE",
    ...WRITTEN,
    data: { ...KEY_DELETE, target: targetOf },
    summary: "Delete a value, or all below a base",
    answers: { 204: "deleted, or already absent" },
    problems: WRITE_PROBLEMS,
    handle: deleteItem,
  },
];

function targetOf(path: string): Target {
  return BASE_PATH.test(path) ? "range" : "key";
}

async function getItem(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  const base = baseOf(exchange);
  if (base !== undefined) return jsonAnswer(exchange, await keysBelow(exchange, base));
  const key = textKeyOf(exchange);
  const state = await exchange.services.kv.keys.read(bucket, key, readRequestOf(exchange, bucket));
  const newest = visibleIn(exchange, state);
  if (newest === undefined) throw new HutchError("key-not-found", "The key is not there");
  const headers = itemHeaders(exchange, newest);
  if (newest.large !== undefined) return largeAnswer(exchange, newest.large, headers);
  return bytesAnswer(exchange, 200, newest.value, headers);
}

/** The sibling that Redis clients see too. It counts the cost of the read. */
function visibleIn(exchange: Exchange, state: ReadResult): Sibling | undefined {
  addCost(exchange, costOfState(state));
  return liveOf(state.siblings, exchange.services.kv.buckets.properties(exchange.bucket))[0];
}

function itemHeaders(exchange: Exchange, sibling: Sibling): Record<string, string> {
  const { contentType, contentEncoding, expiresAtMs, hlc } = sibling;
  const leftMs = expiresAtMs - exchange.services.clock.wallMs();
  return {
    ...baseHeaders(exchange),
    // The driver makes a string of this, as of all that its clients wrote, and a Blob of other
    // bytes.
    "Content-Type": contentType || "text/plain; charset=utf-8",
    "Content-Security-Policy": "sandbox",
    "X-Content-Type-Options": "nosniff",
    "Last-Modified": httpDate(wallMsOfHlc(hlc)),
    ...(contentEncoding === "" ? {} : { "Content-Encoding": contentEncoding }),
    ...(expiresAtMs === 0 ? {} : { "X-TTL": String(Math.max(0, Math.ceil(leftMs / 1000))) }),
  };
}

/** The driver has no option to replace a CRDT, and its other stores always overwrite. */
async function putItem(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  if (baseOf(exchange) !== undefined)
    throw new HutchError(
      "bad-key",
      `Cannot write the key: a path that ends with a colon names all keys below a base; use PUT /v1/kv/${bucket}/KEY`,
    );
  return writeKey(exchange, textKeyOf(exchange), true);
}

async function deleteItem(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  const base = baseOf(exchange);
  if (base === undefined) return removeKey(exchange, textKeyOf(exchange));
  const { kv } = exchange.services;
  const request = writeRequestOf(exchange, bucket, "delete");
  const isFlush = base === "" && kindOf(kv.buckets.properties(bucket)).name === "cache";
  if (
    exchange.preconditions !== undefined ||
    (isFlush && (dependsOnStored(request) || request.context !== ""))
  )
    throw new HutchError(
      "bad-request",
      "Cannot obey a condition on all keys below a base; nothing was changed; delete each key with its own",
    );
  await exchange.services.audit.during(exchange, "unstorage clear", bucket, async () => {
    if (isFlush) await kv.buckets.flushCache(bucket);
    else await deleteBelow(exchange, base, request);
  });
  return emptyAnswer(exchange, 204);
}

/** Concurrent deletes share their syncs. The first failure ends the request, once the others have settled. */
async function deleteBelow(exchange: Exchange, base: string, request: WriteRequest): Promise<void> {
  const { kv, limits } = exchange.services;
  exchange.allowSilence(0);
  try {
    for await (const page of pagesBelow(exchange, base))
      while (page.length > 0) {
        exchange.requireCaller();
        exchange.requireAllowed();
        const some = page.splice(0, limits.concurrentWritesMax);
        const deletes = some.map(async ({ key }) => kv.keys.write(exchange.bucket, key, request));
        await Promise.allSettled(deletes);
        await Promise.all(deletes);
      }
  } finally {
    exchange.allowSilence(PATIENCE_SECONDS);
  }
}

/** The prefix that the path names, if the token may use it; `undefined` for the path of one value. */
function baseOf(exchange: Exchange): string | undefined {
  if (!BASE_PATH.test(exchange.path)) return undefined;
  const base = prefixBelow(textAfterBucket(exchange));
  allowedKey(exchange, utf8(`${base}:`));
  exchange.grant?.requirePrefix(exchange.bucket, utf8(base));
  return base;
}

async function keysBelow(exchange: Exchange, base: string): Promise<string[]> {
  const names: string[] = [];
  for await (const page of pagesBelow(exchange, base))
    if (names.push(...(await visibleNames(exchange, page))) > KEYS_MAX)
      throw new HutchError(
        "value-too-large",
        `Cannot list more than ${KEYS_MAX} keys at once; use GET /v1/kv/${exchange.bucket}`,
      );
  return names;
}

/** A listing does not say which sibling is the newest, so a key with several is read. */
async function visibleNames(exchange: Exchange, page: readonly ListedKey[]): Promise<string[]> {
  const { bucket, services } = exchange;
  const doubted = page.filter(({ siblingCount }) => siblingCount > 1);
  const hidden = new Set<ListedKey>();
  const check = async (listed: ListedKey): Promise<void> => {
    const state = await services.kv.keys.read(bucket, listed.key, readRequestOf(exchange, bucket));
    if (visibleIn(exchange, state) === undefined) hidden.add(listed);
  };
  while (doubted.length > 0) await Promise.all(doubted.splice(0, READS_AT_ONCE).map(check));
  return page.filter((listed) => !hidden.has(listed)).map(({ key }) => utf8Text(key)!); // see `pagesBelow`
}

/** Includes the keys whose values are hidden. */
async function* pagesBelow(exchange: Exchange, base: string): AsyncGenerator<ListedKey[]> {
  const { bucket, services } = exchange;
  const prefix = utf8(base);
  let cursor = "";
  do {
    const page = await wholePage(services.kv.listings, bucket, {
      ...FIRST_PAGE,
      prefix,
      cursor,
      patienceMs: cursor === "" ? beginByMsOf(exchange) - services.clock.monoMs() : Infinity,
      signal: exchange.signal,
      onScanned: (...work) => addCost(exchange, costOfPage(...work)),
    });
    // A key that is not text cannot have come from here.
    yield page.keys.filter(({ key }) => utf8Text(key) !== undefined);
    cursor = page.cursor;
  } while (cursor !== "");
}
