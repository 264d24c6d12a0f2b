/** Handlers report what a request has cost, which tells admission control the cost of the next one in its lane. */
import { costOfBytes } from "../../quorum/call-cost.ts";
import { HEAVY_MS } from "../gate/heavy-calls.ts";
import type { Exchange } from "./exchange.ts";

export function addCost(exchange: Exchange, costMs: number, bucket = exchange.bucket): void {
  const totalMs = (exchange.costMs += costMs);
  const rule = exchange.callRule;
  if (totalMs < HEAVY_MS || rule === undefined) return;
  const { heavy } = exchange.services.admission;
  heavy.times.add(bucket, rule.kind, costMs);
  if (
    exchange.hold !== undefined ||
    (costOfBytes(exchange.head.contentLength) >= HEAVY_MS && !rule.mayBeHeavy)
  )
    return;
  heavy
    .laneOf(rule.name, exchange.grant?.id ?? "", rawBucketOf(exchange, rule.bucketOffset))
    .observe(totalMs);
}

export function rawBucketOf({ url, pathStart, pathEnd }: Exchange, offset: number): string {
  if (offset === 0) return "";
  const slash = url.indexOf("/", pathStart + offset);
  return url.slice(pathStart + offset, slash < 0 ? pathEnd : Math.min(slash, pathEnd));
}
