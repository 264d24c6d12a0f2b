/**
* The time that one call has spent waiting, for a queue, a node or the end of a pause.
*
* A wait is a series of steps, each with a timer. A timer that rings late shows that the event loop was blocked or the
* process was paused. The client could neither send nor receive then, so that time is not counted
* (docs/internals/decisions/interfaces.md#client-queues).
*/
import { type Platform } from "../platform/platform.js";
export interface Wait {
	/** Runs at the start and after each step. Returns the length of the next step, or throws to end the wait. */
	check(): number;
	/** Runs if the wait ends by `check` or by the call's signal. */
	cancel?(reason: unknown): void;
}
export declare class CallClock {
	#private;
	spentMs: number;
	constructor(platform: Platform, signal: AbortSignal | undefined);
	wait<Result>(begin: (resolve: (result: Result) => void, reject: (reason: unknown) => void) => Wait): Promise<Result>;
	/**
	* Returns a function that gives the counted time since the last progress, or since now if there is none.
	*
	* @param movedMs the time of the last progress; `Infinity` while it cannot be observed
	*/
	idleTime(movedMs: () => number): () => number;
}
/** Settles as `work` does, but rejects after `timeoutMs`. */
export declare function inTime<Result>(platform: Platform, work: Promise<Result>, timeoutMs: number): Promise<Result>;
