import { Attempts, type Reader } from "./attempts.js";
import { type TransportCall, type TransportOptions } from "./running-call.js";
import { type WireRequest } from "../wire/wire.js";
import { Recognition } from "./recognition.js";
export declare const TIMEOUT_MS_DEFAULT: number;
export declare const RETRIES_DEFAULT: number;
/** The default limit on the reads, and on the writes, that are in flight to one node ... */
export declare const CONCURRENCY_DEFAULT: number;
/** Nodes keep an idempotency key for ten minutes, and the retry needs time to arrive. */
export declare const RETRY_MS_MAX: number;
export declare class Transport {
	#private;
	readonly options: TransportOptions;
	readonly attempts: Attempts;
	readonly recognition: Recognition;
	constructor(options: TransportOptions);
	/**
	* Retries until there is a response, and reads it.
	*
	* @param read reads the response's body within the attempt, and throws the error of a problem
	* document
	*/
	run<Answer>(request: WireRequest, call: TransportCall, read: Reader<Answer>): Promise<Answer>;
}
