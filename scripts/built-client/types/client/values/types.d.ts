/** The argument and result types of `HutchClient`. */
import type { HutchError } from "../../base/errors.js";
/** `ONE`, `QUORUM`, `ALL`, or a dictionary such as `r=2, w=2`. */
export type ConsistencyLevel = "ONE" | "QUORUM" | "ALL" | "STRONG" | "EACH_QUORUM" | (string & {});
export type Metadata = Readonly<Record<string, string>>;
/**
* Reports the progress of a transfer.
*
* @param totalBytes `undefined` if the size is unknown
*/
export type Progress = (doneBytes: number, totalBytes: number | undefined) => void;
/** The options of every call. */
export interface CallOptions {
	readonly consistency?: ConsistencyLevel | undefined;
	/** For the whole call with all its attempts and pauses. */
	readonly timeoutMs?: number | undefined;
	readonly signal?: AbortSignal | undefined;
}
/**
* One of several concurrent values. There is no `value` if it is a tombstone (`isDeleted`), or too
* large to be sent with others. Such a large one has `sizeBytes`, and `download` gives it by its
* `dot`.
*/
export interface Sibling<Value> {
	readonly value: Value | undefined;
	readonly sizeBytes?: number | undefined;
	readonly isDeleted: boolean;
	readonly dot: string;
	/** The hybrid logical clock of the write. A later one compares as the greater string. */
	readonly hlc: string;
	readonly contentType: string;
	readonly metadata: Metadata;
	/** RFC 3339; `undefined` for never. */
	readonly expiresAt?: string | undefined;
	/** The stored encoding; `value` is decoded. */
	readonly contentEncoding?: string | undefined;
}
/** Merges concurrent values into one that replaces them all; `undefined` deletes the key. */
export type Resolve<
	Value,
	Input = Value
> = (siblings: readonly Sibling<Value>[], key: string) => Input | undefined | Promise<Input | undefined>;
export interface ReadOptions<
	Value,
	Input = Value
> extends CallOptions {
	/**
	* Allows the result of a read that began up to this long ago, which the client or a node then has in memory.
	* Default: the handle's bound, else 0. `update` and the reads of a session ignore it.
	*/
	readonly maxStalenessMs?: number | undefined;
	readonly resolve?: Resolve<Value, Input> | undefined;
	/** Whether a resolved value is written, with the context of the siblings. Default: true. */
	readonly writeBack?: boolean | undefined;
	/** Also extends the key's life to this TTL, or to the bucket's for `true`. Such a read has no staleness bound. */
	readonly touch?: number | string | boolean | undefined;
}
export interface TouchOptions extends CallOptions {
	/** Seconds, or `60s`, `5m`, `2h`, `7d`. Default: the bucket's `ttl`. */
	readonly ttl?: number | string | undefined;
}
export interface GetOrSetOptions extends CallOptions, Pick<WriteOptions, "ttl" | "metadata" | "contentType" | "contentEncoding"> {
	readonly maxStalenessMs?: number | undefined;
	/** Gets each error of the store, which does not fail the call. Default: a warning on the console. */
	readonly onError?: ((error: unknown) => void) | undefined;
}
export interface WriteOptions extends CallOptions {
	/**
	* The causal context: the write replaces exactly the versions that it covers, and none for "".
	* Default: the context of this handle's last read of the key; for a delete, only in a strong bucket.
	*/
	readonly context?: string | undefined;
	/** Seconds, or `60s`, `5m`, `2h`, `7d`, `keep` or `never`. Default: the bucket's `ttl`. */
	readonly ttl?: number | string | undefined;
	/** RFC 3339. */
	readonly expiresAt?: string | undefined;
	/** At most 4 KiB; names in lower case. */
	readonly metadata?: Metadata | undefined;
	readonly contentType?: string | undefined;
	/** `gzip` or `deflate`: the value is compressed here, and read as it was. */
	readonly contentEncoding?: string | undefined;
	/** An etag or `*`; in an ordinary bucket, a failover may let two writes pass. */
	readonly ifMatch?: string | undefined;
	readonly ifNoneMatch?: string | undefined;
	/** The value may replace a CRDT, after which no `patch` can change the key. Default: such a write fails. */
	readonly replaceCrdt?: boolean | undefined;
	/** Makes a write safe to retry across processes. Default: a new one for each call. */
	readonly idempotencyKey?: string | undefined;
}
/** `timeoutMs` is how long a node may neither read nor respond. Default: a minute. */
export interface UploadOptions extends Omit<WriteOptions, "contentEncoding"> {
	/** Progress restarts if the upload is retried on another node. */
	readonly onProgress?: Progress | undefined;
}
/** `timeoutMs` is how long a node may stay silent. Default: 10 s. */
export interface DownloadOptions extends CallOptions {
	/** The first and last byte offsets, counted from 0. Without the last, the range extends to the end. */
	readonly range?: readonly [first: number, last?: number | undefined] | undefined;
	/** One of several siblings, by its `dot`. */
	readonly dot?: string | undefined;
	readonly onProgress?: Progress | undefined;
}
/** The metadata of a value. */
interface ValueFacts {
	readonly context: string;
	readonly etag: string;
	/** RFC 3339; `undefined` for never. */
	readonly expiresAt: string | undefined;
	readonly metadata: Metadata;
	readonly contentType: string;
	/** The stored encoding, if the runtime reports it. The returned content is decoded. */
	readonly contentEncoding?: string | undefined;
}
/** A value that is being streamed. */
export interface Download extends ValueFacts {
	readonly key: string;
	/** To be read to its end or cancelled; fails where the rest cannot be had. */
	readonly stream: ReadableStream<Uint8Array>;
	/** The stored size of the whole value, even for a range; `undefined` if it is unknown. */
	readonly sizeBytes: number | undefined;
}
export interface ValueEntry<Value> extends ValueFacts {
	readonly kind: "value";
	readonly key: string;
	readonly value: Value;
}
export interface AbsentEntry {
	readonly kind: "absent";
	readonly key: string;
	readonly value: undefined;
	/** It covers the tombstone, or no version if the key has none. A write with it spares concurrent writes. */
	readonly context: string;
}
export interface SiblingsEntry<Value> {
	readonly kind: "siblings";
	readonly key: string;
	readonly siblings: readonly Sibling<Value>[];
	readonly context: string;
	readonly etag: string;
}
export type Entry<Value> = ValueEntry<Value> | AbsentEntry | SiblingsEntry<Value>;
/**
* An entry of a list or batch whose value cannot be read, because the codec rejects it or it is too
* large to be sent with others. Accessing `value` or `siblings` throws `error`. Their type is
* `never`, so code that handles only the other kinds stays correct.
*/
export interface FailedEntry extends Omit<ValueFacts, "contentType" | "contentEncoding"> {
	readonly kind: "failed";
	readonly key: string;
	readonly error: HutchError;
	readonly value: never;
	readonly siblings: never;
}
/** An acknowledged write. */
export interface Written {
	readonly key: string;
	readonly context: string;
	readonly etag: string;
	/** `n=3, ok=2, primary=2, hinted=0, durable=2`. */
	readonly acks: string;
	/** How many concurrent values the key has now. */
	readonly siblingCount: number;
	/** In a strong bucket it grows with each write of the key. It is 0 in all others. */
	readonly fencingToken: number;
}
/** Returns the new value, or `undefined` to write nothing. */
export type Change<
	Value,
	Input
> = (current: Value | undefined) => Input | undefined | Promise<Input | undefined>;
export interface UpdateOptions<
	Value,
	Input
> extends ReadOptions<Value, Input>, Pick<WriteOptions, "ttl" | "expiresAt" | "metadata" | "contentType" | "contentEncoding" | "idempotencyKey" | "replaceCrdt"> {
	/** With "", the condition alone identifies the replaced version. Not for buckets with `"blindPut":"sibling"`. */
	readonly context?: "" | undefined;
}
export interface Updated<
	Value,
	Input
> {
	/** The written value, or the read value if `change` wrote nothing. */
	readonly value: Input | Value | undefined;
	/** `undefined` where nothing was written. */
	readonly written: Written | undefined;
}
/** A member of a set. */
export type Member = string | number | boolean | null;
/**
* An update of a CRDT. A number or a list applies to the key itself, an object to its fields.
* Removals are applied first.
*/
export interface Patch {
	readonly delete?: readonly string[];
	readonly remove?: readonly Member[] | Readonly<Record<string, readonly Member[]>>;
	readonly set?: Readonly<Record<string, unknown>>;
	readonly add?: readonly Member[] | Readonly<Record<string, readonly Member[]>>;
	/** Integers. A second call counts again, but the retries within one call count once. */
	readonly increment?: number | Readonly<Record<string, number>>;
	/** The whole value, which becomes a CRDT even if the key holds a plain value. It stands alone. */
	readonly replace?: number | object;
}
/** As for a write. An existing key lives at least this long. */
export interface PatchOptions extends Omit<WriteOptions, "context" | "metadata" | "contentType" | "contentEncoding" | "replaceCrdt"> {
	/** Removes members and fields only as far as this context covers them. Default: all current ones. */
	readonly context?: string | undefined;
}
export interface ListOptions extends CallOptions {
	readonly prefix?: string | undefined;
	/** The lower bound, inclusive, also with `isReverse`. */
	readonly start?: string | undefined;
	/** The upper bound, exclusive. */
	readonly end?: string | undefined;
	/** Continues after the page of `list` that has returned it. */
	readonly cursor?: string | undefined;
	readonly isReverse?: boolean | undefined;
	/** Keys of one page, 1 to 10,000; of the iterators: how many are fetched at a time. */
	readonly limit?: number | undefined;
	/** An iteration ends after this many keys, and fetches no more. For one page it is the default `limit`. */
	readonly take?: number | undefined;
}
export interface AddOptions extends WriteOptions {
	/** The beginning of the new key, such as its group: `"ann/"`. */
	readonly prefix?: string | undefined;
}
export interface PageOptions extends ListOptions {
	/** Groups keys into `prefixes` by the part before this delimiter. */
	readonly delimiter?: string | undefined;
	/** Gives each key its `entry`, in the same request. */
	readonly values?: boolean | undefined;
}
/** A key in a list. One that is not UTF-8 has its bytes in `keyBytes` and `key` as base64url. */
export interface ListedKey {
	readonly key: string;
	readonly keyBytes: Uint8Array | undefined;
	readonly etag: string;
	readonly sizeBytes: number;
	readonly expiresAt: string | undefined;
	readonly siblingCount: number;
	/** Set beside the `entry` of a CRDT, whose copy is written with `patch(key, { replace })`. */
	readonly isCrdt?: true;
}
export interface ListedEntry<Value> extends ListedKey {
	readonly entry: Entry<Value> | FailedEntry;
}
/** Such as the `resolve` of a `Promise<void>`. The second signature keeps it out of the inference of parameters. */
interface PlainCallback {
	(): void;
	<_Unused>(): void;
}
export interface WatchOptions extends Pick<CallOptions, "signal"> {
	readonly prefix?: string | undefined;
	/** The `marker` of an earlier change, `10m`, an instant, or `0` for all that is there; left out: from now on. */
	readonly since?: string | undefined;
	/** Called when the backlog of changes has been delivered, each time that the watch starts or restarts. */
	readonly onReady?: ((marker: string) => void) | PlainCallback | undefined;
	/** Called about once a second with the newest position, which covers all changes that were delivered before. */
	readonly onMarker?: ((marker: string) => void) | undefined;
}
/** The current state of a changed key. */
export interface Changed<Value> {
	/** A key that is not UTF-8 is given as base64url, with its bytes in `keyBytes`. */
	readonly key: string;
	readonly keyBytes: Uint8Array | undefined;
	/** `{ kind: "absent" }` where it is deleted. */
	readonly entry: Entry<Value> | FailedEntry;
	/** Set if the key is absent because it has expired, in a bucket with `expiryEvents`. */
	readonly expired?: true | undefined;
	/** A watch that resumes from this marker, on any node, delivers this change again and all later ones. */
	readonly marker: string;
}
export interface ListedPage<Key = ListedKey> {
	readonly keys: readonly Key[];
	readonly prefixes: readonly string[];
	/** "" on the last page. */
	readonly cursor: string;
	/** True where a part of the bucket could not be read. */
	readonly isPartial: boolean;
}
export type BatchOperation<Input> = {
	readonly op: "get";
	readonly key: string;
} | (BatchWrite & {
	readonly op: "put";
	readonly value: Input;
	readonly ttl?: number | "never";
	readonly replaceCrdt?: boolean;
}) | (BatchWrite & {
	readonly op: "patch";
	readonly patch: Patch;
	readonly ttl?: number | "never";
}) | (BatchWrite & {
	readonly op: "delete";
});
/** The common options of the writes of a batch; `ttl` is in seconds. */
export interface BatchWrite {
	readonly key: string;
	readonly context?: string;
	readonly ifMatch?: string;
}
/** The result of the operation at the same index. */
export type BatchResult<Value> = Entry<Value> | ({
	readonly kind: "written";
} & Pick<Written, "key" | "context" | "etag">) | {
	readonly kind: "failed";
	readonly key: string;
	readonly error: HutchError;
};
/** One of these words. A declaration in a variable has the type `string`, so the node checks it. */
type Word<Words extends string> = Words | (string & {});
/**
* The properties that a bucket needs, as in `PATCH /v1/buckets/NAME`. A size is bytes or a text such
* as "16MiB", and `ttl` is seconds or a text such as "2h".
*/
export interface BucketDeclaration {
	readonly n?: number | undefined;
	readonly conflicts?: Word<"siblings" | "lww"> | undefined;
	readonly blindPut?: Word<"supersede" | "sibling"> | undefined;
	readonly consistency?: string | undefined;
	readonly strict?: boolean | undefined;
	readonly strong?: boolean | undefined;
	/** A size alone stands for `{ bytesMax }`. */
	readonly cache?: number | string | {
		readonly bytesMax?: number | string | undefined;
		readonly policy?: string | undefined;
	} | null | undefined;
	readonly ttl?: number | string | undefined;
	readonly siblingsMax?: number | undefined;
	readonly valueBytesMax?: number | string | undefined;
	readonly quotaBytes?: number | string | undefined;
	readonly links?: readonly string[] | undefined;
	readonly readOnly?: boolean | undefined;
	readonly expiryEvents?: boolean | undefined;
	/** Any other property is passed to the node, and refused if the node does not have it. */
	readonly [property: string]: unknown;
}
/** Declarations by the name of their bucket. */
export type BucketDeclarations = Readonly<Record<string, BucketDeclaration>>;
export interface EnsureOptions extends Omit<CallOptions, "consistency"> {
	/** Allows another size or policy for an existing cache, which empties it. */
	readonly resizeCaches?: boolean | undefined;
}
export {};
