import { type SharedStore } from "./shared-store.js";
/**
* The latest invalidation among several tags. Entries from before `expiredMs` are gone, from before
* `staleMs` stale; 0: never.
*/
export interface Invalidated {
	readonly expiredMs: number;
	readonly staleMs: number;
	/** The latest `confirm` or `noteFirstUse` among them. */
	readonly validMs: number;
}
export declare class Tags {
	#private;
	constructor(store: SharedStore);
	/** @param durations entries become stale, and are gone after `expire` seconds; without it they are gone at once */
	invalidate(tags: readonly string[], durations?: {
		readonly expire?: number | undefined;
	}): Promise<void>;
	confirm(tag: string): Promise<void>;
	noteFirstUse(tag: string): Promise<void>;
	/** Throws if a node does not respond. */
	read(tags: readonly string[]): Promise<Invalidated>;
}
