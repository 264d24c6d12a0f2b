import { type DevNode, type DevOptions } from "./dev-node.js";
export type { DevNode, DevOptions } from "./dev-node.js";
/**
* Starts a node for development and tests, on a free port unless `port` names one.
*
* @example
* await using node = await start();
* const client = new HutchClient({ urls: [node.url] });
*/
export declare function start(options: DevOptions & {
	readonly redisPort: number;
}): Promise<DevNode & {
	readonly redisUrl: string;
}>;
/** Starts a node for development and tests. It has a `redisUrl` only with `redisPort`. */
export declare function start(options?: DevOptions): Promise<DevNode>;
