import type { BucketDeclarations } from "../../client/types.js";
export interface DevOptions {
	/** Where your data is kept. Without it they go away with the node. */
	readonly dataDir?: string;
	/** The properties that buckets have when the start returns, as for `client.ensure`. */
	readonly buckets?: BucketDeclarations;
}
export interface DevNode {
	/** For `urls` of a client. */
	readonly url: string;
	/** Ends the node, and its folder where that was not named; so does `await using`. */
	stop(): Promise<void>;
	[Symbol.asyncDispose](): Promise<void>;
}
/** The result of an implementation's start. */
export interface Started {
	readonly url: string;
	stop(): Promise<void>;
}
/**
* Returns the node that runs on the same folder already, or that the same start gave before `bun
* --hot` loaded the program anew; otherwise calls `begin`. Without `--hot` two starts are two
* nodes, so that parallel tests are isolated.
*/
export declare function runningOr({ dataDir, buckets }: DevOptions, begin: (dataDir: string | undefined) => Promise<Started>): Promise<DevNode>;
