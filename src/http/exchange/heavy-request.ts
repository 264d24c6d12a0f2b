/** A request of HTTP that may be expensive (`gate/heavy-calls.ts`): it waits in its lane, and reports its cost. */
import { costOfBytes } from "../../quorum/call-cost.ts";
import {
  HEAVY_PATIENCE_MS,
  type CallLane,
  HEAVY_MS,
  type HeavyCall,
  UNKNOWN_COST,
} from "../gate/heavy-calls.ts";
import {
  WAITING_BODY_BYTES_MAX,
  admissionOffsetOf,
  claimOf,
  heldRefusal,
} from "./admitted-request.ts";
import type { CallRule, Exchange } from "./exchange.ts";
import { hasOwnTimeout } from "./headers.ts";
import { rawBucketOf } from "./request-cost.ts";
import type { Route } from "./route.ts";

/** Returns `undefined` for a route whose calls never wait for their cost. */
export function callRuleOf(route: Route): CallRule | undefined {
  if (route.cost === undefined) return undefined;
  const { kind, mayBeHeavy = false, inFlightMs, listingPaths: paths } = route.cost;
  if (kind === "stream") return undefined;
  const name = `${route.method} ${route.path}`;
  const rule = { name, kind, bucketOffset: admissionOffsetOf(route), mayBeHeavy, inFlightMs };
  if (paths === undefined) return rule;
  const ofListing: CallRule = { ...rule, name: `${name} keys`, kind: "list", mayBeHeavy: true };
  return { ...rule, listing: { paths, rule: ofListing } };
}

export function callRuleFor(
  exchange: Exchange,
  ofRoute: CallRule | undefined,
): CallRule | undefined {
  const listing = ofRoute?.listing;
  return listing?.paths.test(exchange.path) === true ? listing.rule : ofRoute;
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
  // The parts of a listing or a batch each have the whole timeout.
  const usesTimeout = rule.kind !== "list" && rule.kind !== "batch" && hasOwnTimeout(exchange);
  // A bad timeout has to throw here, outside the promise.
  const { promise, resolve } = Promise.withResolvers<Response>();
  const claim = claimOf(exchange, HEAVY_PATIENCE_MS, resolve);
  const begin: HeavyCall["begin"] = (end, waitedMs, hold) => {
    if (waitedMs > 0) exchange.waited("admission", waitedMs, "");
    if (usesTimeout) exchange.queuedMs = waitedMs;
    exchange.hold = hold;
    const ended = (response: Response): Response => {
      admission.heavy.endInTurn(end, response.status < 500 ? exchange.costMs : UNKNOWN_COST);
      return response;
    };
    resolve(Promise.resolve(run()).then(ended));
  };
  const costMs = rule.inFlightMs ?? uploadCostOf(exchange, rule);
  if (!admission.heavy.enter({ ...claim, lane, costMs, begin }))
    resolve(heldRefusal(exchange, HEAVY_PATIENCE_MS));
  return promise;
}
