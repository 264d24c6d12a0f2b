/**
 * `GET /v1/kv/{bucket}`: keys in byte order, a page as JSON, or as lines page after page.
 *
 * Lines: one per key, `{"prefix"}` per group, and at the end one with the page's metadata
 * (`{"cursor","complete","partial"}`). Without a `limit` the lines go on to the end of the bucket.
 */
import { z } from "zod";
import { querySwitch } from "../text/spelled.ts";
import { EMPTY_BYTES, base64url, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import {
  FIRST_PAGE,
  type ListPage,
  type ListRequest,
  type ListedKey,
} from "../../quorum/operation.ts";
import { requireType } from "../text/accept.ts";
import { typedHeaders } from "../exchange/answers.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { checkOptions, consistencyOf } from "../exchange/headers.ts";
import { ignoreIfGiven } from "../exchange/ignored.ts";
import { bucketOf } from "../exchange/key-path.ts";
import { envelopeJson, valueMembers } from "../exchange/key-json.ts";
import {
  HeldValues,
  NDJSON_TYPE,
  longAnswer,
  ndjsonAnswer,
  valueBytesOf,
} from "../exchange/streams.ts";
import { listPieces } from "../text/json-pieces.ts";
import { keyMember } from "../text/problem.ts";
import { costOfPage } from "../../quorum/call-cost.ts";
import { addCost } from "../exchange/request-cost.ts";
import { isGroupedName } from "../../base/bucket-name.ts";
import { beginByMsOf } from "../exchange/admitted-request.ts";
import { HEAVY_PATIENCE_MS } from "../gate/heavy-calls.ts";

/** In a page of up to this many keys, the seeks take most of the time. */
const OWNED_KEYS_MAX = 200;
/** The largest `limit`; the pattern in `LIST_QUERY` accepts the numbers up to it. */
export const LIST_LIMIT_MAX = 10_000;

/**
 * The part of the parameters that a schema can check; `prefix`, `start`, `end`, `delimiter` may be
 * any bytes.
 */
export const LIST_QUERY = z.object({
  prefix: z.string().optional().describe("only keys that start with these bytes"),
  start: z.string().optional().describe("lowest key, inclusive, also with `reverse`"),
  end: z.string().optional().describe("only keys below this one"),
  limit: z
    .string()
    .regex(/^(?:[1-9][0-9]{0,3}|10000)$/, `want 1 to ${LIST_LIMIT_MAX}`)
    .optional()
    .describe("the most keys and prefixes on one page, 1000 by default"),
  cursor: z.string().max(4096).optional().describe("the cursor of the previous page"),
  delimiter: z.string().optional().describe("groups keys by the text before it, like folders"),
  reverse: querySwitch().optional().describe("lists in descending order"),
  values: querySwitch().optional().describe("adds values to the keys"),
});

export async function listKeys(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/kv/");
  const type = requireType(exchange.header("accept"), ["application/json", NDJSON_TYPE]);
  checkOptions(exchange, bucket);
  const request = listRequestOf(exchange);
  exchange.grant?.requirePrefix(bucket, request.prefix);
  const answer = async (): Promise<Response> =>
    type === NDJSON_TYPE
      ? ndjsonAnswer(exchange, listLines(exchange, request))
      : answerPage(exchange, request);
  // An export as CSV begins with this request.
  const isExport = request.withValues && request.prefix.length === 0 && request.cursor === "";
  if (!isExport) return answer();
  return exchange.services.audit.during(exchange, "list with values", bucket, answer);
}

async function pageOf(exchange: Exchange, request: ListRequest): Promise<ListPage> {
  const { bucket, services } = exchange;
  if (request.withValues) services.values.requireMemory();
  services.counters.listingPages++;
  const page = await services.kv.listings.list(bucket, request);
  if (page.isPartial && needsQuorum(exchange))
    ignoreIfGiven(exchange, "x-consistency", "consistency");
  return page;
}

/** A stream must not fail for a level that has become invalid since it began. */
function needsQuorum(exchange: Exchange): boolean {
  return attempt(HutchError, () => consistencyOf(exchange, exchange.bucket).r) !== 1;
}

async function answerPage(exchange: Exchange, request: ListRequest): Promise<Response> {
  const page = await pageOf(exchange, request);
  const held = new HeldValues(exchange);
  held.add(page.keys.reduce((bytes, { state }) => bytes + valueBytesOf(state), 0));
  const { prefixes, cursor, isPartial } = page;
  const others = { prefixes: prefixes.map(prefixText), ...endOf(cursor, isPartial) };
  const pieces = listPieces("keys", page.keys.values().map(listedJson), others);
  return longAnswer(exchange, 200, typedHeaders(exchange, "application/json"), pieces, held);
}

/** A page ends as soon as its response would get no slot. */
function expectSlots(exchange: Exchange, valueBytes: number): void {
  const held = new HeldValues(exchange);
  held.add(valueBytes);
  held.release();
}

function noteWork(exchange: Exchange, ...work: Parameters<typeof costOfPage>): void {
  const [partitions, keys] = work;
  const { bucket, query, services } = exchange;
  addCost(exchange, costOfPage(...work));
  // With prefix filters, a listing seeks only where its keys are.
  const isOfOneOwner =
    partitions > keys + 1 && keys <= OWNED_KEYS_MAX && isWholeGroup(query.bytes("prefix"));
  if (isOfOneOwner && !isGroupedName(bucket))
    services.admission.heavy.times.addGroupable(bucket, costOfPage(partitions - keys, 0, 0, 0));
}

/** `ann/` would be a group. `users/ann/` would share one partition with all users, and `ann:` would read them all. */
function isWholeGroup(prefix: Uint8Array = EMPTY_BYTES): boolean {
  return prefix.length > 1 && prefix.indexOf("/".charCodeAt(0)) === prefix.length - 1;
}

function listRequestOf(exchange: Exchange): ListRequest {
  const { query } = exchange;
  return {
    prefix: query.bytes("prefix") ?? EMPTY_BYTES,
    start: query.bytes("start") ?? EMPTY_BYTES,
    end: query.bytes("end") ?? EMPTY_BYTES,
    limit: Number(query.text("limit") ?? FIRST_PAGE.limit),
    cursor: query.text("cursor", "bad-cursor") ?? "",
    delimiter: query.bytes("delimiter") ?? EMPTY_BYTES,
    isReverse: query.viewFlag("reverse"),
    withValues: query.viewFlag("values"),
    onScanned: (...work) => noteWork(exchange, ...work),
    patienceMs: Math.min(
      HEAVY_PATIENCE_MS,
      beginByMsOf(exchange) - exchange.services.clock.monoMs(),
    ),
    signal: exchange.signal,
    expectRoomFor: (valueBytes) => expectSlots(exchange, valueBytes),
  };
}

async function* listLines(
  exchange: Exchange,
  request: ListRequest,
): AsyncGenerator<unknown, void, undefined> {
  const isLimited = exchange.query.text("limit") !== undefined;
  let cursor = request.cursor;
  let isPartial = false;
  do {
    exchange.grant?.requirePrefix(exchange.bucket, request.prefix);
    // A stream that has begun could report a refusal only by breaking off.
    const asked =
      cursor === request.cursor ? request : { ...request, cursor, patienceMs: Infinity };
    const page: ListPage = await pageOf(exchange, asked);
    if (page.cursor !== "" && page.cursor === cursor) {
      throw new HutchError("internal", "Cannot list: a page ends where it began");
    }
    yield* page.keys.values().map(listedJson);
    yield* page.prefixes.values().map((prefix) => ({ prefix: prefixText(prefix) }));
    cursor = page.cursor;
    isPartial ||= page.isPartial;
  } while (cursor !== "" && !isLimited);
  yield endOf(cursor, isPartial);
}

function endOf(cursor: string, isPartial: boolean): Record<string, unknown> {
  return { cursor, complete: cursor === "", partial: isPartial };
}

/** A prefix that is not UTF-8 cannot be a JSON string; it is marked by its form. */
function prefixText(prefix: Uint8Array): string | { readonly prefixB64: string } {
  return utf8Text(prefix) ?? { prefixB64: base64url(prefix) };
}

export function listedJson(listed: ListedKey): Record<string, unknown> {
  return {
    ...keyMember(listed.key),
    etag: `"${listed.etag}"`,
    size: listed.sizeBytes,
    expiresAt: listed.expiresAtMs === 0 ? null : rfc3339(listed.expiresAtMs),
    siblings: listed.siblingCount,
    ...stateMembers(listed),
  };
}

/** One value as it is; several as in the envelope, whose `siblings` then stand in place of their count. */
function stateMembers({ state }: ListedKey): Record<string, unknown> {
  if (state === undefined) return {};
  const [only, second] = state.siblings;
  if (only === undefined || second !== undefined) return envelopeJson(state, state.siblings);
  return { context: state.context, ...valueMembers(only) };
}
