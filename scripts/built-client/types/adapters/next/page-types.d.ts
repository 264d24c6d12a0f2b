/** What Next.js passes to its `cacheHandler`, and expects from it. */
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
