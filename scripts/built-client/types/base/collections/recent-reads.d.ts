/**
* Reads with bounded staleness: a cache of recent results, for a node and for the client alike.
*
*   age of the result   0 ------------- 3/4 of the bound ------------- bound -------------->
*   a read              gets it         gets it, and starts a refresh   loads, or joins a load
*
* Invariants (bounded staleness):
* - A read gets the result of a load at its own level that began at most its bound before it.
* - A read that begins after `written` gets the result of a load that began after that too. The entry is dropped
*   together with its load in flight, which then fills an entry that no read finds.
* - A result is not returned after its `lifeMs`.
*
* The first entry of a key is stored under that key, and those of its other levels under the first one's number. So a
* write drops any number of levels in one step, and the map evicts the entries that no read finds any more.
*
* The map of the entries evicts them at its size. `RECENT_BYTES_MAX` holds at most `RECENT_ENTRIES_MAX` of them.
*/
export declare const RECENT_ENTRIES_MAX: number;
export declare const RECENT_BYTES_MAX: number;
/** A larger result is shared with the reads that wait for it, and is not kept. */
export declare const RECENT_RESULT_BYTES_MAX: number;
/**
* The share of its bound at which a result is refreshed. A client also asks a node for this share, so that a node
* loads a key every 9/16 of the application's bound: less than twice in a period.
*/
export declare const REFRESH_SHARE: number;
/** The size of a map into which every result fits. */
export declare const RECENT_BYTES_MIN: number;
export interface EvictingMap<Value> {
	get(key: string): Value | undefined;
	set(key: string, value: Value, bytes: number): void;
	delete(key: string): void;
}
export interface AgeClock {
	monoMs(): number;
	wallMs(): number;
}
/** The time since an instant, by the clock that has advanced more: the monotonic one stops during sleep. */
export declare class Age {
	#private;
	constructor(clock: AgeClock);
	get ms(): number;
	add(ms: number): void;
}
export interface Loaded<Result> {
	readonly result: Result;
	readonly bytes: number;
	/** The age of the result in the cache from which it was loaded. */
	readonly ageMs: number;
	/** The result expires this long after its load began; 0 if it must not be reused. */
	readonly lifeMs: number;
}
/** @param allowedMs the staleness that the source may add */
export type Load<Result> = (allowedMs: number) => Promise<Loaded<Result>>;
export interface Recent<Result> {
	readonly result: Result;
	readonly age: Age;
	/** The age at which the result expires. */
	readonly expiresAtAgeMs: number;
	/** Each result is refreshed once. If that fails, the reads after its bound load it, and get the error. */
	isRefreshed: boolean;
}
export declare class RecentReads<Result> {
	#private;
	/** @param sourceShare the share of a bound that is passed on to a source with a cache of its own */
	constructor(clock: AgeClock, sourceShare: number, newMap: <Value>() => EvictingMap<Value>);
	/** Whether a read has used the cache since it was last cleared. */
	get isUsed(): boolean;
	/**
	* Returns no promise for a cached result.
	*
	* @param level names all that a result depends on besides the key
	* @param timeoutMs that `load` obeys; only reads with an equal timeout share a load, and so none with NaN
	*/
	read(key: string, level: string, boundMs: number, timeoutMs: number | undefined, load: Load<Result>): Recent<Result> | Promise<Recent<Result>>;
	/** The newest result since the last write, whatever its age and its `lifeMs`. */
	last(key: string, level: string): Recent<Result> | undefined;
	/** For a read that may neither get nor leave a result. Only the source uses its bound. */
	readAlone(boundMs: number, load: Load<Result>): Promise<Result>;
	/** Call this when a write of the key has ended, whatever its outcome. Without a key, all keys are dropped. */
	written(key?: string): void;
}
