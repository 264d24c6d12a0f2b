import type { Calls } from "./calls.js";
import { type Codec } from "./codecs.js";
import { Lease, type LeaseOptions } from "./lease.js";
import type { BatchOperation, BatchResult, CallOptions, Change, Changed, Download, DownloadOptions, Entry, FailedEntry, ListOptions, ListedKey, ListedPage, PageOptions, Patch, PatchOptions, ReadOptions, Resolve, UpdateOptions, Updated, UploadOptions, WatchOptions, WriteOptions, Written } from "./types.js";
import { type UploadSource } from "./upload.js";
export declare const UPDATE_ATTEMPTS_MAX = 10;
export interface BucketOptions<
	Value,
	Input = Value
> {
	readonly codec: Codec<Value, Input>;
	/** For every read of this handle that finds siblings. */
	readonly resolve?: Resolve<Value, Input> | undefined;
	readonly consistency?: CallOptions["consistency"];
}
export declare class Bucket<
	Value,
	Input = Value
> {
	#private;
	readonly name: string;
	constructor(name: string, calls: Calls, options: BucketOptions<Value, Input>);
	/**
	* The value, or `undefined` where the key is absent.
	*
	* @throws SiblingsError where there are several values and nothing resolves them
	*/
	get(key: string, options?: ReadOptions<Value, Input>): Promise<Value | undefined>;
	/** The value with all that belongs to it; its siblings where nothing resolves them; or that it is absent. */
	getEntry(key: string, options?: ReadOptions<Value, Input>): Promise<Entry<Value>>;
	has(key: string, options?: CallOptions): Promise<boolean>;
	/** Writes a value that follows what this handle has read of the key, or what `context` covers. */
	put(key: string, value: Input, options?: WriteOptions): Promise<Written>;
	/**
	* Writes a value of any size, read while it is sent: a `File` or `Blob`, bytes, a stream, or a function that opens
	* one. All but a bare stream are sent anew where a node fails. Nobody sees the value before it is whole.
	*
	*   await media.upload("film.mp4", file, { onProgress: (done, total) => show(done, total) });
	*/
	upload(key: string, source: UploadSource, options?: UploadOptions): Promise<Written>;
	/**
	* A value, or a part of it, as a stream; `undefined` where the key is absent. Where its node dies the stream goes on
	* from another one, and fails where the value has been replaced meanwhile.
	*
	*   const film = await media.download("film.mp4", { range: [0, 999] });
	*   if (film !== undefined) for await (const piece of film.stream) show(piece);
	*
	* @throws SiblingsError where there are several values; `dot` names one of them
	*/
	download(key: string, options?: DownloadOptions): Promise<Download | undefined>;
	/** Absent already is fine. */
	delete(key: string, options?: WriteOptions): Promise<Written>;
	/**
	* Changes a value that merges by itself: counts, sets, fields, changed by many at once without siblings. Answers with
	* the value after it, `undefined` where nothing is left.
	*
	*   await hits.patch("home", { increment: 1 });
	*   await carts.patch("7", { increment: { tea: 2 }, delete: ["milk"] });
	*/
	patch(key: string, change: Patch, options?: PatchOptions): Promise<Value | undefined>;
	/** Writes a value under a new key, which sorts by time. */
	add(value: Input, options?: WriteOptions): Promise<Written>;
	/**
	* Reads, changes and writes until nobody came in between: `change` may run several times. What it returns as
	* `undefined` is not written. A write that another node let in at the same time becomes a sibling, never lost;
	* `resolve` merges it at the next read.
	*
	*   read -> change(value) -> PUT with the context that was read, `If-Match` the etag, or `If-None-Match: *`
	*                            412: somebody wrote since; after a pause from the start
	*
	* The context alone makes sure that nothing is lost. The condition, which is advisory, makes siblings rare. An
	* outcome that is not known is thrown, never taken for a refusal: the change may have been made already.
	*/
	update(key: string, change: Change<Value, Input>, options?: UpdateOptions<Value, Input>): Promise<Updated<Value, Input>>;
	/**
	* Takes the key for this process alone, until it is released or lost; `undefined` where somebody else has it. The
	* bucket has to be strong.
	*/
	lease(key: string, options?: LeaseOptions): Promise<Lease | undefined>;
	/** One page of keys in byte order. */
	list(options?: PageOptions): Promise<ListedPage>;
	/** All keys in byte order. A key that is not UTF-8 comes as base64url: `entries` and `list` tell which those are. */
	keys(options?: ListOptions): AsyncGenerator<string, void, undefined>;
	/**
	* All keys in byte order with their values. Siblings come as such, and a value that cannot be read as `{ kind:
	* "failed", error }`.
	*/
	entries(options?: ListOptions): AsyncGenerator<ListedKey & {
		readonly entry: Entry<Value> | FailedEntry;
	}, void, undefined>;
	/**
	* What changes, for as long as it is read: each change at least once, several in quick succession as one. Goes on by
	* itself at another node when one dies.
	*
	* @throws RequestError `too-old` where `since` is from before the time for which deletions are remembered
	*/
	watch(options?: WatchOptions): AsyncGenerator<Changed<Value>, void, undefined>;
	/**
	* Up to 1,000 operations in one request; not atomic, in order for each key. Results stand at the places of their
	* operations; one that failed is `{ kind: "failed", error }`. Outside of sessions, and it neither uses nor keeps
	* contexts.
	*/
	batch(operations: readonly BatchOperation<Input>[], options?: CallOptions & {
		readonly idempotencyKey?: string;
	}): Promise<BatchResult<Value>[]>;
}
