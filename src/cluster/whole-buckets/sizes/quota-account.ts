/**
 * Decides when one node has a bucket with a quota counted again (docs/internals/decisions/buckets.md#sizes).
 *
 * Of the room that the last count has left, each node may admit its share. It then asks for a count, and keeps asking
 * until it gets one that began after the question, because a node may answer with an earlier one. Above the quota there
 * is no room, so it always asks.
 *
 * Invariant: unless it is asking, a node has admitted less than `ROOM_SHARE` of the quota, divided by the number of
 * nodes, since the count that it relies on.
 *
 * A write also renews an estimate that is five minutes old, or two seconds above the quota.
 */
import type { Estimate } from "./bucket-sizes.ts";
import { SIZE_AGE_MS } from "./local-sizes.ts";

/** The shares of all nodes together. A node that has not heard of the others' writes overshoots by its own. */
export const ROOM_SHARE = 1 / 4;
/** No node admits the writes of restores and linked clusters, so only time reveals them. */
export const RECOUNT_MS = 5 * 60_000;
/** Nodes report ages in whole milliseconds. */
const ROUNDING_MS = 1;

export class QuotaAccount {
  /** An upper bound of the growth that this node has admitted, and that its estimate may lack. */
  admittedBytes = 0;
  /** When the last question was asked, on the monotonic clock. */
  #askedAtMs: number;
  #isAsking = true;
  /** The part of `admittedBytes` from before the question. */
  #askedBytes = 0;

  /** Begins with a question, because earlier writes were not recorded. */
  constructor(nowMs: number) {
    this.#askedAtMs = nowMs;
  }

  needsCount(estimate: Estimate, quotaBytes: number, nodeCount: number, nowMs: number): boolean {
    const countedAtMs = startOf(estimate);
    if (this.#isAsking) {
      if (countedAtMs < this.#askedAtMs - ROUNDING_MS) return true;
      this.admittedBytes -= this.#askedBytes;
      this.#isAsking = false;
    }
    const shareBytes = ((quotaBytes - (estimate.size?.bytes ?? 0)) * ROOM_SHARE) / nodeCount;
    if (this.admittedBytes < shareBytes && nowMs - countedAtMs < RECOUNT_MS) return false;
    this.#askedAtMs = nowMs;
    this.#isAsking = true;
    this.#askedBytes = this.admittedBytes;
    return true;
  }

  /** For a write that has had no effect. If a question came after it, its bytes go with that count instead. */
  takeBack(bytes: number, admittedAtMs: number): void {
    if (this.#askedAtMs < admittedAtMs - ROUNDING_MS) this.admittedBytes -= bytes;
  }
}

/** When the oldest count of the estimate began. An estimate without a count is taken to have the usual age. */
function startOf({ size, countedAtMs, atMs }: Estimate): number {
  if (size === undefined || size.counting === true) return -Infinity;
  return countedAtMs ?? atMs - 2 * SIZE_AGE_MS;
}
