/**
* The closed family of errors that `hutch` throws.
*
* Every error has a stable `code` (those of docs/reference/rest.md, and the start-up codes below), says whether a retry
* can help (`retry`), and carries its own data. A table in this file maps each code to an HTTP status, and one in
* `cli/console/exit-codes.ts` maps it to an exit code.
*
* Messages read: attempted action, value in quotes, colon, current state, desired state; no final period.
*/
/** `safe`: nothing was done, try again. `safe-with-idempotency-key`: the outcome is unknown. `no`: it cannot work. */
export type Retry = "safe" | "safe-with-idempotency-key" | "no";
/** The codes that REST clients can see. Frozen: clients match on them. */
export declare const REST_CODES: readonly ["bad-key", "bad-key-encoding", "bad-bucket", "bad-consistency", "bad-ttl", "bad-timeout", "bad-context", "context-mismatch", "bad-json", "unknown-field", "bad-cursor", "bad-session", "bad-property", "bad-request", "unauthenticated", "forbidden", "key-not-found", "no-such-route", "no-such-job", "no-such-snapshot", "method-not-allowed", "not-acceptable", "body-timeout", "too-many-siblings", "wrong-type", "too-old", "layout-conflict", "would-underreplicate", "duplicate-node-id", "node-alive", "no-such-bucket", "bucket-not-empty", "kind-not-chosen", "too-many-buckets", "link-conflict", "read-only", "snapshot-conflict", "precondition-failed", "value-too-large", "key-too-long", "unsupported-encoding", "unsupported-media-type", "range-not-satisfiable", "wrong-cluster", "idempotency-mismatch", "rate-limited", "metadata-too-large", "internal", "data-corrupt", "not-implemented", "unavailable", "absence-unproven", "session-unsatisfied", "overloaded", "shutting-down", "clock-skew", "write-indeterminate", "read-timeout", "disk-full", "cache-full", "quota-exceeded"];
/** The status and title of each of `REST_CODES`. This file does not read it, so the client's bundle omits it. */
export declare const PROBLEM_KINDS: {
	readonly "bad-key": {
		readonly status: 400;
		readonly title: "Key not allowed";
	};
	readonly "bad-key-encoding": {
		readonly status: 400;
		readonly title: "Key not decodable";
	};
	readonly "bad-bucket": {
		readonly status: 400;
		readonly title: "Bucket name not allowed";
	};
	readonly "bad-consistency": {
		readonly status: 400;
		readonly title: "Consistency not possible";
	};
	readonly "bad-ttl": {
		readonly status: 400;
		readonly title: "Time to live not possible";
	};
	readonly "bad-timeout": {
		readonly status: 400;
		readonly title: "Timeout not possible";
	};
	readonly "bad-context": {
		readonly status: 400;
		readonly title: "Causal context not readable";
	};
	readonly "context-mismatch": {
		readonly status: 400;
		readonly title: "Causal context of another key or cluster";
	};
	readonly "bad-json": {
		readonly status: 400;
		readonly title: "JSON not acceptable";
	};
	readonly "unknown-field": {
		readonly status: 400;
		readonly title: "Unknown field";
	};
	readonly "bad-cursor": {
		readonly status: 400;
		readonly title: "Cursor not readable";
	};
	readonly "bad-session": {
		readonly status: 400;
		readonly title: "Session not readable";
	};
	readonly "bad-property": {
		readonly status: 400;
		readonly title: "Bucket property not possible";
	};
	readonly "bad-request": {
		readonly status: 400;
		readonly title: "Request not possible";
	};
	readonly unauthenticated: {
		readonly status: 401;
		readonly title: "Not authenticated";
	};
	readonly forbidden: {
		readonly status: 403;
		readonly title: "Not allowed";
	};
	readonly "key-not-found": {
		readonly status: 404;
		readonly title: "Key not found";
	};
	readonly "no-such-route": {
		readonly status: 404;
		readonly title: "No such route";
	};
	readonly "no-such-job": {
		readonly status: 404;
		readonly title: "No such job";
	};
	readonly "no-such-snapshot": {
		readonly status: 404;
		readonly title: "No such snapshot";
	};
	readonly "method-not-allowed": {
		readonly status: 405;
		readonly title: "Method not allowed";
	};
	readonly "not-acceptable": {
		readonly status: 406;
		readonly title: "Not available in an acceptable form";
	};
	readonly "body-timeout": {
		readonly status: 408;
		readonly title: "Request body too slow";
	};
	readonly "too-many-siblings": {
		readonly status: 409;
		readonly title: "Too many siblings";
	};
	readonly "wrong-type": {
		readonly status: 409;
		readonly title: "Value of another type";
	};
	readonly "too-old": {
		readonly status: 410;
		readonly title: "Too long ago";
	};
	readonly "layout-conflict": {
		readonly status: 409;
		readonly title: "Layout changed meanwhile";
	};
	readonly "would-underreplicate": {
		readonly status: 409;
		readonly title: "Too few replicas would remain";
	};
	readonly "duplicate-node-id": {
		readonly status: 409;
		readonly title: "Node id in use";
	};
	readonly "node-alive": {
		readonly status: 409;
		readonly title: "Node is alive";
	};
	readonly "no-such-bucket": {
		readonly status: 409;
		readonly title: "No such bucket";
	};
	readonly "bucket-not-empty": {
		readonly status: 409;
		readonly title: "Bucket not empty";
	};
	readonly "kind-not-chosen": {
		readonly status: 409;
		readonly title: "Kind of bucket not chosen";
	};
	readonly "too-many-buckets": {
		readonly status: 409;
		readonly title: "Too many buckets";
	};
	readonly "link-conflict": {
		readonly status: 409;
		readonly title: "Link not possible";
	};
	readonly "read-only": {
		readonly status: 409;
		readonly title: "Bucket is read-only here";
	};
	readonly "snapshot-conflict": {
		readonly status: 409;
		readonly title: "Snapshot not possible now";
	};
	readonly "precondition-failed": {
		readonly status: 412;
		readonly title: "Precondition failed";
	};
	readonly "value-too-large": {
		readonly status: 413;
		readonly title: "Body too large";
	};
	readonly "key-too-long": {
		readonly status: 414;
		readonly title: "Key too long";
	};
	readonly "unsupported-encoding": {
		readonly status: 415;
		readonly title: "Content encoding not supported";
	};
	readonly "unsupported-media-type": {
		readonly status: 415;
		readonly title: "Content type not supported";
	};
	readonly "range-not-satisfiable": {
		readonly status: 416;
		readonly title: "Range outside of the value";
	};
	readonly "wrong-cluster": {
		readonly status: 421;
		readonly title: "Request misdirected";
	};
	readonly "idempotency-mismatch": {
		readonly status: 422;
		readonly title: "Idempotency key used for another request";
	};
	readonly "rate-limited": {
		readonly status: 429;
		readonly title: "Too many requests";
	};
	readonly "metadata-too-large": {
		readonly status: 431;
		readonly title: "Metadata too large";
	};
	readonly internal: {
		readonly status: 500;
		readonly title: "Internal error";
	};
	readonly "data-corrupt": {
		readonly status: 500;
		readonly title: "Stored data damaged";
	};
	readonly "not-implemented": {
		readonly status: 501;
		readonly title: "Not implemented";
	};
	readonly unavailable: {
		readonly status: 503;
		readonly title: "Not available";
	};
	readonly "absence-unproven": {
		readonly status: 503;
		readonly title: "Absence not proven";
	};
	readonly "session-unsatisfied": {
		readonly status: 503;
		readonly title: "Session not satisfied";
	};
	readonly overloaded: {
		readonly status: 503;
		readonly title: "Overloaded";
	};
	readonly "shutting-down": {
		readonly status: 503;
		readonly title: "Shutting down";
	};
	readonly "clock-skew": {
		readonly status: 503;
		readonly title: "Clock skew";
	};
	readonly "write-indeterminate": {
		readonly status: 504;
		readonly title: "Write outcome unknown";
	};
	readonly "read-timeout": {
		readonly status: 504;
		readonly title: "Read timed out";
	};
	readonly "disk-full": {
		readonly status: 507;
		readonly title: "Disk full";
	};
	readonly "cache-full": {
		readonly status: 507;
		readonly title: "Cache full";
	};
	readonly "quota-exceeded": {
		readonly status: 507;
		readonly title: "Bucket quota exceeded";
	};
};
/** Codes that end a start or stop a running process; each has an exit code. */
export declare const PROCESS_CODES: readonly ["usage", "bad-config", "node-unreachable", "port-in-use", "data-dir-in-use", "data-dir-unusable", "permission-denied", "data-refused", "io-error", "disk-stuck"];
/** Codes that only the client library throws. */
export declare const CLIENT_CODES: readonly ["siblings", "bad-value", "lease-lost"];
/** Codes that only nodes send to each other. Clients see them as `internal`. */
export declare const PEER_CODES: readonly ["not-owner", "bad-dot", "suspect-state"];
export type RestCode = (typeof REST_CODES)[number];
export type ProcessCode = (typeof PROCESS_CODES)[number];
export type ClientCode = (typeof CLIENT_CODES)[number];
export type PeerCode = (typeof PEER_CODES)[number];
export type ErrorCode = RestCode | ProcessCode | ClientCode | PeerCode;
/** The default `retry` of a code; `no` for codes that REST clients never see. */
export declare function retryOf(code: ErrorCode): Retry;
export interface HutchErrorOptions {
	/** Overrides the default of the code. */
	readonly retry?: Retry;
	/** Machine-readable facts, shown to the client as members of the problem document. */
	readonly data?: Readonly<Record<string, unknown>>;
	readonly cause?: unknown;
}
/** The base and, for most codes, the only class; a subclass exists only where a caller handles it differently. */
export declare class HutchError extends Error {
	override readonly name: string;
	readonly code: ErrorCode;
	readonly retry: Retry;
	readonly data: Readonly<Record<string, unknown>>;
	constructor(code: ErrorCode, message: string, options?: HutchErrorOptions);
}
/** Stored bytes fail their checksum. Such a key is never reported as absent, and the bytes are never returned. */
export declare class CorruptionError extends HutchError {
	override readonly name = "CorruptionError";
	/** File name inside the data directory. */
	readonly file: string;
	/** Byte offset of the damage, or -1 where the file as a whole is wrong. */
	readonly offset: number;
	constructor(message: string, file: string, offset: number, cause?: unknown);
}
/** Returns the result of `work`, or `undefined` if it throws an error of this kind. */
export declare function attempt<Result>(kind: abstract new (...parts: never[]) => Error, work: () => Result): Result | undefined;
/** The message of anything that was thrown. */
export declare function messageOf(thrown: unknown): string;
