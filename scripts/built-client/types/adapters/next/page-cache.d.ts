import type { GetContext, PageEntry, PageValue, ServerContext, SetContext } from "./page-types.js";
import { type SharedStore } from "./shared-store.js";
import type { Tags } from "./tags.js";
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
