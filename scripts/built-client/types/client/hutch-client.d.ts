import { Bucket, type BucketOptions } from "./bucket.js";
import { Calls } from "./operations/calls.js";
import type { Platform } from "./platform/platform.js";
import type { BucketDeclarations, CallOptions, ConsistencyLevel, EnsureOptions } from "./values/types.js";
import type { Send } from "./wire/wire.js";
export interface HutchClientOptions {
	/** Addresses such as `http://127.0.0.1:7001` or `unix:PATH`, at least one: of nodes, or of a load balancer. */
	readonly urls: readonly string[];
	/** The token for the `Authorization` header. A function is called for each attempt. */
	readonly token?: string | (() => string) | undefined;
	/**
	* The only certificate authorities to trust, on Node and Bun: PEM, or the path of such a file.
	* Default: the runtime's, and those in the file that `HUTCH_CA` names.
	*/
	readonly ca?: string | Uint8Array | undefined;
	/** Default: the global one. A function given here has to trust the nodes' authority by itself. */
	readonly fetch?: Send | undefined;
	/**
	* For a whole call with all its attempts; 0: no limit. Default: 10 s of silence, so a call may take longer while
	* its data, or that of the calls ahead, moves.
	*/
	readonly timeoutMs?: number | undefined;
	/** Attempts after the first one; 0: every call is sent once. Default: 3, and waits for a busy or restarting node. */
	readonly retries?: number | undefined;
	/** The reads, and the writes, in flight to one node; more wait. Default: 128; see docs/reference/client.md. */
	readonly concurrency?: number | undefined;
	/**
	* Whether simultaneous calls travel in one request, if the node takes that. By default they do, except with the
	* option `fetch`, or without a `token` while the nodes may check one. `true`: all calls have the same rights.
	*/
	readonly coalesce?: boolean | undefined;
	/** The consistency level of calls and handles that set none. Default: the bucket's level, else QUORUM. */
	readonly consistency?: ConsistencyLevel | undefined;
	/**
	* `true` gives read-your-writes and monotonic reads. A token or "new" gives the same with one
	* token that can be passed on.
	*/
	readonly session?: boolean | string | undefined;
	/**
	* `owner`: straight to a replica of the key. `any`: to each node in turn. Default: `owner` where
	* several addresses are given.
	*/
	readonly routing?: "owner" | "any" | undefined;
	/** Time and randomness, for tests. */
	readonly platform?: Partial<Platform> | undefined;
}
export declare class HutchClient {
	#private;
	constructor(options: HutchClientOptions, calls?: Calls);
	/**
	* A handle on a bucket whose values go through a codec. It stands first, so that a `resolve` beside the codec gets
	* the codec's types.
	*/
	bucket<
		Value,
		Input
	>(name: string, options: BucketOptions<Value, Input>): Bucket<Value, Input>;
	/** A handle on a bucket whose values are JSON, taken on trust to be of this type. */
	bucket<Value = unknown>(name: string, options?: Omit<BucketOptions<Value>, "codec">): Bucket<Value>;
	/**
	* Sets the declared properties of buckets where they differ, and returns the names of those
	* buckets. Any number of processes may call it at once.
	*
	*   await client.ensure({ sessions: { conflicts: "lww", ttl: "2h" }, names: { strong: true } });
	*
	* @throws RequestError with the `hutch buckets set` command if the token may not set them, if a
	* bucket is not empty, or if a cache would be emptied
	*/
	ensure(buckets: BucketDeclarations, options?: EnsureOptions): Promise<string[]>;
	/**
	* The same client in a session of its own, whose token can be handed on. `token` resumes an
	* earlier session; "" or none starts a new one.
	*/
	withSession(token?: string): HutchClient;
	/**
	* The token with which to resume this session elsewhere; "" where there is none, or where it has
	* no single token (`session: true`).
	*/
	get sessionToken(): string;
	/** Any other JSON response of a node, such as `/v1/cluster`. */
	json(path: string, options?: CallOptions): Promise<unknown>;
}
