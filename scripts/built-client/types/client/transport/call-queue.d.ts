/**
* Limits the calls that run at once; the others wait in order. A burst therefore takes longer instead of failing
* (docs/decisions/interfaces.md#client-queues).
*
* Invariant: each call that has entered, or whose `begin` was called, leaves once.
*/
import type { OutgoingBody } from "../wire/wire.js";
/** A call that would wait behind more than this fails at once. */
export declare const WAITING_CALLS_MAX: number;
export declare class CallQueue {
	#private;
	/** The time of the last response to one of its calls, other than `overloaded`. */
	movedMs: number;
	waitingCount: number;
	runningCount: number;
	/** The streamed bodies of the running calls. */
	readonly bodies: Set<OutgoingBody>;
	/** Returns false if the call has to `wait`. */
	enter(runningMax: number): boolean;
	/**
	* Returns a function that withdraws the call.
	*
	* @param isFirst a retry goes ahead of the calls that have not been sent
	*/
	wait(begin: () => void, isFirst: boolean): () => void;
	/** Passes the slot to the next call that still waits. */
	leave(): void;
}
