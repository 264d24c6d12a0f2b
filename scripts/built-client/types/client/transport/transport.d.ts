/**
* One call: attempts on one node after the other until one responds, or trying again cannot help or
* is not safe, or time is up.
*
*   attempt -> response                  done
*           -> problem, or no response   `retry-policy.ts` decides whether another attempt follows, and when
*
* - Retrying is safe: reads change nothing, writes carry an `Idempotency-Key`, under which all
*   attempts are one write.
* - Retries have a budget (`retry-budget.ts`): a cluster in trouble is not given several times its
*   load.
* - One deadline covers all. An attempt gets half of what is left, the last one all of it, so that
*   a node that hangs leaves time for another.
* - Time in which the event loop is blocked does not count (`call-clock.ts`).
* - Each node has a queue for each kind of call (`call-queue.ts`). The default timeout of a waiting
*   call does not run while the node responds to the calls ahead of it.
* - A call keeps its slot during a pause, so the slots bound the load of the retries that are free.
* - If one attempt of a write has an unknown outcome, the error says so, regardless of later
*   attempts.
* - A streamed body has no overall limit: the timeout of an attempt counts from its last piece.
*/
import { Attempts, type Reader } from "./attempts.js";
import { type TransportCall, type TransportOptions } from "./running-call.js";
import { type WireRequest } from "../wire/wire.js";
/** The default limit on the reads, and on the writes, that are in flight to one node ... */
export declare const CONCURRENCY_DEFAULT: number;
export declare class Transport {
	#private;
	readonly options: TransportOptions;
	readonly attempts: Attempts;
	constructor(options: TransportOptions);
	/**
	* Retries until there is a response, and reads it.
	*
	* @param read reads the response's body within the attempt, and throws the error of a problem
	* document
	*/
	run<Answer>(request: WireRequest, call: TransportCall, read: Reader<Answer>): Promise<Answer>;
}
