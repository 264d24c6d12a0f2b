import type { ListedJson } from "../wire/listing.js";
import { type Platform } from "../platform/platform.js";
/** An id comes every second, so a node that is silent for this long counts as dead. */
export declare const WATCH_SILENT_MS: number;
export interface WatchLine extends Partial<ListedJson> {
	readonly deleted?: true;
	readonly expired?: true;
	/** The backlog of changes has been delivered. */
	readonly ready?: true;
	/** The position at which to resume, on any node. */
	readonly id?: string;
}
/**
* Ends with its reader, or with `signal`. A failure at the start is thrown; a later one only if a
* retry would fail too.
*
* @param open opens the lines from a position, on some node
* @param since "0" for all existing keys, "" for new changes only
*/
export declare function watchLines(open: (since: string) => Promise<ReadableStream<Uint8Array>>, platform: Platform, since: string, signal?: AbortSignal): AsyncGenerator<WatchLine, void, undefined>;
