/**
 * The responses that every route may give: JSON, empty, or a problem. All carry `X-Request-Id` and
 * `X-Node`.
 */
import { TOKENS_HEADER, TOKENS_OFF } from "../../base/tokens-off.ts";
import { BATCH_VERSION } from "../../base/encoding/batch-groups.ts";
import { utf8 } from "../../base/bytes.ts";
import { ClientAborted, endsConnection } from "../request/body-reader.ts";
import type { Exchange } from "./exchange.ts";
import type { HttpServices } from "./services.ts";
import type { HeaderScratch } from "./header-scratch.ts";
import { RESOURCE_POLICY } from "../gate/cors.ts";
import {
  type ProblemDocument,
  causeFields,
  problemDocument,
  problemHeaders,
  withRedisError,
} from "../text/problem.ts";
import { endOperation } from "./request-times.ts";
import { kindOf } from "../../quorum/bucket-kind.ts";
import { lateBody } from "./late-body.ts";

/** A header block in the making; names in their own case, each once. */
export type HeaderBlock = Record<string, string>;

/**
 * The headers of every response. Without a directive, a browser caches it for a tenth of its age
 * (RFC 9111, 4.2.2).
 */
export function baseHeaders(exchange: Exchange): HeaderBlock {
  const headers: HeaderBlock = {
    "Cache-Control": "no-store",
    "Cross-Origin-Resource-Policy": RESOURCE_POLICY,
    "X-Request-Id": exchange.id,
    "X-Node": exchange.services.kv.nodeId,
    "X-Batch": BATCH_VERSION,
  };
  noteTokensOff(exchange, headers);
  return headers;
}

export function noteTokensOff({ services }: Exchange, headers: HeaderBlock): void {
  if (services.access === undefined) headers[TOKENS_HEADER] = TOKENS_OFF;
}

/**
 * A body with its length. The length is set for `HEAD` too, whose body the framework drops.
 *
 * @param scratch a header block that similar responses share
 */
export function bytesAnswer(
  exchange: Exchange,
  status: number,
  body: Uint8Array | string,
  headers: HeaderBlock,
  scratch?: HeaderScratch,
): Response {
  if (exchange.method === "HEAD") {
    headers["Content-Length"] = String(typeof body === "string" ? utf8(body).length : body.length);
    return new Response(null, { status, headers });
  }
  exchange.services.largeAnswers.watch(exchange, body.length);
  const isLate =
    exchange.isAsynchronous && exchange.isFromSocket && exchange.server?.isBatch !== true;
  // A view is copied here, before anything can change the bytes under it.
  const sent = isLate ? lateBody(body) : body;
  return new Response(sent as Uint8Array<ArrayBuffer> | string | ReadableStream, {
    status,
    headers: scratch?.of(headers) ?? headers,
  });
}

export function jsonAnswer(
  exchange: Exchange,
  body: unknown,
  status = 200,
  headers: HeaderBlock = {},
): Response {
  return bytesAnswer(exchange, status, `${JSON.stringify(body)}\n`, {
    ...typedHeaders(exchange, "application/json"),
    ...headers,
  });
}

/** The headers of a response whose type browsers must not sniff. */
export function typedHeaders(exchange: Exchange, type: string): HeaderBlock {
  return {
    "Content-Type": type,
    "X-Content-Type-Options": "nosniff",
    ...baseHeaders(exchange),
  };
}

/** The headers of an event stream. */
export function eventHeaders(exchange: Exchange, type: string): HeaderBlock {
  // Tells proxies not to buffer the events.
  return { ...typedHeaders(exchange, type), "X-Accel-Buffering": "no" };
}

export function emptyAnswer(
  exchange: Exchange,
  status: number,
  headers: HeaderBlock = {},
): Response {
  return new Response(null, { status, headers: { ...baseHeaders(exchange), ...headers } });
}

/**
 * Returns the problem document for an exception. It counts the error, and logs it if the client
 * gets no details.
 */
export function notedProblem(exchange: Exchange, thrown: unknown): ProblemDocument {
  const document = problemDocument(thrown, exchange);
  const { logger, counters } = exchange.services;
  exchange.problem = document.code;
  counters.problem(document.code);
  endOperation(exchange, document.status, document.code);
  if (document.status === 500) {
    logger.error("request_failed", { requestId: exchange.id, ...causeFields(thrown) });
  }
  return document;
}

/** The problem document of anything that was thrown. */
export function problemAnswer(exchange: Exchange, thrown: unknown): Response {
  // The abort was counted where it happened, and no client is left to read a response.
  if (thrown instanceof ClientAborted) return emptyAnswer(exchange, 400);
  const document = notedProblem(exchange, thrown);
  const headers: HeaderBlock = {
    ...problemHeaders(thrown, document.status),
    ...baseHeaders(exchange),
    ...headersOfRead(exchange),
  };
  if (document.status === 412 && exchange.bucket !== "")
    headers["X-Condition"] = kindOf(
      exchange.services.kv.buckets.properties(exchange.bucket),
    ).conditions;
  if (endsConnection(exchange, document.status)) headers["Connection"] = "close";
  return bytesAnswer(
    exchange,
    document.status,
    `${JSON.stringify(withRedisError(document, thrown))}\n`,
    headers,
  );
}

/**
 * The headers that describe how a read was served. A session needs them most, because a 404 is an
 * observation like any other.
 */
const READ_HEADERS = [
  "X-Session",
  "X-Replies",
  "X-Conflict-Mode",
  "X-Effective-N",
  "X-Siblings",
  "X-Conflict-Dropped",
  "X-Read-Repair",
  "X-Age",
  "X-Expires-In",
  "X-Fencing-Token",
] as const;

/**
 * The headers of a successful read with nothing to return: absent, deleted, another version,
 * another type.
 */
function headersOfRead({ readHeaders }: Exchange): HeaderBlock {
  const headers: HeaderBlock = {};
  if (readHeaders === undefined) return headers;
  for (const name of READ_HEADERS) {
    const value = readHeaders[name];
    if (value !== undefined) headers[name] = value;
  }
  return headers;
}

/**
 * Whether a response with this status closes its connection. Behind a TCP balancer, only a new connection can take a
 * client away from a node that is cut off. Other responses keep theirs, because the node still serves caches and `ONE`.
 */
export function sendsAway({ admin }: Pick<HttpServices, "admin">, status: number): boolean {
  return (status === 503 || status === 504) && admin.trouble === "cut-off";
}
