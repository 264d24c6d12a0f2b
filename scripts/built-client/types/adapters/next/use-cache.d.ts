import { type SharedStore } from "./shared-store.js";
import type { Tags } from "./tags.js";
/** Times are in seconds, but for `timestamp`: milliseconds since 1970. */
export interface UseCacheEntry {
	readonly value: ReadableStream<Uint8Array>;
	readonly tags: string[];
	readonly stale: number;
	readonly timestamp: number;
	readonly expire: number;
	readonly revalidate: number;
}
export declare class UseCache {
	#private;
	constructor(store: SharedStore, tags: Tags);
	get(key: string): Promise<UseCacheEntry | undefined>;
	set(key: string, pending: Promise<UseCacheEntry>): Promise<void>;
	/** Entries older than the result are not used. If no node responds, that covers all entries. */
	getExpiration(tags: readonly string[]): Promise<number>;
}
