/**
 * The one decision after a failed attempt, as a pure function (docs/internals/decisions/interfaces.md#client-queues).
 *
 *   failure                                       the next attempt                    counts against
 *   `retry: "no"`, or a stream that has begun     none
 *   the process has no descriptor left            after a short pause                 nothing
 *   an outage younger than 4 s; 8 s if answered   after a short pause                 nothing
 *   the same behind a proxy, or on Workers        after a pause that doubles          nothing
 *   `overloaded`                                  after the backoff                   `OVERLOADS_MAX`
 *   no response, and a fresh node is left         at once                             `retries`
 *   a closed connection or lost batch, at first   after the backoff                   `retries`
 *   further closed ones, until 4 s of downtime    after the backoff                   `retries`
 *   any other                                     after the backoff                   `retries` and the retry budget
 *
 * The backoff is full jitter: evenly in [0, cap), the cap doubling ("Exponential Backoff And Jitter", AWS architecture
 * blog, 2015). `Retry-After` is the least that is waited before the same node is asked again. No pause passes the
 * deadline.
 */

import type { Retry } from "../../base/errors.ts";

/** A node restarts within this time. In an older outage calls fail at once, so it does not slow the application. */
export const OUTAGE_MS_MAX = 4000;
/** A node that responds may be waiting for a failover, which takes longest if the faulty node still gossips. */
const FAILOVER_MS_MAX = 8000;
/** The limits for a call without a deadline. Each stands for about a minute. */
export const OVERLOADS_MAX = 60;
export const WAITS_MAX = 1000;
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2000;
/** With this mean pause, an outage costs a call about 12 requests, and at most 20. */
const COSTLY_WAIT_MS_MAX = 500;

export interface Failure {
  /**
   * `away`: the node or the replicas are not there. `closed`: a connection broke, as a proxy may close any number of
   * idle ones at once. The runtime may give a retry another one of those.
   */
  readonly kind: "away" | "closed" | "no-descriptor" | "overloaded" | "other";
  readonly retry: Retry;
  /** The error of a proxy that could not reach its node counts as none. */
  readonly hasResponse: boolean;
  /** The attempt has loaded a proxy, or used one of the 50 requests of a free Worker. */
  readonly isCostly: boolean;
  readonly retryAfterMs: number;
}

export interface RetryRules {
  /** Attempts after the first one. */
  readonly retries: number;
  /** If false, only attempts without a response are retried, and without pauses. */
  readonly isRetryingProblems: boolean;
  /** Whether a call waits beyond `retries` for a node that is overloaded or away. */
  readonly isPatient?: boolean;
}

/** The failed attempts of a call, and those of them that do not count as retries. */
export interface FailureCounts {
  failedCount: number;
  overloadCount: number;
  waitCount: number;
}

export interface CallState extends Readonly<FailureCounts> {
  readonly leftMs: number;
  readonly isRepeatable: boolean;
  readonly hasLostBatch: boolean;
  /** A node is up that the call has not tried. */
  readonly hasFreshNode: boolean;
  /** A node that it has tried is up. A failover is then awaited also after an attempt at the node that has died. */
  readonly hasLiveNode: boolean;
  /** The age of the youngest outage among the nodes that it has tried. */
  readonly outageMs: number;
  /** The time for which the node of the failed attempt has been down. */
  readonly downMs: number;
  /** Evenly in [0, 1). */
  readonly random: number;
}

export interface NextAttempt {
  readonly pauseMs: number;
  readonly countsAs: "wait" | "overload" | "retry" | "budgeted-retry";
}

/** Returns `undefined` if the call fails. */
export function nextAttempt(
  failure: Failure,
  call: CallState,
  rules: RetryRules,
): NextAttempt | undefined {
  if (failure.retry === "no" || !call.isRepeatable) return undefined;
  if (!rules.isRetryingProblems)
    return failure.hasResponse || isLastAttempt(call, rules) || call.leftMs <= 0
      ? undefined
      : { pauseMs: 0, countsAs: "retry" };
  const countsAs = countOf(failure, call, rules);
  if (countsAs === undefined) return undefined;
  const pauseMs = pauseOf(failure, call, countsAs === "wait");
  return pauseMs < call.leftMs ? { pauseMs, countsAs } : undefined;
}

export function isLastAttempt(counts: Readonly<FailureCounts>, { retries }: RetryRules): boolean {
  return counts.failedCount - counts.overloadCount - counts.waitCount >= retries;
}

function countOf(
  { kind, hasResponse, isCostly }: Failure,
  call: CallState,
  rules: RetryRules,
): NextAttempt["countsAs"] | undefined {
  const mayWait = call.waitCount < WAITS_MAX;
  if (kind === "no-descriptor" && mayWait) return "wait";
  if (kind === "away" && rules.isPatient === true) {
    const mayFailOver = (hasResponse || call.hasLiveNode) && !isCostly;
    const outageMsMax = mayFailOver ? FAILOVER_MS_MAX : OUTAGE_MS_MAX;
    if (call.outageMs < outageMsMax && mayWait) return "wait";
    // The waits have taken the place of its retries.
    if (call.waitCount > 0 && !call.hasFreshNode) return undefined;
  }
  if (kind === "overloaded" && rules.isPatient === true && call.overloadCount < OVERLOADS_MAX)
    return "overload";
  if (isLastAttempt(call, rules)) return undefined;
  const isFree =
    ((kind === "closed" || call.hasLostBatch) && call.failedCount === 0) ||
    (kind === "closed" && call.downMs < OUTAGE_MS_MAX) ||
    (!hasResponse && call.hasFreshNode);
  return isFree ? "retry" : "budgeted-retry";
}

function pauseOf(failure: Failure, call: CallState, isWait: boolean): number {
  const { hasFreshNode, random } = call;
  // Another node may respond at once, but it needs a descriptor too.
  if (hasFreshNode && !failure.hasResponse && failure.kind !== "no-descriptor") return 0;
  const doublings = failure.isCostly ? call.waitCount : 0;
  const jitterMs = isWait
    ? Math.min(PAUSE_MS_MIN * 2 ** doublings, COSTLY_WAIT_MS_MAX) * (0.5 + random)
    : random * Math.min(PAUSE_MS_MIN * 2 ** (call.failedCount - call.waitCount), PAUSE_MS_MAX);
  return hasFreshNode ? jitterMs : Math.max(jitterMs, failure.retryAfterMs);
}
