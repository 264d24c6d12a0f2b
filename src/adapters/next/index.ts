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

import { PageCache } from "./page-cache.ts";
import type { ServerContext } from "./page-types.ts";
import { type NextCacheOptions, SharedStore } from "./shared-store.ts";
import { Tags } from "./tags.ts";
import { UseCache, type UseCacheEntry } from "./use-cache.ts";
import { nextProcess, type World } from "./world.ts";

export type * from "./page-cache.ts";
export type * from "./page-types.ts";
export type { NextCacheOptions } from "./shared-store.ts";
export type { UseCacheEntry } from "./use-cache.ts";

/** `cacheHandler` wants a class, `cacheHandlers` an object: this is a class that has the object's functions, too. */
export interface NextCache extends Pick<UseCache, "set" | "getExpiration"> {
  new (server?: ServerContext): PageCache;
  get(key: string, softTags?: readonly string[]): Promise<UseCacheEntry | undefined>;
  refreshTags(): Promise<void>;
  readonly updateTags: Tags["invalidate"];
}

export function nextCache(options: NextCacheOptions = {}, world: World = nextProcess): NextCache {
  const store = new SharedStore(options, world);
  const tags = new Tags(store);
  const values = new UseCache(store, tags);
  return class extends PageCache {
    constructor(server?: ServerContext) {
      super(store, tags, server);
    }
    static get: NextCache["get"] = (key) => values.get(key);
    static set: NextCache["set"] = (key, pending) => values.set(key, pending);
    /** Tags are read with each entry. */
    static refreshTags: NextCache["refreshTags"] = async () => undefined;
    static getExpiration: NextCache["getExpiration"] = (of) => values.getExpiration(of);
    static updateTags: NextCache["updateTags"] = (...all) => tags.invalidate(...all);
  };
}

const cache: NextCache = nextCache();
// Next.js imports a handler as the default export.
export default cache;
