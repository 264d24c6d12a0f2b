import type { AddressCheck } from "./address-check.js";
import type { CallClock } from "./call-clock.js";
import type { CallQueue } from "./call-queue.js";
import { RequestError } from "../values/errors.js";
import type { PoolNode, NodePool } from "./node-pool.js";
import type { Platform } from "../platform/platform.js";
import type { Failure, FailureCounts, RetryRules } from "./retry-policy.js";
import type { SessionLane } from "./session.js";
import { type OutgoingBody, type WireRequest } from "../wire/wire.js";
import type { Turn } from "./write-order.js";
/** An attempt of a `long` call takes any time, while its node responds to other requests or to probes. */
export type CallKind = "read" | "write" | "lease" | "upload" | "job" | "long";
export interface TransportOptions extends RetryRules {
	readonly platform: Platform;
	readonly pool: NodePool;
	readonly addressCheck?: AddressCheck | undefined;
	/** Whether simultaneous calls may travel in one batch. It ends when a proxy refuses one. */
	isCoalescing?: boolean;
	/** The application vouches that all calls have the same rights. */
	readonly isSharingForced?: boolean;
	/** The reads, and the writes, in flight to one node. */
	readonly concurrency?: number | undefined;
	/** 0: none. */
	readonly timeoutMs: number;
	/**
	* Whether the caller chose `timeoutMs`, so that it is sent to nodes even if it is longer than
	* their own.
	*/
	readonly isTimeoutTold?: boolean;
	readonly token?: string | (() => string) | undefined;
}
/** One of several parties that share a transport, and must not hold each other up. */
export interface Tenant {
	/** The time that is left of the `Retry-After` of its last HTTP 429. */
	readonly limitedMs: number;
	/** Its own queues for that node, by the kind of call. */
	queuesAt(node: PoolNode): Record<string, CallQueue>;
	/** Notes HTTP 429, and returns whether the call may be retried. It stands for the shared retry budget. */
	takeLimitedRetry(retryAfterMs: number): boolean;
}
export interface TransportCall {
	readonly isWrite: boolean;
	/** Node ids, best first. */
	readonly owners?: readonly string[];
	readonly timeoutMs?: number | undefined;
	readonly signal?: AbortSignal | undefined;
	/** Selects the node's queue. Default: by `isWrite` and the body. */
	readonly kind?: CallKind | undefined;
	readonly lane?: SessionLane | undefined;
	readonly tenant?: Tenant | undefined;
	/** The write's place among the writes of its key. */
	readonly turn?: Turn | undefined;
	/** The response is about one key, and is read whole. */
	readonly isSmall?: boolean;
	/** It goes in no batch. */
	readonly isAlone?: boolean;
	/** Is told of each request of the call, also of one that goes in a batch. */
	readonly onSend?: (node: PoolNode) => void;
	/** The write may be retried while a node still works on its first attempt. */
	readonly mayMove?: boolean;
	/** It ends with its first unknown outcome, so no time is saved for an attempt after a timeout. */
	readonly isOnce?: boolean;
	/** The runtime must not resend the write, even where that is harmless, so that a refusal proves it had no effect. */
	readonly isNeverResent?: boolean;
	/** Whether it waits for a node until its deadline, or not at all. Default: while the outage is young. */
	readonly awaitsNode?: boolean | undefined;
	/** `unavailable` ends the call at once, because the caller can do with fewer replicas. */
	readonly hasFallback?: boolean | undefined;
}
export interface Running extends FailureCounts {
	readonly request: WireRequest;
	readonly call: TransportCall;
	readonly clock: CallClock;
	/** The request's body, if it is streamed. */
	readonly outgoing: OutgoingBody | undefined;
	/** The size of a body that is neither streamed nor short; otherwise 0. */
	readonly bodyBytes: number;
	/** For the whole call, or for each silence; `Infinity` for none. */
	readonly timeoutMs: number;
	/** Whether the caller chose `timeoutMs`. */
	readonly isChosen: boolean;
	/** Whether `timeoutMs` runs also while data moves. */
	readonly isTotal: boolean;
	/** By `clock`. */
	deadlineMs: number;
	/** The time that the current attempt may take. */
	attemptMs: number;
	/** The start of the youngest outage that the call has met. */
	outageSinceMs: number;
	/** Why a tenant's call has last paused, which names the queues that it shares with others; "" before that. */
	pausedFor: "" | "refusal" | "failure";
	readonly tried: PoolNode[];
	readonly failures: string[];
	/** The call has left its queue early, and has too little time left to divide it. */
	isHurried: boolean;
	/** A proxy or another caller has ended the batch of the first attempt, which says little about the call alone. */
	hasLostBatch: boolean;
	/** The runtime may repeat the current attempt unseen, so no error proves that it was never sent. */
	mayBeResent: boolean;
	/** An attempt of a write ended with an unknown outcome. */
	isUncertain: boolean;
	/** The start of the first such attempt, or else of the last one. */
	sentMs: number;
	/** What to do about a certificate that an attempt could not verify; "" if there was none. */
	remedy: string;
	/** The end of a message that names the last failure other than a timeout; "" if there was none. */
	refusal: string;
	/** A node has refused the marker of this watch. */
	tooOld?: RequestError;
}
export declare function notSentError(running: Running, node: PoolNode | undefined): RequestError;
export declare function tooLateError({ request }: Running): RequestError;
export declare function timeoutError({ request, call }: Running, budgetMs: number): RequestError;
/**
* The last attempt may have only a few milliseconds. Its timeout, whether ours or the node's, would then hide what has
* used up the call's time. So this notes any other error, and adds it to a later timeout.
*/
export declare function withRefusal(running: Running, error: RequestError): RequestError;
/**
* Converts a failed attempt to an error. A broken connection is reported with all the addresses
* that were tried.
*/
export declare function asRequestError(thrown: unknown, running: Running, url: string): RequestError;
/** Describes the error of an attempt for the retry policy. */
export declare function failureOf(error: RequestError, isWrite: boolean): Failure;
export declare function finalError({ isUncertain, request }: Pick<Running, "isUncertain" | "request">, error: RequestError): RequestError;
