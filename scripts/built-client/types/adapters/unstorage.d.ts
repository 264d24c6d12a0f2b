/**
* `hutch/unstorage`: a driver that knows several nodes. Nitro and Nuxt take it by its name:
*
*   storage: { cache: { driver: "hutch/unstorage", urls: ["http://10.0.0.1:7001", "http://10.0.0.2:7001"] } }
*
* Keys lie in the bucket as with the http driver on `/unstorage/{bucket}`, so both may be used on the same one.
*/
import { HutchClient, type HutchClientOptions } from "../client/index.js";
/** The nodes are named by `urls`, with the other client options, or by an existing `client`. */
export interface DriverOptions extends Partial<HutchClientOptions> {
	readonly client?: HutchClient | undefined;
	/** Default: `cache`. */
	readonly bucket?: string | undefined;
	/** The default TTL of a value in seconds; 0 as in `ItemOptions`. */
	readonly ttl?: number | undefined;
	/** Between the parts of a stored key. Default: `/`, as with the http driver. */
	readonly separator?: "/" | ":" | undefined;
}
/** The driver type that `createStorage` and `mount` accept. */
export interface HutchDriver {
	readonly name: string;
	readonly options: DriverOptions;
	getInstance(): HutchClient;
	hasItem(key: string): Promise<boolean>;
	getItem(key: string): Promise<string | null>;
	getItemRaw(key: string): Promise<Uint8Array | null>;
	setItem(key: string, value: string, options?: ItemOptions): Promise<void>;
	setItemRaw(key: string, value: unknown, options?: ItemOptions): Promise<void>;
	removeItem(key: string, options?: object): Promise<void>;
	getKeys(base?: string, options?: object): Promise<string[]>;
	clear(base?: string, options?: object): Promise<void>;
}
export interface ItemOptions {
	/** Seconds; 0 for no expiry, unless the bucket has a `ttl`. */
	readonly ttl?: number | undefined;
}
export declare function hutchDriver(options: DriverOptions): HutchDriver;
export default hutchDriver;
