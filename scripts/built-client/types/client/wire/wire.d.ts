import type { Retry } from "../../base/errors.js";
import { RequestError } from "../values/errors.js";
import type { WriteOptions } from "../values/types.js";
/** The shape of the global `fetch`. */
export type Send = (url: string, request: RequestInit) => Promise<Response>;
export type Query = Readonly<Record<string, string | number | Uint8Array | undefined>>;
export type HeaderFields = Readonly<Record<string, string | undefined>>;
/** A body that is read while it is sent. */
export interface OutgoingBody {
	/** In the place of `Send`: adds the body to the request. */
	send(url: string, request: RequestInit): Promise<Response>;
	/** Selects its queue. Default: `write`. */
	readonly kind?: "write" | "upload";
	/** Its source has given nothing for a while. */
	readonly isStarved?: boolean;
	/** Whether it has to pass these uploads instead of waiting for them. */
	mustPass?(running: Iterable<OutgoingBody>): boolean;
	/** False where it has begun and cannot be read again. */
	readonly isRepeatable: boolean;
	/** When the last piece of it was taken, by `Platform.nowMs`. */
	readonly movedMs: number;
}
/** The writes of a request that must not be applied twice. */
export interface Changes {
	/** As the caller has named them; `undefined` if they cannot be found out. */
	readonly buckets: readonly unknown[] | undefined;
	/** The header with which to ask about them. Default: the transport's token. */
	readonly authorization?: string | undefined;
}
export interface WireRequest {
	readonly method: "GET" | "HEAD" | "PUT" | "POST" | "PATCH" | "DELETE";
	readonly path: string;
	/** For a request whose path does not name its bucket. */
	readonly bucket?: string;
	readonly query?: Query;
	readonly headers?: HeaderFields;
	readonly body?: Uint8Array | string | OutgoingBody | undefined;
	/** Its `Idempotency-Key` was generated for this call, so the first attempt may say that it is the first. */
	readonly hasNewKey?: boolean;
	/** It was sent in a batch before, and its outcome is unknown. */
	readonly mayHaveRun?: boolean | undefined;
	/** The time of that batch. */
	readonly sentMs?: number | undefined;
	/** It is not retried. */
	readonly isOnce?: boolean;
	/** For a request whose `headers` do not show them. */
	readonly changes?: () => Changes | undefined;
	/** Is called before a retry that follows an attempt with an unknown outcome. If it throws, so does the call. */
	readonly onUncertain?: (error: RequestError) => void;
	/** Completes the request of each attempt, unchecked. */
	readonly onInit?: (init: RequestInit) => void;
}
/**
* The path of a bucket. An invalid name would address another path: `b/k` a key, `..` whatever lies
* above.
*/
export declare function bucketPath(route: "buckets" | "kv" | "kv64" | "import" | "export" | "watch" | "deletions", bucket: string): string;
/**
* The path of a key: readable where a URL can carry the key as it is, base64url where it cannot (bytes, and segments
* that would be rewritten on the way).
*/
export declare function keyPath(bucket: string, given: string | Uint8Array): string;
/** @param ttl `undefined` for that of the bucket */
export declare function touchRequest(bucket: string, key: string, ttl: number | string | undefined): WireRequest;
/** The headers of a write. Options that are undefined or "" are omitted. */
export declare function writeHeaders(options: WriteOptions): HeaderFields;
export declare function addressOf(url: string, { path, query }: WireRequest): string;
/**
* `redirect` is "manual" because Workers have no "error"; a redirect response has no `X-Node` and
* is refused.
*/
export declare function requestInit({ method, headers, body, onInit }: WireRequest, more: HeaderFields): RequestInit;
export declare function isOutgoing(body: WireRequest["body"]): body is OutgoingBody;
/** Cloudflare has statuses of its own, from 520 to 530, for an origin that fails. 524 is its timeout. */
export declare function standardStatus(status: number): number;
/** Every response of a node names the node. Any other comes from a foreign server. */
export declare function checkedAnswer(response: Response, url: string): Response;
/** The error that a problem document describes. */
export declare function problemOf(response: Response): Promise<RequestError>;
export declare function isRetry(value: unknown): value is Retry;
/** Metadata outside of ASCII travels as UTF-8, whose bytes a header shows as characters. */
export declare function headerOfText(text: string): string;
export declare function textOfHeader(value: string): string;
