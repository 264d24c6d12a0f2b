import { type Bucket, type HutchClientOptions } from "../../client/index.js";
import { type Unpacked } from "./packed.js";
import type { World } from "./world.js";
export declare const LIFE_SECONDS: number;
/** What `HutchClient` takes; nodes and token are those of `HUTCH_URL` and `HUTCH_TOKEN` unless they are named. */
export interface NextCacheOptions extends Partial<HutchClientOptions> {
	/** Default: `next`. */
	readonly bucket?: string | undefined;
	/**
	* Bucket for what is known of tags. Default: `bucket`. Beside one that is a cache it has to be another one: a
	* cache that forgets that a tag was invalidated shows what is older.
	*/
	readonly tagBucket?: string | undefined;
}
export declare class SharedStore {
	#private;
	readonly world: World;
	constructor(options: NextCacheOptions, world: World);
	get isBuilding(): boolean;
	/** Made when it is needed first: by then Next.js has read the files of the environment. */
	get tags(): Bucket<unknown>;
	/** What must not wait until the nodes are asked again by themselves. */
	endPause(): void;
	/** The answer of `work`, or `otherwise` where the store has none. */
	ask<Answer>(work: () => Promise<Answer>, otherwise: Answer): Promise<Answer>;
	read<Head>(kind: string, name: string): Promise<Unpacked<Head> | undefined>;
	/**
	* Where the entry is refused, the old one is deleted: it would be served for as long as the new ones are refused.
	*
	* @param seconds that it may be used; the store forgets it then
	*/
	write<Head>(kind: string, name: string, entry: Unpacked<Head>, seconds: number): Promise<void>;
	/** Names that are too long for a key are hashed. */
	keyOf(kind: string, name: string): Promise<string>;
}
