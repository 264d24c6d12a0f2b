/**
* Lets the simultaneous `getOrSet` calls of a key share one computation.
*
* A call joins the key's round before it reads, so it also shares a computation that ends during its read. A round
* takes no more calls once its computation has ended, the client has written the key, or it is `ROUND_MS_MAX` old.
*/
import type { Platform } from "../platform/platform.js";
export interface Round {
	readonly sinceMs: number;
	callCount: number;
	/** The client has written the key since, so the computed value must not replace that write. */
	isOutdated: boolean;
	computed?: Promise<Uint8Array | string>;
	close(): void;
}
export declare class ComputedValues {
	#private;
	/** @param isShared false where a call must not wait for that of another request, as on Workers */
	constructor(platform: Platform, isShared: boolean);
	join<Result>(place: string, call: (round: Round) => Promise<Result>): Promise<Result>;
	written(place: string): void;
}
