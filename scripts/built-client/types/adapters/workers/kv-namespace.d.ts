/**
* A bucket as the KV namespace of a Worker, for code that was written for one.
*
* Unlike in Workers KV, a read sees every write before it, nothing is cached unless the
* namespace has the option `cacheTtl`, and a key takes more than one write a second. Keys and
* values may be as large as in Workers KV once nodes and bucket allow it; a refusal says how to
* raise the limit.
*/
import { type HutchClient } from "../../client/index.js";
export declare const KEY_BYTES_MAX: number;
export declare const VALUE_BYTES_MAX: number;
export type ValueType = "text" | "json" | "arrayBuffer" | "stream";
/** A stream of whichever runtime: each has a type of its own for them. */
export type PutValue = string | ArrayBuffer | ArrayBufferView | {
	readonly locked: boolean;
};
/** The name of a type, alone or among options. */
export type Wanted<Type extends ValueType = ValueType> = Type | {
	readonly type?: Type | undefined;
	readonly cacheTtl?: number | undefined;
};
export interface PutOptions {
	/** Seconds. */
	readonly expirationTtl?: number | undefined;
	/** Seconds since 1970. */
	readonly expiration?: number | undefined;
	readonly metadata?: unknown;
}
export interface ValueWithMetadata<
	Value = unknown,
	Meta = unknown
> {
	readonly value: Value | null;
	readonly metadata: Meta | null;
	readonly cacheStatus: null;
}
export interface ListOptions {
	readonly prefix?: string | null | undefined;
	readonly limit?: number | undefined;
	readonly cursor?: string | null | undefined;
}
export interface ListedKey<Meta = unknown> {
	readonly name: string;
	/** Seconds since 1970. */
	readonly expiration?: number;
	readonly metadata?: Meta;
}
export type ListedKeys<Meta = unknown> = {
	keys: ListedKey<Meta>[];
	list_complete: true;
	cacheStatus: null;
} | {
	keys: ListedKey<Meta>[];
	list_complete: false;
	cursor: string;
	cacheStatus: null;
};
export interface KvNamespaceOptions {
	/** Whether the `cacheTtl` of a read is its staleness bound, in seconds. By default every read is fresh. */
	readonly cacheTtl?: boolean | undefined;
}
export declare class KvNamespace {
	#private;
	constructor(client: HutchClient, bucket: string, options?: KvNamespaceOptions);
	/** Returns the value, or `null`. For a list of keys it returns a `Map` of these. */
	get(key: string, wanted?: Wanted<"text">): Promise<string | null>;
	get<Json = unknown>(key: string, wanted?: Wanted<"json">): Promise<Json | null>;
	get(key: string, wanted?: Wanted<"arrayBuffer">): Promise<ArrayBuffer | null>;
	get<Stream = ReadableStream>(key: string, wanted?: Wanted<"stream">): Promise<Stream | null>;
	get(keys: readonly string[], wanted?: Wanted<"text">): Promise<Map<string, string | null>>;
	get<Json = unknown>(keys: readonly string[], wanted?: Wanted<"json">): Promise<Map<string, Json | null>>;
	getWithMetadata<Meta = unknown>(key: string, wanted?: Wanted<"text">): Promise<ValueWithMetadata<string, Meta>>;
	getWithMetadata<
		Json = unknown,
		Meta = unknown
	>(key: string, wanted?: Wanted<"json">): Promise<ValueWithMetadata<Json, Meta>>;
	getWithMetadata<Meta = unknown>(key: string, wanted?: Wanted<"arrayBuffer">): Promise<ValueWithMetadata<ArrayBuffer, Meta>>;
	getWithMetadata<
		Meta = unknown,
		Stream = ReadableStream
	>(key: string, wanted?: Wanted<"stream">): Promise<ValueWithMetadata<Stream, Meta>>;
	getWithMetadata<Meta = unknown>(keys: readonly string[], wanted?: Wanted<"text">): Promise<Map<string, ValueWithMetadata<string, Meta>>>;
	getWithMetadata<
		Json = unknown,
		Meta = unknown
	>(keys: readonly string[], wanted?: Wanted<"json">): Promise<Map<string, ValueWithMetadata<Json, Meta>>>;
	put(key: string, value: PutValue, options?: PutOptions): Promise<void>;
	delete(key: string): Promise<void>;
	/**
	* Reads the values too, because metadata comes with them. The cursor is the key at which the next
	* page continues.
	*/
	list<Meta = unknown>(options?: ListOptions): Promise<ListedKeys<Meta>>;
}
