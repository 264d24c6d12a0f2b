import { type Bucket, type HutchClientOptions } from "../../client/index.js";
import { type Unpacked } from "./packed.js";
import type { World } from "./world.js";
export declare const LIFE_SECONDS: number;
/**
* The options of `HutchClient`. Nodes and token are those of `HUTCH_URL` and `HUTCH_TOKEN` unless
* they are named.
*/
export interface NextCacheOptions extends Partial<HutchClientOptions> {
	/** Default: `next`. */
	readonly bucket?: string | undefined;
	/**
	* The bucket for the state of tags. Default: `bucket`. If that is a cache, this must be another
	* bucket, because an evicted invalidation would let stale entries be served.
	*/
	readonly tagBucket?: string | undefined;
}
/** Stores a packed entry with a TTL in seconds. */
export type Write = (kind: string, name: string, entry: Uint8Array, seconds: number) => Promise<void>;
export declare class SharedStore {
	#private;
	readonly world: World;
	constructor(options: NextCacheOptions, world: World);
	get isBuilding(): boolean;
	/** Created lazily, because by then Next.js has read its environment files. */
	get tags(): Bucket<unknown>;
	/** Ends the pause, for operations that must not wait for it. */
	endPause(): void;
	/** Returns the result of `work`, or `otherwise` if the store fails. */
	ask<Answer>(work: () => Promise<Answer>, otherwise: Answer): Promise<Answer>;
	read<Head>(kind: string, name: string): Promise<Unpacked<Head> | undefined>;
	/**
	* Runs `prepare`, which may take long before it writes. Its write is skipped if a later call for the same `id` has
	* been sent by then, so the last call wins without waiting for an earlier render.
	*
	* Where the entry is refused, the old one is deleted: it would be served for as long as the new
	* ones are refused.
	*/
	inOrder(id: string, prepare: (write: Write) => Promise<void>): Promise<void>;
	/** Names that are too long for a key are hashed. */
	keyOf(kind: string, name: string): Promise<string>;
}
