/**
 * One key: `GET`, `HEAD`, `PUT`, `PATCH`, `DELETE` under `/v1/kv` and `/v1/kv64`, and `POST` with a
 * generated key.
 *
 * The hot path. A read that the node can serve from memory passes here without a promise; options
 * are parsed only where the request has them; the header block of a response is one literal.
 */
import { HutchError } from "../../base/errors.ts";
import { base64url, utf8 } from "../../base/bytes.ts";
import { isRewrittenInPath, keyInPath } from "../../base/text/key-in-path.ts";
import type {
  BoundedResult,
  KeyState,
  WriteDraft,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
  BucketProperties,
} from "../../quorum/operation.ts";
import { WHOLE_VALUE_BYTES_MAX, wholeBytesMax } from "../../quorum/whole-value.ts";
import { type HeaderBlock, emptyAnswer, jsonAnswer } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import {
  maxStalenessOf,
  readRequestOf,
  replacesCrdtOf,
  writeRequestOf,
} from "../exchange/headers.ts";
import { answerWhen } from "../exchange/late-answer.ts";
import { pinnedCondition } from "../request/preconditions.ts";
import { keyMember } from "../text/problem.ts";
import type { Handler, Method } from "../exchange/route.ts";
import { allowedKey, base64KeyOf, bucketOf, textKeyOf } from "../exchange/key-path.ts";
import { answerRead, answerState, storedVersionOf } from "../exchange/read-answer.ts";
import { beginOperation, endOperation, restartOperation } from "../exchange/request-times.ts";
import { emptyWriteAnswer, mayRead, prefers, writeHeaders } from "../exchange/write-answer.ts";
import { receivedChange } from "./change-body.ts";
import { SHORT_BYTES_MAX, writeLongBody } from "./large-body.ts";
import { refuseNewKey } from "./new-key.ts";
import { pacedRewrite } from "./paced-rewrite.ts";
import { JSON_COPIES } from "../request/body-room.ts";
import { raisesValues, raisesWholeValues } from "../request/limits.ts";
import type { Random } from "../../ports/random.ts";

const KV = "/v1/kv/";
const KV64 = "/v1/kv64/";

/** Handles the request's key. Its bucket is in the exchange. */
type KeyHandler = (exchange: Exchange, key: Uint8Array) => Response | Promise<Response>;

/** With the key as text in the path. A caller who may not touch a key does not make it a hot one either. */
export function onKey(method: Method, handle: KeyHandler): Handler {
  return (exchange) => {
    bucketOf(exchange, KV);
    const key = textKeyOf(exchange);
    exchange.services.hotKeys.see(method, exchange.url);
    return handle(exchange, key);
  };
}

/** The same with a key of any bytes, in base64url. */
export function onKey64(method: Method, handle: KeyHandler): Handler {
  return (exchange) => {
    bucketOf(exchange, KV64);
    const key = base64KeyOf(exchange);
    exchange.services.hotKeys.see(method, exchange.url);
    return handle(exchange, key);
  };
}

export function getKey(exchange: Exchange, key: Uint8Array): Response | Promise<Response> {
  const { bucket, services } = exchange;
  const { kv } = services;
  beginOperation(exchange, "read");
  const properties = kv.buckets.properties(bucket);
  const request = readRequestOf(exchange, bucket);
  if (exchange.hasQuery && exchange.query.viewFlag("explain")) return explain(exchange, key);
  const maxStalenessMs = maxStalenessOf(exchange);
  if (maxStalenessMs !== undefined && request.session === "") {
    const bounded = kv.keys.readBounded(bucket, key, request, maxStalenessMs);
    const answer = (settled: BoundedResult): Response | Promise<Response> =>
      answerOf(exchange, properties.n, request, settled.result, settled);
    return bounded instanceof Promise ? bounded.then(answer) : answer(bounded);
  }
  const result = kv.keys.read(bucket, key, request);
  return result instanceof Promise
    ? answerWhen(exchange, result, (settled) => answerOf(exchange, properties.n, request, settled))
    : answerOf(exchange, properties.n, request, result);
}

function answerOf(
  exchange: Exchange,
  bucketN: number,
  { consistency }: ReadRequest,
  result: ReadResult,
  bounded?: BoundedResult,
): Response | Promise<Response> {
  const { counters } = exchange.services;
  endOperation(exchange);
  // No replica has replied to a read that is served from memory.
  if (bounded === undefined || bounded.freshness < 0) counters.replied(consistency, result.replies);
  counters.siblings.record(result.siblings.length);
  return answerRead(exchange, bucketN, result, consistency, bounded);
}

async function explain(exchange: Exchange, key: Uint8Array): Promise<Response> {
  const explanation = await exchange.services.kv.keys.explain(exchange.bucket, key);
  return jsonAnswer(exchange, { ...keyMember(key), ...explanation });
}

/** @param overwritesCrdt whether a write without a condition replaces a CRDT by default */
export async function writeKey(
  exchange: Exchange,
  key: Uint8Array,
  overwritesCrdt: boolean = false,
): Promise<Response> {
  const { bucket, services } = exchange;
  const { kv, bodies, room, limits } = services;
  const properties = kv.buckets.properties(bucket);
  beginOperation(exchange, "write");
  const request = writeRequestOf(exchange, bucket, "put");
  if (exchange.preconditions !== undefined) await pinCondition(exchange, key, request);
  if (overwritesCrdt && request.condition.kind === "none")
    request.replacesCrdt = replacesCrdtOf(exchange, true);
  if (key.length > limits.keyBytesMax) await refuseNewKey(exchange, bucket, key);
  if (properties.valueBytesMax > WHOLE_VALUE_BYTES_MAX && mayBeLong(exchange)) {
    const result = await writeLongBody(exchange, key, request, properties);
    return answerPut(exchange, properties, request, result);
  }
  const bytesMax = wholeBytesMax(properties);
  const takenBytes = room.takeFor(exchange, bytesMax);
  try {
    request.value = await bodies.read(exchange, bytesMax, raisesValues(bucket));
    restartOperation(exchange);
    return answerPut(exchange, properties, request, await kv.keys.write(bucket, key, request));
  } finally {
    room.releaseFor(exchange, takenBytes);
  }
}

function answerPut(
  exchange: Exchange,
  properties: BucketProperties,
  request: WriteRequest,
  result: WriteResult,
): Response | Promise<Response> {
  endOperation(exchange);
  exchange.services.counters.acknowledged(request.consistency, result.acks);
  const headers = writeHeaders(exchange, properties, result, request);
  if (!prefers(exchange, "representation") || !mayRead(exchange)) return emptyWriteAnswer(headers);
  const applied = { "Preference-Applied": "return=representation" };
  return answerWritten(exchange, result.state, headers, applied);
}

/**
 * Responds with the key's state after the write. The write is done, so anything that cannot be
 * shown is omitted without an error.
 */
async function answerWritten(
  exchange: Exchange,
  state: KeyState,
  headers: HeaderBlock,
  ifShown: HeaderBlock = {},
): Promise<Response> {
  if (state.siblings.every(({ isDeleted }) => isDeleted)) return emptyWriteAnswer(headers);
  try {
    return await answerState(exchange, state, { ...headers, ...ifShown });
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    return emptyWriteAnswer(headers);
  }
}

function mayBeLong({ head }: Exchange): boolean {
  return head.contentLength < 0 || head.contentLength > SHORT_BYTES_MAX;
}

/** Responds with the updated value, unless it is empty or the client is not to get it. */
export async function patchKey(exchange: Exchange, key: Uint8Array): Promise<Response> {
  const { bucket, services } = exchange;
  const { kv, room, counters, limits } = services;
  const properties = kv.buckets.properties(bucket);
  beginOperation(exchange, "write");
  const request = writeRequestOf(exchange, bucket, "patch");
  if (exchange.preconditions !== undefined) await pinCondition(exchange, key, request);
  if (key.length > limits.keyBytesMax) await refuseNewKey(exchange, bucket, key);
  const valueBytesMax = wholeBytesMax(properties);
  const change = async (): Promise<WriteResult> => {
    request.value = await receivedChange(exchange, valueBytesMax);
    restartOperation(exchange);
    return pacedRewrite(exchange, { bucket, key }, request, (inTurn) =>
      kv.keys.write(bucket, key, inTurn),
    );
  };
  const result = await room.within(exchange, valueBytesMax, change, JSON_COPIES);
  endOperation(exchange);
  counters.acknowledged(request.consistency, result.acks);
  const headers = writeHeaders(exchange, properties, result, request);
  const isMinimal = prefers(exchange, "minimal");
  if (isMinimal) headers["Preference-Applied"] = "return=minimal";
  if (isMinimal || !mayRead(exchange)) return emptyWriteAnswer(headers);
  return answerWritten(exchange, result.state, headers);
}

export async function removeKey(exchange: Exchange, key: Uint8Array): Promise<Response> {
  const { bucket, services } = exchange;
  const { kv, counters } = services;
  const properties = kv.buckets.properties(bucket);
  beginOperation(exchange, "delete");
  const request = writeRequestOf(exchange, bucket, "delete");
  if (exchange.preconditions !== undefined) await pinCondition(exchange, key, request);
  const result = await kv.keys.write(bucket, key, request);
  endOperation(exchange);
  counters.acknowledged(request.consistency, result.acks);
  return emptyWriteAnswer(writeHeaders(exchange, properties, result, request));
}

/**
 * Dates, and two tags at once, are evaluated against the stored version. The write then requires
 * that version to be unchanged.
 */
async function pinCondition(
  exchange: Exchange,
  key: Uint8Array,
  request: WriteDraft,
): Promise<void> {
  const { bucket, services, preconditions } = exchange;
  const read = { ...readRequestOf(exchange, bucket), isValueUnused: true };
  const state = await services.kv.keys.read(bucket, key, read);
  request.condition = pinnedCondition(preconditions!, storedVersionOf(state));
}

/** A new key for every request, or one key for all retries of a request that has an `Idempotency-Key`. */
export async function postKey(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, KV);
  const { kv, bodies, room } = exchange.services;
  const properties = kv.buckets.properties(bucket);
  const request = writeRequestOf(exchange, bucket, "put");
  const { ifMatch, ifNoneMatch } = exchange.preconditions ?? {};
  if (request.condition.kind !== "none" || (ifMatch ?? ifNoneMatch) !== undefined) {
    throw new HutchError("bad-request", "Cannot use a condition with a key that is not made yet");
  }
  const valueBytesMax = wholeBytesMax(properties);
  const [key, result] = await room.within(exchange, valueBytesMax, async () => {
    const remedy = raisesWholeValues(bucket, valueBytesMax);
    request.value = await bodies.read(exchange, valueBytesMax, remedy);
    return (request.idempotencyKey === "" ? writeNewKey : writeIdempotentKey)(exchange, request);
  });
  return emptyAnswer(exchange, 201, {
    ...writeHeaders(exchange, properties, result, request),
    Location: locationOf(bucket, key),
  });
}

function locationOf(bucket: string, key: string): string {
  if (isRewrittenInPath(key)) return `${KV64}${bucket}/${base64url(utf8(key))}`;
  return `${KV}${bucket}/${keyInPath(key)}`;
}

type WrittenKey = readonly [key: string, result: WriteResult];

async function writeNewKey(exchange: Exchange, request: WriteRequest): Promise<WrittenKey> {
  const { clock, random } = exchange.services;
  return writeServerKey(exchange, timeOrderedKey(clock.wallMs(), random), request);
}

/**
 * A retried write is recognised by its idempotency key and gets the first response, whatever the
 * condition says. If the key exists although its idempotency record has expired, it belongs to an
 * earlier use, and the condition protects it from being overwritten.
 */
async function writeIdempotentKey(exchange: Exchange, request: WriteRequest): Promise<WrittenKey> {
  const onlyNew: WriteRequest = { ...request, condition: { kind: "if-none-match", etags: "*" } };
  for (let generation = 0; generation < GENERATIONS_MAX; generation++) {
    const key = `idem-${generation}-${request.idempotencyKey}`;
    try {
      return await writeServerKey(exchange, key, onlyNew);
    } catch (thrown) {
      if (!(thrown instanceof HutchError && thrown.code === "precondition-failed")) throw thrown;
    }
  }
  throw new HutchError(
    "idempotency-mismatch",
    `Cannot make a key for Idempotency-Key "${request.idempotencyKey}": ${GENERATIONS_MAX} ` +
      "keys were made for it already",
  );
}

async function writeServerKey(
  exchange: Exchange,
  generated: string,
  request: WriteRequest,
): Promise<WrittenKey> {
  const prefix = exchange.query.text("prefix") ?? "";
  const key = prefix + generated;
  const allowed = allowedKey(exchange, utf8(key));
  if (prefix !== "" && allowed.length > exchange.services.limits.keyBytesMax)
    await refuseNewKey(exchange, exchange.bucket, allowed);
  return [key, await exchange.services.kv.keys.write(exchange.bucket, allowed, request)];
}

// Keys that the server makes for `POST /v1/kv/{bucket}`. Without `Idempotency-Key`: 48 bits of
// time, then 80 random ones, in Crockford's base 32, so that keys sort by time.
//
//   01jd7t3v9k  x2m8q4r6t0w1y3z5
//   time        random
//
// With it the key is a function of it, so a retry, on whichever node, writes the same key and meets
// its first attempt there: `idem-{generation}-{Idempotency-Key}`. The generation goes up when the
// record of that attempt has expired and a client uses the same string for a new write; the old
// value stays.
const DIGITS = "0123456789abcdefghjkmnpqrstvwxyz";
const TIME_DIGITS = 10;
const RANDOM_DIGITS = 16;
/** New uses of one `Idempotency-Key` after ten minutes each; then the client has to think of another. */
const GENERATIONS_MAX = 8;

function timeOrderedKey(wallMs: number, random: Random): string {
  let key = "";
  for (let rest = wallMs; key.length < TIME_DIGITS; rest = Math.floor(rest / 32))
    key = DIGITS[rest % 32]! + key;
  for (const byte of random.bytes(RANDOM_DIGITS)) key += DIGITS[byte & 31]!;
  return key;
}
