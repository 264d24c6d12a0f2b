/** Listings of keys: the request for a page, and the parsing of its response. */
import type { SiblingJson } from "../../base/encoding/sibling-json.js";
import { type EntryJson } from "./readings.js";
import type { ListedPage, ListOptions, PageOptions } from "../values/types.js";
import type { Query } from "./wire.js";
export interface ListedJson extends EntryJson {
	readonly key?: string;
	readonly keyB64?: string;
	readonly etag: string;
	readonly size: number;
	readonly siblings: number | readonly SiblingJson[];
}
export interface PageJson {
	readonly keys: readonly ListedJson[];
	readonly prefixes?: readonly (string | {
		readonly prefixB64: string;
	})[];
	readonly cursor?: string;
	readonly partial: boolean;
}
export declare function listQuery(options: Omit<PageOptions, "prefix"> & {
	readonly prefix?: Query[string];
}, withValues: boolean): Query;
/** Yields one page after the other, up to `options.take` keys. */
export declare function pagesOf(options: ListOptions, read: (options: PageOptions) => Promise<PageJson>): AsyncGenerator<PageJson, void, undefined>;
export declare function listedPage({ keys, prefixes, cursor, partial }: PageJson): ListedPage;
/** Reads a page. With `isWhole`, a page that misses part of the bucket is requested again. */
export declare function readPage(response: Response, isWhole: boolean): Promise<PageJson>;
