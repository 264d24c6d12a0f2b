/**
* The client's interface to its platform: sending, waiting, time and randomness. The real one is in
* `web-platform.ts`.
*/
import type { Send } from "../wire/wire.js";
export type SendWhole = (url: string, request: RequestInit, onSent: (bytes: number) => void) => Promise<Response>;
/**
* Returns `undefined` for a request that has to go through `send`.
*
* @param url the node's address
* @param onBegin receives a function that abandons the request
*/
export type SendSmall = (url: string, target: string, request: RequestInit, onBegin: (cancel: () => void) => void) => Promise<Response> | undefined;
/** The runtime's limit on simultaneous requests, beyond which `fetch` waits. */
export interface FetchLimit {
	readonly count: number;
	/** For a message. */
	readonly name: string;
	readonly isPerNode: boolean;
}
export interface Platform {
	readonly send: Send;
	/**
	* Replaces `send` for bodies with progress reports, where `send` accepts no streams.
	*
	* @param onSent receives the number of bytes sent so far; if it is never called, no timeout
	* applies
	*/
	readonly sendWhole?: SendWhole | undefined;
	/** An application's own `send` for requests on one key, whose response is read whole. There is no default. */
	readonly sendSmall?: SendSmall | undefined;
	/**
	* Whether `send` may repeat this request by itself when a kept connection breaks. It then reports only the failure of
	* the second connection, although the node may have got the first request.
	*/
	readonly mayResend?: ((request: RequestInit) => boolean) | undefined;
	/** Changes such a request so that `send` does not repeat it. The default gives it a connection of its own. */
	readonly preventResend?: ((request: RequestInit) => void) | undefined;
	readonly fetchLimit?: FetchLimit | undefined;
	/** Calls `run` after the other work of this turn of the event loop. Without it, calls are not coalesced. */
	readonly atEndOfTurn?: ((run: () => void) => void) | undefined;
	/** Tells the developer of a problem that fails no call. The default prints each message once. */
	readonly warn?: (message: string) => void;
	/** Unix time, which goes on during sleep. Default: `Date.now`. */
	readonly wallMs?: () => number;
	/** A monotonic clock. */
	readonly nowMs: () => number;
	/** Evenly in [0, 1). */
	readonly random: () => number;
	/** Unpredictable bytes, for the keys of `add`. Default: those of `crypto`. */
	readonly randomBytes?: (count: number) => Uint8Array;
	/** Calls `ring` once after `ms`, unless the returned function is called first. */
	readonly alarm: (ms: number, ring: () => void) => () => void;
	/** A fresh value for each write: at most 64 characters, never used twice. */
	readonly newIdempotencyKey: () => string;
}
type AbortListener = (reason: unknown) => void;
/** Returns a function that removes the listener. */
export declare function whenAborted(signal: AbortSignal | undefined, listener: AbortListener): () => void;
/** Settles as `work` does, but rejects with the reason of `signal` where that aborts first. */
export declare function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal | undefined): Promise<Result>;
/** `hutch/dev` ends the pauses of clients in real time, because the fake timers of a test never would. */
export interface PauseWatcher {
	hutchPaused?: (ms: number, end: () => void) => void;
}
/** Waits; rejects with the reason of `signal` where that aborts first. */
export declare function sleep(platform: Platform, ms: number, signal: AbortSignal | undefined): Promise<void>;
export {};
