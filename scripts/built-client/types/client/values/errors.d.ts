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
	constructor(code: ErrorCode, detail: string, options?: RequestErrorOptions);
	get detail(): string;
}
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
