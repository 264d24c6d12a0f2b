import type { NodePool } from "./node-pool.js";
import { type Platform } from "./platform.js";
import type { SessionLane } from "./session.js";
import { type WireRequest } from "./wire.js";
/** The default limit on the reads, and on the writes, that are in flight to one node ... */
export declare const CONCURRENCY_DEFAULT: number;
export type CallKind = "read" | "write" | "lease" | "upload" | "job";
export interface TransportOptions {
	readonly platform: Platform;
	readonly pool: NodePool;
	/** Attempts after the first one. */
	readonly retries: number;
	/** If false, only attempts without a response are retried, and without pauses. */
	readonly isRetryingProblems: boolean;
	/** Whether attempts that get `overloaded` are retried beyond `retries`. */
	readonly isPatient?: boolean;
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
export interface TransportCall {
	readonly isWrite: boolean;
	/** Node ids, best first. */
	readonly owners?: readonly string[];
	readonly timeoutMs?: number | undefined;
	readonly signal?: AbortSignal | undefined;
	/** Selects the node's queue. Default: by `isWrite` and the body. */
	readonly kind?: CallKind | undefined;
	readonly lane?: SessionLane | undefined;
	/** The response is about one key, and is read whole. */
	readonly isSmall?: boolean;
}
export declare class Transport {
	#private;
	readonly options: TransportOptions;
	constructor(options: TransportOptions);
	/**
	* Retries until there is a response, and reads it.
	*
	* @param read reads the response's body within the attempt, and throws the error of a problem
	* document
	*/
	run<Answer>(request: WireRequest, call: TransportCall, read: (response: Response) => Answer | Promise<Answer>): Promise<Answer>;
	/** The token of the next attempt; "" for none. */
	get token(): string;
}
