import { RequestError } from "../values/errors.js";
import { type Changes, type WireRequest } from "../wire/wire.js";
import type { Platform } from "../platform/platform.js";
import type { TransportCall } from "./running-call.js";
/** An import without records stores no key, so all questions may have the same. */
export declare const QUESTION_KEY: string;
type Run = (request: WireRequest, call: TransportCall, read: typeof takesIdempotencyKey) => Promise<boolean>;
export declare class Recognition {
	#private;
	/** @param run sends a request through the transport */
	constructor(platform: Platform, run: Run);
	/** @param headers of the response to a write */
	note(bucket: string, headers: Headers): void;
	/** Call this when a bucket may have changed its kind. */
	clear(): void;
	/** The latest writes of a key whose repeats the bucket recognised when it last stored one on a disk; else 0. */
	writesMax(bucket: string): number;
	isKnown(bucket: string): boolean;
	/** Whether a repeat of the write is known to do no harm. */
	isRepeatable(request: WireRequest): boolean;
	/** Asks about the buckets that are not known. Without an answer, it returns `undefined`. */
	holdsFor({ buckets, authorization }: Changes, call: Pick<TransportCall, "timeoutMs" | "signal">): Promise<boolean | undefined>;
}
/** Reads the response to an import that had an idempotency key. */
export declare function takesIdempotencyKey(response: Response): Promise<boolean>;
/** Returns `undefined` for a request whose repeat needs no recognition. */
export declare function changesOf(request: WireRequest): Changes | undefined;
/** The advice for a write that no idempotency key makes safe to repeat. */
export declare const READ_ADVICE: string;
export declare function unrecognisedError(error: RequestError): RequestError;
export {};
