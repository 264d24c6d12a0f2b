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
import type { Retry } from "../../base/errors.js";
/** A node restarts within this time. In an older outage calls fail at once, so it does not slow the application. */
export declare const OUTAGE_MS_MAX = 4e3;
/** The limits for a call without a deadline. Each stands for about a minute. */
export declare const OVERLOADS_MAX = 60;
export declare const WAITS_MAX = 1e3;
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
export declare function nextAttempt(failure: Failure, call: CallState, rules: RetryRules): NextAttempt | undefined;
export declare function isLastAttempt(counts: Readonly<FailureCounts>, { retries }: RetryRules): boolean;
