/**
* Limits the calls that run at once, and the bytes of their bodies; the others wait in order. A burst therefore takes
* longer instead of failing (docs/internals/decisions/interfaces.md#client-queues).
*
* Invariant: each call that has entered, or whose `begin` was called, leaves once.
*/
import type { OutgoingBody } from "../wire/wire.js";
/** A call that would wait behind more than this fails at once. */
export declare const WAITING_CALLS_MAX: number;
export declare class CallQueue {
	#private;
	/** The time of the last progress of one of its calls. `overloaded` is none. */
	movedMs: number;
	waitingCount: number;
	runningCount: number;
	/** The streamed bodies of the running calls. */
	readonly bodies: Set<OutgoingBody>;
	/** Returns false if the call has to `wait`. A body above `bytesMax` runs when no other one does. */
	enter(runningMax: number, bytes?: number, bytesMax?: number): boolean;
	/** Enters ahead of the waiting calls, and regardless of bytes. Returns false if `runningMax` calls run. */
	pass(runningMax: number, bytes: number): boolean;
	/**
	* Returns a function that withdraws the call.
	*
	* @param isFirst a retry goes ahead of the calls that have not been sent
	*/
	wait(begin: () => void, isFirst: boolean, bytes?: number): () => void;
	/** Passes the slot on, even if it is above the limit. */
	leave(bytes?: number): void;
}
