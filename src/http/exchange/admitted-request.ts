/** A request of HTTP before admission control (`gate/admission.ts`): it waits for its turn, or gets a cheap 503. */
import { PROBLEM_KINDS } from "../../base/errors.ts";
import { PATIENCE_SHARE } from "../gate/admission.ts";
import { PROBLEM_MEDIA_TYPE } from "../text/problem.ts";
import { baseHeaders, bytesAnswer, comesFirst } from "./answers.ts";
import type { Exchange } from "./exchange.ts";
import { HeaderScratch } from "./header-scratch.ts";
import { timeoutOf } from "./headers.ts";
import { addCost, rawBucketOf } from "./request-cost.ts";
import { OPERATION_COST_MS } from "../../quorum/call-cost.ts";

/** The routes of keys. Those of buckets, of the cluster and of its health are always admitted. */
const LIMITED =
  /^\/(?:v1\/(?:kv|kv64|touch|touch64|batch|import|export|backup|watch)|redis|unstorage)(?:\/|$)/;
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
export function admissionOffsetOf(routePath: string): number {
  return LIMITED.test(routePath) ? Math.max(0, routePath.indexOf("{bucket}")) : -1;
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
  if (admission.refuses(token, bucket, patienceMs)) return refusal(exchange);
  const { contentLength, isChunked } = exchange.head;
  if (isChunked || contentLength > WAITING_BODY_BYTES_MAX)
    return admission.overtake(run) ?? refusal(exchange);
  return new Promise((resolve) => {
    const begin = (waitedMs: number): void => {
      exchange.queuedMs += waitedMs;
      exchange.waited("admission", waitedMs, "");
      resolve(run());
    };
    const refuse = (): void => resolve(refusal(exchange));
    admission.wait({ token, bucket, bytes: Math.max(0, contentLength), patienceMs, begin, refuse });
  });
}

/** A request with many operations counts as all of them until `work` has ended, unless it has waited for their time. */
export async function asOperations<Result>(
  exchange: Exchange,
  count: number,
  work: () => Promise<Result>,
): Promise<Result> {
  const { load } = exchange.services.admission;
  const slots = exchange.isHeavy ? 1 : count;
  const generation = load.begin(slots);
  addCost(exchange, count * OPERATION_COST_MS);
  try {
    return await work();
  } finally {
    load.end(slots, generation);
  }
}

/** There may be several for each request that is served, so it makes no `Error` and no line in the log. */
export function refusal(exchange: Exchange): Response | Promise<Response> {
  const { path, id, services } = exchange;
  exchange.problem = "overloaded";
  services.counters.problem("overloaded");
  // A Redis client looks for the message in this member.
  const error = path.startsWith("/redis/") ? `,"error":"${DETAIL}"` : "";
  const body = `${DOCUMENT},"instance":${JSON.stringify(path)},"requestId":"${id}"${error}}\n`;
  const headers = baseHeaders(exchange);
  headers["Content-Type"] = PROBLEM_MEDIA_TYPE;
  headers["Retry-After"] = "1";
  if (exchange.head.isChunked) headers["Connection"] = "close";
  const response = bytesAnswer(exchange, status, body, headers, REFUSAL_HEADERS);
  return comesFirst(exchange) ? services.bodies.drop(exchange).then(() => response) : response;
}
