/**
 * The response to a read, and to a write that asks for the representation.
 *
 *   nothing, or tombstones only     404, with a context that covers the tombstones, or no version
 *   one value                       200, raw; 206 the part of it that `Range` names
 *   several siblings                300, JSON envelope or multipart
 *   Accept: vnd.hutch.siblings      200, envelope, whatever there is
 *   ?resolve=lww, ?dot=             200, one of them, raw
 *   ?tombstones=drop                tombstones beside values are not shown
 */
import { BATCH_VERSION } from "../../base/encoding/batch-groups.ts";
import { HutchError } from "../../base/errors.ts";
import { wallMsOfHlc } from "../../causality/hlc.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type {
  BoundedResult,
  KeyState,
  ReadResult,
  ReplyCounts,
  Sibling,
} from "../../quorum/operation.ts";
import { preferredType, requireType, mediaTypeOf } from "../text/accept.ts";
import { RESOURCE_POLICY } from "../gate/cors.ts";
import { ageHeaders } from "../gate/hot-answers.ts";
import {
  type HeaderBlock,
  bytesAnswer,
  emptyAnswer,
  problemAnswer,
  noteTokensOff,
} from "./answers.ts";
import { httpDate, rfc3339 } from "../../base/text/dates.ts";
import type { Exchange } from "./exchange.ts";
import { HeaderScratch } from "./header-scratch.ts";
import { byteTextOf } from "../../redis/byte-text.ts";
import { type StoredVersion, failedStep } from "../request/preconditions.ts";
import { preconditionsOf } from "./headers.ts";
import { envelopeJson } from "./key-json.ts";
import { largeAnswer } from "./large-answer.ts";
import { takeRange } from "./ranges.ts";
import { Absence } from "../text/problem.ts";
import { jsonLinePieces } from "../text/json-pieces.ts";
import { multipartOf } from "../text/multipart.ts";
import { HeldValues, longAnswer, piecesOf, valueBytesOf } from "./streams.ts";
import { preconditionFailed } from "../../quorum/failed-condition.ts";
import { costOfState } from "../../quorum/call-cost.ts";
import { addCost } from "./request-cost.ts";

export const SIBLINGS_TYPE = "application/vnd.hutch.siblings+json";
const MULTIPART_TYPE = "multipart/mixed";
const JSON_TYPE = "application/json";
const ENVELOPE_TYPES = [JSON_TYPE, SIBLINGS_TYPE, MULTIPART_TYPE];
const UNTYPED = "application/octet-stream";
/**
 * Types that a browser only plays. It requests such a value again from a page that it generates,
 * which a sandbox forbids. Of several listed types it uses the last, so no comma is allowed.
 */
const PLAYED = /^(?:audio|video)\/[\w.+-]+(?:;[^,]*)?$/;
const VALUE_HEADERS = new HeaderScratch();
const BATCHED_BYTES_MAX = 64 * 1024;

/**
 * Serves `GET` and `HEAD`. Throws the errors for HTTP 406 and 412.
 *
 * @param bounded the origin of `result`, for a read with bounded staleness
 */
export function answerRead(
  exchange: Exchange,
  bucketN: number,
  result: ReadResult,
  consistency: Consistency,
  bounded?: BoundedResult,
): Response | Promise<Response> {
  addCost(exchange, costOfState(result));
  const headers = readHeaders(exchange, bucketN, result);
  if (bounded !== undefined) Object.assign(headers, ageHeaders(bounded));
  // It tells a client that its context is a condition, even for an absent key.
  if (consistency.level === "STRONG") headers["X-Fencing-Token"] ??= "0";
  exchange.readHeaders = headers;
  const notModified = checkConditions(exchange, result, headers);
  if (notModified !== undefined) return notModified;
  const response = answerState(exchange, result, headers);
  // `headers` is complete now, and of a plain request with one value the body is that value.
  if ((bounded ?? result).freshness >= 0)
    exchange.services.hotAnswers.offer(exchange, consistency, result, headers, bounded);
  return response;
}

/** In one literal, because this is the hot path. */
function readHeaders(exchange: Exchange, bucketN: number, result: ReadResult): HeaderBlock {
  const { replies } = result;
  const headers: HeaderBlock = {
    "Content-Type": UNTYPED,
    ETag: `"${result.etag}"`,
    "X-Causal-Context": result.context,
    "X-Replies": repliesText(replies),
    "X-Conflict-Mode": result.conflictMode,
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": RESOURCE_POLICY,
    "Accept-Ranges": "bytes",
    "X-Request-Id": exchange.id,
    "X-Node": exchange.services.kv.nodeId,
    "X-Batch": BATCH_VERSION,
  };
  noteTokensOff(exchange, headers);
  if (replies.n < bucketN) headers["X-Effective-N"] = String(replies.n);
  if (result.session !== "") headers["X-Session"] = result.session;
  if (result.readRepair !== "") headers["X-Read-Repair"] = result.readRepair;
  addStateHeaders(headers, result);
  return headers;
}

/** Most reads have the counts of the one before. */
let lastReplies = { n: -1, ok: 0, primary: 0, text: "" };

function repliesText({ n, ok, primary }: ReplyCounts): string {
  if (n !== lastReplies.n || ok !== lastReplies.ok || primary !== lastReplies.primary)
    lastReplies = { n, ok, primary, text: `n=${n}, ok=${ok}, primary=${primary}` };
  return lastReplies.text;
}

/** Adds the state headers that reads and writes share. */
export function addStateHeaders(headers: HeaderBlock, state: KeyState): void {
  if (state.siblings.length > 1) headers["X-Siblings"] = String(state.siblings.length);
  if (state.conflictDropped > 0) headers["X-Conflict-Dropped"] = String(state.conflictDropped);
  if (state.fencingToken !== undefined && state.fencingToken > 0)
    headers["X-Fencing-Token"] = String(state.fencingToken);
}

/**
 * Returns HTTP 304, or throws 412. Preconditions do not apply to an absent key, which is 404 (RFC
 * 9110, section 13.2.1).
 */
function checkConditions(
  exchange: Exchange,
  state: KeyState,
  headers: HeaderBlock,
): Response | undefined {
  const wanted = preconditionsOf(exchange);
  if (wanted === undefined) return undefined;
  const stored = storedVersionOf(state);
  if (stored.etag === "") return undefined;
  // One of several siblings may have arrived recently and still be older than the newest.
  const isDated = state.siblings.length === 1;
  const failed = failedStep(isDated ? wanted : { ...wanted, ifModifiedSince: undefined }, stored);
  if (failed === "none") return undefined;
  if (failed === "first")
    throw preconditionFailed(
      state,
      "Cannot read the key under the conditions of the request: it has another version",
    );
  delete headers["Content-Type"];
  headers["Last-Modified"] = lastModified(state.siblings[0]!);
  return new Response(null, { status: 304, headers });
}

export function storedVersionOf({ siblings, etag }: KeyState): StoredVersion {
  const isAbsent = siblings.every((sibling) => sibling.isDeleted);
  if (isAbsent) return { etag: "", modifiedMs: 0 };
  return { etag, modifiedMs: wallMsOfHlc(siblings[0]!.hlc) };
}

/** The body for `state`, with `headers` completed; 404 where there is nothing to show. */
export function answerState(
  exchange: Exchange,
  state: KeyState,
  headers: HeaderBlock,
): Response | Promise<Response> {
  const { accept } = exchange.head;
  if (exchange.server?.isBatch === true && !isDone(exchange) && !fitsIntoBatch(state))
    return emptyAnswer(exchange, 204, { "X-Send-Alone": "1" });
  if (exchange.hasQuery) {
    const chosen = chosenSibling(exchange, state);
    if (chosen !== undefined) return answerRaw(exchange, chosen, accept, headers);
  }
  const siblings = visibleSiblings(exchange, state);
  if (siblings.length === 0) return problemAnswer(exchange, absent(state));
  const only = siblings.length === 1 ? siblings[0]! : undefined;
  const isPlain = accept === null || accept === "*/*";
  if (only !== undefined && isPlain) return answerRaw(exchange, only, null, headers);
  const type = envelopeTypeOf(exchange, only, accept);
  if (type === "") return answerRaw(exchange, only!, accept, headers);
  return answerEnvelope(exchange, state, siblings, type, headers);
}

/** A batch holds all its responses in memory. */
function fitsIntoBatch(state: KeyState): boolean {
  return state.siblings.every(({ large }) => !large) && valueBytesOf(state) <= BATCHED_BYTES_MAX;
}

/** Empty if the key is absent. Tombstones are dropped if the reader requests that. */
function visibleSiblings(exchange: Exchange, state: KeyState): readonly Sibling[] {
  const { siblings } = state;
  if (siblings.length === 1 && !siblings[0]!.isDeleted) return siblings;
  const live = siblings.filter((sibling) => !sibling.isDeleted);
  if (live.length === 0) return live;
  const isDropping = exchange.query.text("tombstones") === "drop";
  return isDropping ? live : siblings;
}

/**
 * `?dot=` and `?resolve=lww`. The newest version of all decides; when it is a tombstone, the key is
 * deleted.
 */
function chosenSibling(exchange: Exchange, state: KeyState): Sibling | undefined {
  const { query } = exchange;
  const dot = query.text("dot");
  if (dot !== undefined) {
    const named = state.siblings.find((sibling) => sibling.dot === dot);
    if (named === undefined)
      throw notFound(state, `Cannot read sibling "${dot.slice(0, 64)}": the key has no such value`);
    if (named.isDeleted) throw notFound(state, "The sibling is a tombstone", true);
    return named;
  }
  const resolve = query.text("resolve");
  if (resolve === undefined) return undefined;
  if (resolve !== "lww") {
    throw new HutchError("bad-request", `Cannot resolve by "${resolve.slice(0, 32)}": want lww`);
  }
  const newest = visibleSiblings(exchange, state)[0];
  if (newest?.isDeleted === true)
    throw notFound(state, "The newest sibling is a tombstone, older ones hold values", true);
  return newest;
}

/** @param isDeletion whether the chosen sibling is a tombstone; `X-Siblings` says that there are others */
function notFound(state: KeyState, detail: string, isDeletion = false): HutchError {
  const data = { ...dataOf(state), ...(isDeletion && { tombstone: true }) };
  return new HutchError("key-not-found", detail, { data });
}

function absent(state: KeyState): Absence {
  const detail = state.isTombstone ? "The key is deleted or expired" : "The key is not there";
  return new Absence(detail, dataOf(state));
}

function dataOf(state: KeyState): Record<string, unknown> {
  return {
    ...(state.context === "" ? {} : { context: state.context }),
    ...(state.isTombstone ? { tombstone: true } : {}),
  };
}

/** "" where the client wants the `only` value as it is; several values need an envelope. */
function envelopeTypeOf(
  exchange: Exchange,
  only: Sibling | undefined,
  accept: string | null,
): string {
  if (only !== undefined) {
    const own = mediaTypeOf(only.contentType) || UNTYPED;
    const type = preferredType(accept, [own, SIBLINGS_TYPE, MULTIPART_TYPE]);
    return type === SIBLINGS_TYPE || type === MULTIPART_TYPE ? type : "";
  }
  if (!isDone(exchange)) return requireType(accept, ENVELOPE_TYPES);
  return preferredType(accept, ENVELOPE_TYPES) ?? JSON_TYPE;
}

/** A write was done already when its representation is made: it is never refused for its form. */
function isDone({ method }: Exchange): boolean {
  return method === "PUT" || method === "PATCH";
}

function answerEnvelope(
  exchange: Exchange,
  state: KeyState,
  siblings: readonly Sibling[],
  type: string,
  headers: HeaderBlock,
): Response | Promise<Response> {
  const status = siblings.length === 1 || type === SIBLINGS_TYPE ? 200 : 300;
  headers["Last-Modified"] = lastModified(siblings[0]!);
  delete headers["Accept-Ranges"];
  const held = new HeldValues(exchange);
  if (!isDone(exchange)) held.add(valueBytesOf(state));
  if (type === MULTIPART_TYPE) {
    const { boundary, body } = multipartOf(siblings, exchange.services.random);
    headers["Content-Type"] = `${MULTIPART_TYPE}; boundary=${boundary}`;
    return longAnswer(exchange, status, headers, piecesOf(body), held);
  }
  headers["Content-Type"] = type;
  const envelope = envelopeJson(state, siblings);
  return longAnswer(exchange, status, headers, jsonLinePieces(envelope), held);
}

/** A value as it was stored. A browser must not run it under our origin, whatever type it claims. */
function answerRaw(
  exchange: Exchange,
  sibling: Sibling,
  accept: string | null,
  headers: HeaderBlock,
): Response | Promise<Response> {
  if (!isDone(exchange)) exchange.services.values.requireMemory(sibling.value.length);
  if (sibling.contentType !== "") {
    if (accept !== null && !isDone(exchange))
      requireStoredType(accept, mediaTypeOf(sibling.contentType));
    headers["Content-Type"] = sibling.contentType;
    if (!PLAYED.test(sibling.contentType)) headers["Content-Security-Policy"] = "sandbox";
    // Content that a browser would run or show is withheld even from other origins of the same
    // site.
    headers["Cross-Origin-Resource-Policy"] = "same-origin";
  }
  headers["Last-Modified"] = lastModified(sibling);
  if (sibling.contentEncoding !== "")
    headers["Content-Encoding"] = headers["X-Stored-Encoding"] = sibling.contentEncoding;
  if (sibling.expiresAtMs !== 0) headers["X-Expires-At"] = rfc3339(sibling.expiresAtMs);
  for (const [name, value] of sibling.meta) headers[`X-Meta-${name}`] = byteTextOf(value);
  const { value, large } = sibling;
  if (large !== undefined) return largeAnswer(exchange, large, headers);
  const range = takeRange(exchange, headers, value.length);
  if (range === undefined) return bytesAnswer(exchange, 200, value, headers, VALUE_HEADERS);
  return bytesAnswer(exchange, 206, value.subarray(range.start, range.end), headers);
}

/** Clients send these two types by default, so they say nothing about the value. */
function requireStoredType(accept: string, type: string): void {
  if (type !== "text/plain" && type !== UNTYPED) requireType(accept, [type]);
}

function lastModified(sibling: Sibling): string {
  return httpDate(wallMsOfHlc(sibling.hlc));
}
