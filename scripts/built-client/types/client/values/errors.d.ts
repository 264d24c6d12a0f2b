/**
* The client's errors: `HutchError` with a stable `code`, and three classes for cases that callers
* handle differently.
*
*   RequestError    a node refused or failed, or none responded in time (`status` 0)
*   SiblingsError   the key has several concurrent values and no resolver was given
*   ValueError      a value cannot be encoded, decoded, or does not match the schema
*/
import type { ErrorCode, Retry } from "../../base/errors.js";
import { HutchError } from "../../base/errors.js";
import type { Sibling } from "./types.js";
export interface RequestErrorOptions {
	readonly status?: number;
	readonly requestId?: string;
	readonly retry?: Retry;
	readonly retryAfterMs?: number;
	readonly context?: string;
	readonly etag?: string;
	readonly idempotencyKey?: string;
	readonly data?: Readonly<Record<string, unknown>>;
	readonly cause?: unknown;
}
export declare class RequestError extends HutchError {
	override readonly name = "RequestError";
	/** HTTP status; 0 where there was no response. */
	readonly status: number;
	/** The node's log has more under this id; "" where no node responded. */
	readonly requestId: string;
	/** The minimum delay before a retry that the node requests; 0 if it gave none. */
	readonly retryAfterMs: number;
	/** The causal context of the stored version, if the node sends it (404, 409, 412); else "". */
	readonly context: string;
	readonly etag: string;
	/** The option with which to repeat a write that may have been applied, or has failed temporarily; else "". */
	readonly idempotencyKey: string;
	constructor(code: ErrorCode, detail: string, options?: RequestErrorOptions);
	get detail(): string;
}
/**
* Returns the error of a write with its key, as a copy, because coalesced calls may share one error. A temporary
* refusal has the key too: the refused call may itself repeat an uncertain one.
*/
export declare function withKey(error: RequestError, idempotencyKey: string): RequestError;
/** Rethrows the failure of a write. The reason of a signal may end many calls, so it gets the key of none. */
export declare function throwWithKey(idempotencyKey: string, signal: AbortSignal | undefined): (thrown: unknown) => never;
/** Whether the write was refused because another client has written since. */
export declare function isRefused(thrown: unknown): boolean;
export declare class SiblingsError<Value = unknown> extends HutchError {
	override readonly name = "SiblingsError";
	readonly key: string;
	readonly siblings: readonly Sibling<Value>[];
	/** A write with it replaces all of them. */
	readonly context: string;
	constructor(key: string, siblings: readonly Sibling<Value>[], context: string);
}
/** One validation error of a schema. */
export interface ValueIssue {
	readonly message: string;
	/** Where in the value, as `items.0.price`; "" for the value itself. */
	readonly path: string;
}
export declare class ValueError extends HutchError {
	override readonly name = "ValueError";
	readonly issues: readonly ValueIssue[];
	constructor(message: string, issues?: readonly ValueIssue[], cause?: unknown);
}
