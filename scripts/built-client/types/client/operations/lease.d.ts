import { type Platform } from "../platform/platform.js";
import type { CallOptions, WriteOptions, Written } from "../values/types.js";
declare global {
	interface SymbolConstructor {
		readonly asyncDispose: unique symbol;
	}
}
export interface LeaseOptions extends CallOptions {
	/** How long the lease lasts without a renewal: `30s`, `5m`, or seconds; at least 5 s. Default 30 s. */
	readonly ttl?: number | string | undefined;
	/** How long to wait while the lease is held or the cluster is away: `30s`, `5m`, or seconds. Default 0. */
	readonly wait?: number | string | undefined;
}
/** A bucket of strings. */
export interface LeaseTarget {
	put(key: string, value: string, options: WriteOptions): Promise<Written>;
	delete(key: string, options: WriteOptions): Promise<Written>;
}
export declare const TTL_MS_MIN = 5e3;
export declare class Lease {
	#private;
	readonly key: string;
	/** Greater than that of every holder before. */
	readonly fencingToken: number;
	/** Aborts when the lease is lost, or may be. */
	readonly signal: AbortSignal;
	private constructor();
	/**
	* `undefined` if another process holds the lease. @throws RequestError `bad-consistency` where
	* the bucket is not strong, and `lease-lost` if the responses take most of the TTL
	*/
	static take(target: LeaseTarget, platform: Platform, key: string, { ttl, wait, ...options }: LeaseOptions): Promise<Lease | undefined>;
	/** The time until the last confirmed write of the lease expires. Work has to end within it after `signal` aborts. */
	get remainingMs(): number;
	[Symbol.asyncDispose](): Promise<void>;
	/**
	* Releases the lease, so that others can take it at once. A lease that is already lost needs no
	* release.
	*/
	release(): Promise<void>;
}
