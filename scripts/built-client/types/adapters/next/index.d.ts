/**
* `hutch/next`: one cache for all servers of a Next.js application. It implements both cache
* interfaces of Next.js, so one file serves either setting (`next.config.js`):
*
*   const cache = require.resolve("hutch/next");
*   module.exports = { cacheHandler: cache, cacheHandlers: { default: cache, remote: cache }, cacheMaxMemorySize: 0 };
*
* The nodes are those of `HUTCH_URL`. For more, a file of your own: `export default nextCache({
* bucket: "shop" })`.
*/
import { PageCache } from "./page-cache.js";
import type { ServerContext } from "./page-types.js";
import { type NextCacheOptions } from "./shared-store.js";
import { Tags } from "./tags.js";
import { UseCache, type UseCacheEntry } from "./use-cache.js";
import { type World } from "./world.js";
export type * from "./page-cache.js";
export type * from "./page-types.js";
export type { NextCacheOptions } from "./shared-store.js";
export type { UseCacheEntry } from "./use-cache.js";
/** `cacheHandler` wants a class, `cacheHandlers` an object: this is a class that has the object's functions, too. */
export interface NextCache extends Pick<UseCache, "set" | "getExpiration"> {
	new (server?: ServerContext): PageCache;
	get(key: string, softTags?: readonly string[]): Promise<UseCacheEntry | undefined>;
	refreshTags(): Promise<void>;
	readonly updateTags: Tags["invalidate"];
}
export declare function nextCache(options?: NextCacheOptions, world?: World): NextCache;
declare const cache: NextCache;
export default cache;
