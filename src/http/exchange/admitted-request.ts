/** A request of HTTP before admission control (`gate/admission.ts`): it waits for its turn, or gets a cheap 503. */
import type { Claim } from "../../base/concurrency/fair-semaphore.ts";
import { PATIENCE_HEADER } from "../../base/encoding/batch-groups.ts";
import { PROBLEM_KINDS } from "../../base/errors.ts";
import { PATIENCE_SHARE } from "../gate/admission.ts";
import { PROBLEM_MEDIA_TYPE } from "../text/problem.ts";
import { comesFirst } from "../request/body-reader.ts";
import { baseHeaders, bytesAnswer, sendsAway } from "./answers.ts";
import type { Exchange } from "./exchange.ts";
import { HeaderScratch } from "./header-scratch.ts";
import { hasOwnTimeout, timeoutOf } from "./headers.ts";
import { addCost, rawBucketOf } from "./request-cost.ts";
import type { Route } from "./route.ts";
import { OPERATION_COST_MS } from "../../quorum/call-cost.ts";

/** The runtime holds the body of a waiting request in memory. Longer bodies have limits of their own. */
export const WAITING_BODY_BYTES_MAX = 1024 * 1024;

const DETAIL =
  "Cannot take the request: the node is overloaded; nothing was done; retry after a pause";
const { status, title } = PROBLEM_KINDS.overloaded;
/** Without its closing brace. */
const DOCUMENT = JSON.stringify({
  ...{ type: "urn:hutch:problem:overloaded", title, status, detail: DETAIL },
  ...{ code: "overloaded", retry: "safe" },
}).slice(0, -1);
const REFUSAL_HEADERS = new HeaderScratch();

/** Where the bucket begins in the paths of a route: 0 where it has none, -1 where admission control does not apply. */
export function admissionOffsetOf({ cost, path }: Route): number {
  return cost === undefined ? -1 : Math.max(0, path.indexOf("{bucket}"));
}

/** A wait of the request ends after `patienceMs`, or sooner if its caller leaves or has less time. */
export function claimOf(
  exchange: Exchange,
  patienceMs: number,
  respond: (refused: Response | Promise<Response>) => void,
): Claim {
  return {
    bytes: Math.max(0, exchange.head.contentLength),
    deadlineMs: deadlineMsOf(exchange, patienceMs),
    signal: exchange.signal,
    refuse: () => respond(refusal(exchange)),
  };
}

function deadlineMsOf(exchange: Exchange, patienceMs: number): number {
  return Math.min(exchange.services.clock.monoMs() + patienceMs, beginByMsOf(exchange));
}

/** All waits of a request share this deadline. It is `Infinity` unless the caller has named a time. */
export function beginByMsOf(exchange: Exchange): number {
  return (exchange.beginByMs ??= exchange.services.clock.monoMs() + ownPatienceMsOf(exchange));
}

function ownPatienceMsOf(exchange: Exchange): number {
  if (hasOwnTimeout(exchange) && exchange.callRule?.inFlightMs === undefined)
    return timeoutOf(exchange) * PATIENCE_SHARE;
  const toldMs = exchange.server?.isBatch === true ? Number(exchange.header(PATIENCE_HEADER)) : 0;
  return toldMs > 0 ? toldMs * PATIENCE_SHARE : Infinity;
}

/** Queues a request while the node is at its limit. `run` is called when the request's turn has come. */
export function whenAdmitted(
  exchange: Exchange,
  bucketOffset: number,
  run: () => Response | Promise<Response>,
): Response | Promise<Response> {
  const { admission } = exchange.services;
  const token = exchange.grant?.id ?? "";
  const bucket = rawBucketOf(exchange, bucketOffset);
  const patienceMs = timeoutOf(exchange) * PATIENCE_SHARE;
  const isRefused = admission.refuses(token, bucket, patienceMs);
  const { contentLength, isChunked } = exchange.head;
  if (isChunked || contentLength > WAITING_BODY_BYTES_MAX)
    return (isRefused ? undefined : admission.overtake(run)) ?? refusal(exchange);
  if (isRefused) return heldRefusal(exchange, patienceMs);
  return new Promise((resolve) => {
    const { bytes, deadlineMs, signal, refuse } = claimOf(exchange, patienceMs, resolve);
    const begin = (waitedMs: number): void => {
      exchange.queuedMs += waitedMs;
      exchange.waited("admission", waitedMs, "");
      resolve(run());
    };
    admission.wait({ token, bucket, bytes, deadlineMs, signal, begin, refuse });
  });
}

/** A request with many operations counts as all of them until `work` has ended, unless it has waited for their time. */
export async function asOperations<Result>(
  exchange: Exchange,
  count: number,
  work: () => Promise<Result>,
): Promise<Result> {
  const slots = exchange.hold === undefined ? count : 1;
  const generation = exchange.slots.begin(slots);
  addCost(exchange, count * OPERATION_COST_MS);
  try {
    return await work();
  } finally {
    exchange.slots.end(slots, generation);
  }
}

/** Refuses a request that has not waited. The response is made first, so that the exchange is not kept. */
export function heldRefusal(exchange: Exchange, patienceMs: number): Response | Promise<Response> {
  const response = refusal(exchange);
  const bytes = Math.max(0, exchange.head.contentLength);
  const held = exchange.services.admission.heldRefusals.hold(
    bytes,
    deadlineMsOf(exchange, patienceMs),
  );
  return held?.then(() => response) ?? response;
}

/** There may be several for each request that is served, so it makes no `Error` and no line in the log. */
function refusal(exchange: Exchange): Response | Promise<Response> {
  const { path, id, services } = exchange;
  exchange.problem = "overloaded";
  services.admission.countRefusal();
  services.counters.problem("overloaded");
  // A Redis client looks for the message in this member.
  const error = path.startsWith("/redis/") ? `,"error":"${DETAIL}"` : "";
  const body = `${DOCUMENT},"instance":${JSON.stringify(path)},"requestId":"${id}"${error}}\n`;
  const headers = baseHeaders(exchange);
  headers["Content-Type"] = PROBLEM_MEDIA_TYPE;
  headers["Retry-After"] = "1";
  if (exchange.head.isChunked) headers["Connection"] = "close";
  const response = bytesAnswer(exchange, status, body, headers, REFUSAL_HEADERS);
  return comesFirst(exchange, sendsAway(exchange.services, status))
    ? services.bodies.drop(exchange).then(() => response)
    : response;
}
