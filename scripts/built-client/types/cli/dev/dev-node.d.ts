import type { BucketDeclarations } from "../../client/values/types.js";
export interface DevOptions {
	/** Where your data is kept. Without it they go away with the node. */
	readonly dataDir?: string;
	/** The properties that buckets have when the start returns, as for `client.ensure`. */
	readonly buckets?: BucketDeclarations;
	/** The HTTP port on 127.0.0.1. Without it, or with 0, the node takes a free one. */
	readonly port?: number;
	/** The port for Redis clients on 127.0.0.1; 0 takes a free one. Without it the node has none. */
	readonly redisPort?: number;
}
export interface DevNode {
	/** For `urls` of a client. */
	readonly url: string;
	/** For a Redis client, such as `redis://127.0.0.1:6379`, if the node was started with `redisPort`. */
	readonly redisUrl?: string | undefined;
	/**
	* Lets time pass for the node, so that values, leases and cache entries age: `31m`, `7d`, or seconds. The clocks of
	* clients do not move. A node with a `dataDir` refuses it.
	*/
	advanceClock(duration: number | string): Promise<void>;
	/** Ends the node, and its folder where that was not named; so does `await using`. */
	stop(): Promise<void>;
	[Symbol.asyncDispose](): Promise<void>;
}
/** The result of an implementation's start. */
export interface Started {
	readonly url: string;
	readonly redisUrl: string | undefined;
	advanceClock(ms: number): Promise<void>;
	stop(): Promise<void>;
}
/**
* Returns the node that runs on the same folder already, or that the same start gave before `bun
* --hot` loaded the program anew; otherwise calls `begin`. Without `--hot` two starts are two
* nodes, so that parallel tests are isolated.
*/
export declare function runningOr(options: DevOptions, begin: (dataDir: string | undefined) => Promise<Started>): Promise<DevNode>;
