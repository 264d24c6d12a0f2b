import type { Calls } from "./operations/calls.js";
import { type Codec } from "./values/codecs.js";
import { Lease, type LeaseOptions } from "./operations/lease.js";
import { type UploadSource } from "./operations/upload.js";
import type { BatchOperation, BatchResult, CallOptions, Change, Changed, Download, DownloadOptions, Entry, GetOrSetOptions, TouchOptions, AddOptions, ListOptions, ListedEntry, ListedKey, ListedPage, PageOptions, Patch, PatchOptions, ReadOptions, Resolve, UpdateOptions, Updated, UploadOptions, WatchOptions, WriteOptions, Written } from "./values/types.js";
import { type DeletePrefixOptions, type DeletionPreview, type PrefixDeletion } from "./operations/prefix-deletion.js";
export declare const UPDATE_ATTEMPTS_MAX = 10;
/**
* `undefined` if a computation may return that. Wrappers cannot implement overloads, and with a constraint in place of
* this condition, `ReturnType` and `bind` would always see `undefined`. The inner one keeps `any` out of the result.
*/
type Missing<Result> = Result extends undefined ? (unknown extends Result ? never : Result) : never;
export interface BucketOptions<
	Value,
	Input = Value
> {
	readonly codec: Codec<Value, Input>;
	/** For every read of this handle that finds siblings. */
	readonly resolve?: Resolve<Value, Input> | undefined;
	readonly consistency?: CallOptions["consistency"];
	/** The staleness bound of `get` and `getEntry`. */
	readonly maxStalenessMs?: number | undefined;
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
	/** Returns the value with its metadata, its siblings if nothing resolves them, or an absent entry. */
	getEntry(key: string, options?: ReadOptions<Value, Input>): Promise<Entry<Value>>;
	has(key: string, options?: CallOptions): Promise<boolean>;
	/** 0 for an absent key, and more than 1 for one with siblings. It transfers no value. */
	siblingCount(key: string, options?: CallOptions): Promise<number>;
	/**
	* Extends the life of a key to `ttl`, and returns whether the key is there. It never creates a key, changes its value
	* or version, or shortens its life. It writes nothing while nine tenths of `ttl` are left.
	*/
	touch(key: string, options?: TouchOptions): Promise<boolean>;
	/**
	* Returns the stored value, or computes one and stores it if the key is still absent. Simultaneous calls of one
	* client compute it once. `undefined` is not stored. If the store fails, the computed value is returned all the same.
	*
	*   const html = await pages.getOrSet(path, () => render(path), { ttl: "5m" });
	*/
	getOrSet<Result = never>(key: string, compute: () => Input | Missing<Result> | Promise<Input | Missing<Result>>, options?: GetOrSetOptions): Promise<Value | Missing<Result>>;
	/** Writes a value that replaces the versions which this handle has read, or those that `context` covers. */
	put(key: string, value: Input, options?: WriteOptions): Promise<Written>;
	/**
	* Writes a value of any size, read while it is sent: a `File` or `Blob`, bytes, a stream, or a
	* function that opens one. All but a bare stream are retried if a node fails. The value is
	* invisible until it is complete.
	*
	*   await media.upload("video.mp4", file, { onProgress: (done, total) => show(done, total) });
	*/
	upload(key: string, source: UploadSource, options?: UploadOptions): Promise<Written>;
	/**
	* Returns a value or a byte range as a stream; `undefined` where the key is absent. If its node
	* fails, the stream resumes on another one. It fails if the value has been replaced meanwhile.
	*
	*   const video = await media.download("video.mp4", { range: [0, 999] });
	*   if (video !== undefined) for await (const piece of video.stream) show(piece);
	*
	* @throws SiblingsError where there are several values; `dot` names one of them
	*/
	download(key: string, options?: DownloadOptions): Promise<Download | undefined>;
	/**
	* Deletes a key, whoever has written it last. An absent key is no error. In a strong bucket it fails if the key has
	* changed since this handle read it.
	*/
	delete(key: string, options?: WriteOptions): Promise<Written>;
	/**
	* Begins a job on a node that deletes all keys with the prefix, except those that are written
	* later. With `dryRun` it only counts them, up to a bound.
	*
	*   const job = await sessions.deletePrefix("tenant-7/");
	*   const { deleted } = await job.done();
	*/
	deletePrefix(prefix: string, options: DeletePrefixOptions & {
		readonly dryRun: true;
	}): Promise<DeletionPreview>;
	deletePrefix(prefix: string, options?: DeletePrefixOptions): Promise<PrefixDeletion>;
	/**
	* Updates a CRDT (a counter, set or map), which many clients can change concurrently without
	* siblings. Returns the new value, or `undefined` if nothing is left. A patch may name fields
	* outside of the bucket's type; `PatchOf` checks that it does not.
	*
	*   await hits.patch("home", { increment: 1 });
	*   await carts.patch("7", { increment: { tea: 2 }, delete: ["milk"] });
	*/
	patch<Given extends Patch = Patch>(key: string, change: Patch | NoInfer<Given>, options?: PatchOptions): Promise<Value | undefined>;
	/** Writes a value under a new key, which sorts by time. An own `idempotencyKey` determines the key instead. */
	add(value: Input, options?: AddOptions): Promise<Written>;
	/**
	* Runs a read-modify-write until no other write intervenes, so `change` may run several times. If
	* it returns `undefined`, nothing is written. A write that another node accepted during a failover
	* becomes a sibling, never lost; `resolve` merges it at the next read.
	*
	*   read -> change(value) -> PUT with the context that was read, `If-Match` the etag, or `If-None-Match: *`
	*                            412: another client has written; back off and start over
	*
	* The first replica of the key decides the condition. An unknown outcome is thrown, never taken
	* for a refusal: the change may have been made already.
	*/
	update(key: string, change: Change<Value, Input>, options?: UpdateOptions<Value, Input>): Promise<Updated<Value, Input>>;
	/**
	* Acquires a lease on the key, until it is released or lost. Returns `undefined` if another
	* process holds it. The bucket has to be strong.
	*/
	lease(key: string, options?: LeaseOptions): Promise<Lease | undefined>;
	/** One page of keys in byte order. With `values`, each key has its `entry`, as in `entries`. */
	list(options?: PageOptions): Promise<ListedPage<ListedKey & Partial<ListedEntry<Value>>>>;
	/** All keys in byte order. A key that is not UTF-8 comes as base64url: `entries` and `list` tell which those are. */
	keys(options?: ListOptions): AsyncGenerator<string, void, undefined>;
	/**
	* All keys in byte order with their values. Siblings come as such, and a value that cannot be read as `{ kind:
	* "failed", error }`.
	*/
	entries(options?: ListOptions): AsyncGenerator<ListedEntry<Value>, void, undefined>;
	/**
	* Yields the bucket's changes while it is iterated. Each change arrives at least once, and
	* several in quick succession may be merged. It fails over to another node automatically.
	*
	* @throws RequestError `too-old` if `since` is older than the retention of tombstones
	*/
	watch(options?: WatchOptions): AsyncGenerator<Changed<Value>, void, undefined>;
	/**
	* Up to 1,000 operations in one request; not atomic, in order for each key. Results have the
	* indexes of their operations; one that failed is `{ kind: "failed", error }`. Outside of
	* sessions, and it does not use the handle's contexts.
	*/
	batch(operations: readonly BatchOperation<Input>[], options?: CallOptions & Pick<WriteOptions, "idempotencyKey">): Promise<BatchResult<Value>[]>;
}
export {};
