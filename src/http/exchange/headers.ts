/**
 * What the headers of a request, or their twins in the query, ask for. Parsed by hand because every request passes
 * here; `header-schema.ts` says the same as a schema and a property test holds the two equal.
 *
 *   header               twin                 header               twin
 *   X-Consistency        consistency          X-TTL                ttl
 *   X-Causal-Context     context              X-Expires-At         expires-at
 *   X-Session            session              X-Meta-<name>        meta-<name>
 *   X-Timeout            timeout              Content-Type         content-type
 *   If-Match             if-match             Content-Encoding     content-encoding
 *   If-None-Match        if-none-match        Idempotency-Key      idempotency-key
 *   X-Max-Staleness      max-staleness        X-Replace-Crdt       replace-crdt
 *   If-Modified-Since, If-Unmodified-Since, X-Attempt          without a twin
 *
 * A header wins over its twin; a twin is then not looked at.
 */
import { HutchError, attempt } from "../../base/errors.ts";
import { NO_METADATA } from "../../causality/payload.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import {
  type Condition,
  DEFAULT_EXPIRY,
  type Expiry,
  type Metadata,
  NO_CONDITION,
  type WriteDraft,
  type ReadRequest,
  type WriteRequest,
  emptyWrite,
} from "../../quorum/operation.ts";
import { consistencyFor } from "../../quorum/parse-consistency.ts";
import type { Exchange } from "./exchange.ts";
import { ignoreIfGiven } from "./ignored.ts";
import {
  CURL_DEFAULT_TYPE,
  checkContentEncoding,
  checkContentType,
  checkContextLength,
  checkIdempotencyKey,
  checkMetadata,
  isMetadataName,
  parseEtags,
  parseExpiresAt,
  parseMaxStaleness,
  parseTimeout,
  parseTtl,
  textOfHeader,
} from "../request/header-values.ts";
import { DEFAULT_HTTP_LIMITS } from "../request/limits.ts";
import { type Preconditions, singleCondition } from "../request/preconditions.ts";
import { parseSwitch } from "../../base/text/spellings.ts";
import { parseHttpDate } from "../../base/text/dates.ts";

const META_PREFIX = "x-meta-";
const META_TWIN_PREFIX = "meta-";
/** Operations that may take longer than this need a longer silence than the server's `idleTimeout` allows. */
const SILENCE_MS = 8000;

/** The options of a read. */
export function readRequestOf(exchange: Exchange, bucket: string): ReadRequest {
  return observed(exchange, optionsOf(exchange, bucket));
}

/** The staleness bound of a GET; `undefined` for none. */
export function maxStalenessOf(exchange: Exchange): number | undefined {
  const { head, hasQuery } = exchange;
  const text = head.maxStaleness ?? (hasQuery ? exchange.query.text("max-staleness") : undefined);
  return text === undefined ? undefined : parseMaxStaleness(text);
}

/** The options that reads and writes share. */
function optionsOf(exchange: Exchange, bucket: string): ReadRequest {
  return {
    consistency: consistencyOf(exchange, bucket),
    timeoutMs: timeoutOf(exchange),
    session: sessionOf(exchange),
    trace: undefined,
    waits: undefined,
  };
}

/** If slow requests are logged or traced, the operation's waits are recorded. */
export function observed<Request extends ReadRequest>(
  exchange: Exchange,
  request: Request,
): Request {
  if (exchange.tellingMs < Infinity) request.waits = exchange;
  if (exchange.span !== undefined) request.trace = exchange.span.context;
  return request;
}

/** The options of a write. Everything in the header block is checked before its body is read. */
export function writeRequestOf(
  exchange: Exchange,
  bucket: string,
  kind: WriteRequest["kind"],
): WriteDraft {
  const { consistency, timeoutMs, session } = optionsOf(exchange, bucket);
  const request = emptyWrite(kind, consistency, timeoutMs);
  request.session = session;
  request.caller = exchange;
  request.needsBucket = exchange.needsBucket;
  if (kind === "put") request.contentType = contentTypeOf(exchange);
  addOptions(exchange, request);
  return observed(exchange, request);
}

/** Adds the options that only writes have. */
function addOptions(exchange: Exchange, request: WriteDraft): void {
  const { kind } = request;
  const { mayHaveRareOptions } = exchange;
  if (kind !== "delete") request.expiry = expiryOf(exchange);
  if (kind === "patch" && mayHaveRareOptions) refuseMetadata(exchange);
  if (kind === "put" && mayHaveRareOptions) {
    const encoding = exchange.option("content-encoding", "content-encoding");
    request.contentEncoding = checkContentEncoding(encoding ?? "");
    request.meta = metadataOf(exchange);
    request.replacesCrdt = replacesCrdtOf(exchange, false);
  }
  request.context = contextOf(exchange);
  request.condition = conditionOf(exchange);
  request.idempotencyKey = idempotencyKeyOf(exchange);
  if (request.idempotencyKey !== "") request.isFirstAttempt = exchange.head.isFirstAttempt;
}

export function replacesCrdtOf(exchange: Exchange, byDefault: boolean): boolean {
  const text = exchange.option("x-replace-crdt", "replace-crdt");
  if (!text) return byDefault;
  const isOn = parseSwitch(text);
  if (isOn !== undefined) return isOn;
  throw new HutchError(
    "bad-request",
    `Cannot use X-Replace-Crdt "${text.slice(0, 32)}": want true or false`,
  );
}

export function consistencyOf(exchange: Exchange, bucket: string): Consistency {
  const { kv } = exchange.services;
  return consistencyFor(
    exchange.head.consistency ?? exchange.twin("consistency", "bad-consistency"),
    kv.buckets.properties(bucket),
    kv.keys.effectiveN(bucket),
  );
}

/** @param defaultMsMin for a bulk job, which waits longer than `request-timeout` */
export function timeoutOf(exchange: Exchange, defaultMsMin = 0): number {
  const { requestTimeoutMs, requestTimeoutMsMax } = exchange.services.limits;
  const text = exchange.head.timeout ?? exchange.twin("timeout", "bad-timeout");
  // A client cannot know that the limit was lowered, so a timeout that other nodes take is shortened to it.
  const takenMsMax = Math.max(requestTimeoutMsMax, DEFAULT_HTTP_LIMITS.requestTimeoutMsMax);
  const timeoutMs =
    text === undefined ? Math.max(requestTimeoutMs, defaultMsMin) : parseTimeout(text, takenMsMax);
  return leftOf(exchange, Math.min(timeoutMs, requestTimeoutMsMax));
}

export function hasOwnTimeout(exchange: Exchange): boolean {
  return (exchange.head.timeout ?? exchange.twin("timeout", "bad-timeout")) !== undefined;
}

/**
 * The timeout that remains after waiting for admission. The server must not close the connection
 * meanwhile.
 */
function leftOf(exchange: Exchange, timeoutMs: number): number {
  // A batch takes several timeouts if its operations wait for each other, so the idle timeout is never shortened.
  const silenceMs = Math.max(timeoutMs + 5000, exchange.services.limits.idleTimeoutMs);
  if (timeoutMs > SILENCE_MS) exchange.allowSilence(Math.ceil(silenceMs / 1000));
  return exchange.queuedMs === 0
    ? timeoutMs
    : Math.max(1, Math.ceil(timeoutMs - exchange.queuedMs));
}

/** `undefined` if the request has no preconditions. */
export function preconditionsOf(exchange: Exchange): Preconditions | undefined {
  const { isPlainRead, hasOnlyCommonOptions } = exchange.head;
  if ((isPlainRead || hasOnlyCommonOptions) && !exchange.hasQuery) return undefined;
  const ifMatch = exchange.option("if-match", "if-match");
  const ifNoneMatch = exchange.option("if-none-match", "if-none-match");
  const { method } = exchange.request;
  const isRead = method === "GET" || method === "HEAD";
  const wanted: Preconditions = {
    ifMatch: ifMatch === undefined ? undefined : parseEtags(ifMatch, false),
    ifNoneMatch: ifNoneMatch === undefined ? undefined : parseEtags(ifNoneMatch, true),
    ifUnmodifiedSince: dateOf(exchange, "if-unmodified-since"),
    ifModifiedSince: isRead ? dateOf(exchange, "if-modified-since") : undefined,
  };
  return Object.values(wanted).every((one) => one === undefined) ? undefined : wanted;
}

function dateOf(exchange: Exchange, header: string): number | undefined {
  const text = exchange.header(header);
  return text === null ? undefined : parseHttpDate(text, exchange.services.clock.wallMs());
}

/** The condition of a write. One that needs a read of the stored version is left on the exchange. */
function conditionOf(exchange: Exchange): Condition {
  const wanted = preconditionsOf(exchange);
  const condition = wanted === undefined ? NO_CONDITION : singleCondition(wanted);
  if (condition === undefined) exchange.preconditions = wanted;
  return condition ?? NO_CONDITION;
}

/** Refuses bad level, timeout and session of a request over many keys, which has no single read to refuse them. */
export function checkOptions(exchange: Exchange, bucket: string): void {
  consistencyOf(exchange, bucket);
  timeoutOf(exchange);
  checkSession(exchange);
}

/** Refuses a session that is no token. */
export function checkSession(exchange: Exchange): void {
  const session = sessionOf(exchange);
  if (session !== "") exchange.services.kv.keys.checkSession(session);
}

export function sessionOf(exchange: Exchange): string {
  return exchange.head.session ?? exchange.twin("session", "bad-session") ?? "";
}

/** The type that `curl -d` sends counts as not given, so the twin holds beside it. */
function contentTypeOf(exchange: Exchange): string {
  const { contentType } = exchange.head;
  const isGiven = contentType !== "" && contentType !== CURL_DEFAULT_TYPE;
  const twin = !isGiven && exchange.hasQuery ? exchange.query.text("content-type") : undefined;
  return checkContentType(twin ?? contentType);
}

function contextOf(exchange: Exchange): string {
  const context = exchange.head.context ?? exchange.twin("context", "bad-context") ?? "";
  return checkContextLength(context, exchange.services.limits.contextBytesMax);
}

function expiryOf(exchange: Exchange): Expiry {
  const ttl = exchange.head.ttl ?? exchange.twin("ttl", "bad-ttl");
  const expiresAt = exchange.mayHaveRareOptions
    ? exchange.option("x-expires-at", "expires-at", "bad-ttl")
    : undefined;
  if (ttl !== undefined && expiresAt !== undefined) {
    throw new HutchError(
      "bad-ttl",
      "Cannot use both X-TTL and X-Expires-At; send only one of them",
    );
  }
  if (ttl !== undefined) return parseTtl(ttl, exchange.services.clock.wallMs());
  if (expiresAt === undefined) return DEFAULT_EXPIRY;
  return parseExpiresAt(expiresAt, exchange.services.clock.wallMs());
}

/** The expiry of the plain puts of a request with many writes. One that is invalid is named, and refuses nothing. */
export function defaultExpiryOf(exchange: Exchange): Expiry {
  const expiry = attempt(HutchError, () => expiryOf(exchange));
  if (expiry === undefined) ignoreExpiry(exchange);
  return expiry ?? DEFAULT_EXPIRY;
}

/** For a write that does not take the expiry of its request, as a patch or an exported record. */
export function ignoreExpiry(exchange: Exchange): void {
  ignoreIfGiven(exchange, "x-ttl", "ttl");
  ignoreIfGiven(exchange, "x-expires-at", "expires-at");
}

export function idempotencyKeyOf(exchange: Exchange): string {
  const text = exchange.head.idempotencyKey ?? exchange.twin("idempotency-key");
  return text === undefined ? "" : checkIdempotencyKey(text);
}

/** A CRDT has many writers, so metadata would belong to none of them. */
function refuseMetadata(exchange: Exchange): void {
  if (metadataOf(exchange).length > 0)
    throw new HutchError(
      "bad-request",
      "Cannot keep metadata with a change; send X-Meta-... with a PUT, or use a field of the value",
    );
}

/** In the order that the header block and the query have; a name that both have is the header's. */
function metadataOf(exchange: Exchange): Metadata {
  let meta: [string, string][] | undefined;
  exchange.request.headers.forEach((value, header) => {
    if (!header.startsWith(META_PREFIX)) return;
    meta ??= [];
    meta.push([header.slice(META_PREFIX.length), textOrRefuse(header, value)]);
  });
  if (exchange.hasQuery) meta = withTwins(exchange, meta);
  if (meta === undefined) return NO_METADATA;
  return checkMetadata(meta, exchange.services.limits.metadataBytesMax);
}

function withTwins(
  exchange: Exchange,
  fromHeaders: [string, string][] | undefined,
): [string, string][] | undefined {
  let meta = fromHeaders;
  for (const parameter of exchange.query.names()) {
    if (!parameter.startsWith(META_TWIN_PREFIX)) continue;
    const name = parameter.slice(META_TWIN_PREFIX.length).toLowerCase();
    // An invalid header name is refused below, together with all names.
    if (isMetadataName(name) && exchange.header(META_PREFIX + name) !== null) continue;
    meta ??= [];
    meta.push([name, exchange.query.text(parameter)!]);
  }
  return meta;
}

function textOrRefuse(header: string, value: string): string {
  const text = textOfHeader(value);
  if (text !== undefined) return text;
  throw new HutchError("bad-request", `Cannot use the value of ${header}: want UTF-8`);
}
