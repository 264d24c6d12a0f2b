import { type SharedStore } from "./shared-store.js";
import type { Tags } from "./tags.js";
/** Fields are strings, JSON, bytes, or a `Map` of bytes; `null` remembers that there is no such page. */
export type PageValue = Readonly<Record<string, unknown>> | null;
export interface Lifetime {
	readonly revalidate: number | false;
	readonly expire?: number | undefined;
}
/** The context that a server provides; see `CacheHandlerContext` of Next.js. */
export interface ServerContext {
	readonly serverDistDir?: string | undefined;
	readonly fs?: {
		readFile(path: string, encoding: "utf8"): Promise<unknown>;
	} | undefined;
}
export interface GetContext {
	readonly kind?: string | undefined;
	readonly tags?: readonly string[] | undefined;
	readonly softTags?: readonly string[] | undefined;
}
export interface SetContext {
	readonly fetchCache?: boolean | undefined;
	readonly cacheControl?: Lifetime | undefined;
}
export interface PageEntry {
	readonly lastModified: number;
	readonly value: PageValue;
	readonly cacheControl?: Lifetime | undefined;
}
export declare class PageCache {
	#private;
	constructor(store: SharedStore, tags: Tags, server?: ServerContext);
	get(key: string, context?: GetContext): Promise<PageEntry | null>;
	set(key: string, value: PageValue, context?: SetContext): Promise<void>;
	revalidateTag(tags: string | readonly string[], durations?: {
		readonly expire?: number | undefined;
	}): Promise<void>;
	/** Nothing is kept for a request. */
	resetRequestCache(): void;
}
