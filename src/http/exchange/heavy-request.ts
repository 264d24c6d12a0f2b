/** A request of HTTP that may be expensive (`gate/heavy-calls.ts`): it waits in its lane, and reports its cost. */
import { costOfBytes } from "../../quorum/call-cost.ts";
import { PATIENCE_SHARE } from "../gate/admission.ts";
import { type CallLane, HEAVY_MS, UNKNOWN_COST } from "../gate/heavy-calls.ts";
import { WAITING_BODY_BYTES_MAX, admissionOffsetOf, refusal } from "./admitted-request.ts";
import type { CallRule, Exchange } from "./exchange.ts";
import { hasOwnTimeout, timeoutOf } from "./headers.ts";
import { rawBucketOf } from "./request-cost.ts";

/**
 * A burst waits this long, which costs it no timeout, and is less than a proxy usually waits. Only a call with a
 * deadline of its own is refused sooner.
 */
export const HEAVY_PATIENCE_MS = 50_000;
/** Streams are bounded by their slots, and yield by themselves. */
const STREAMED = /^\/v1\/(?:export|backup|watch)|subscribe/;
const IMPORT = "POST /v1/import/{bucket}";
/** The work that an import has in flight, whatever its length. */
const IMPORT_COST_MS = 4;
const UNSTORAGE_LISTING = /(?:[:/]|%3a)$/i;

/** Returns `undefined` for a route whose calls never wait for their cost. */
export function callRuleOf(method: string, path: string): CallRule | undefined {
  const bucketOffset = admissionOffsetOf(path);
  if (bucketOffset < 0 || STREAMED.test(path)) return undefined;
  const rule = { name: `${method} ${path}`, bucketOffset, mayBeHeavy: true };
  if (path.startsWith("/redis")) return { ...rule, kind: "command" };
  if (path === "/v1/batch" || rule.name === IMPORT) return { ...rule, kind: "batch" };
  if (rule.name === "GET /v1/kv/{bucket}") return { ...rule, kind: "list" };
  if (rule.name.startsWith("GET /unstorage/"))
    return {
      ...rule,
      mayBeHeavy: false,
      kind: "read",
      listing: { ...rule, name: "unstorage keys", kind: "list" },
    };
  const isRead = method === "GET" || path.startsWith("/v1/touch");
  return { ...rule, mayBeHeavy: method === "PATCH", kind: isRead ? "read" : "write" };
}

export function callRuleFor(
  exchange: Exchange,
  ofRoute: CallRule | undefined,
): CallRule | undefined {
  const listing = ofRoute?.listing;
  return listing !== undefined && UNSTORAGE_LISTING.test(exchange.path) ? listing : ofRoute;
}

/** Returns `undefined` if the request is expected to be cheap, or has a body that cannot wait. */
export function heavyLaneOf(exchange: Exchange, rule: CallRule): CallLane | undefined {
  const { heavy } = exchange.services.admission;
  const { contentLength, isChunked } = exchange.head;
  const isUpload = uploadCostOf(exchange, rule) !== undefined;
  if (!isUpload && !rule.mayBeHeavy && !heavy.hasLanesOf(rule.name)) return undefined;
  if (isChunked || contentLength > WAITING_BODY_BYTES_MAX) return undefined;
  const [token, bucket] = [exchange.grant?.id ?? "", rawBucketOf(exchange, rule.bucketOffset)];
  if (isUpload) return heavy.laneOf("upload", token, bucket);
  const lane = rule.mayBeHeavy
    ? heavy.laneOf(rule.name, token, bucket)
    : heavy.find(rule.name, token, bucket);
  return lane?.isCheap === false ? lane : undefined;
}

/** The cost of a large value is known beforehand, so the small ones of its bucket need not wait with it. */
function uploadCostOf({ head }: Exchange, { mayBeHeavy }: CallRule): number | undefined {
  const costMs = costOfBytes(head.contentLength);
  return costMs >= HEAVY_MS && !mayBeHeavy ? costMs : undefined;
}

/** @param run does not throw or reject */
export function inLane(
  exchange: Exchange,
  rule: CallRule,
  lane: CallLane,
  run: () => Response | Promise<Response>,
): Promise<Response> {
  const { admission } = exchange.services;
  // The timeout of a listing or a batch applies to its parts.
  const hasDeadline = rule.kind !== "list" && rule.kind !== "batch" && hasOwnTimeout(exchange);
  const patienceMs = hasDeadline ? timeoutOf(exchange) * PATIENCE_SHARE : HEAVY_PATIENCE_MS;
  return new Promise((resolve) => {
    const refuse = (): void => {
      admission.countRefusal();
      resolve(refusal(exchange));
    };
    const begin = (end: (costMs: number) => void, waitedMs: number): void => {
      if (waitedMs > 0 && !noteWait(exchange, waitedMs, hasDeadline)) {
        end(UNKNOWN_COST);
        return refuse();
      }
      exchange.isHeavy = true;
      const ended = (response: Response): Response => {
        admission.heavy.endInTurn(end, response.status < 500 ? exchange.costMs : UNKNOWN_COST);
        return response;
      };
      resolve(Promise.resolve(run()).then(ended));
    };
    const bytes = Math.max(0, exchange.head.contentLength);
    admission.heavy.enter(lane, {
      costMs: rule.name === IMPORT ? IMPORT_COST_MS : uploadCostOf(exchange, rule),
      bytes,
      patienceMs,
      begin,
      refuse,
    });
  });
}

/** Returns false if the client has left meanwhile. */
function noteWait(exchange: Exchange, waitedMs: number, hasDeadline: boolean): boolean {
  exchange.waited("admission", waitedMs, "");
  if (hasDeadline) exchange.queuedMs = waitedMs;
  return !exchange.request.signal.aborted;
}
