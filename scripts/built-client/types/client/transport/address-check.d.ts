import { type Platform } from "../platform/platform.js";
import { type WireRequest } from "../wire/wire.js";
export declare class AddressCheck {
	#private;
	/** @param firstWaitMs the time for which the first calls wait for the first round */
	constructor(platform: Platform, urls: readonly string[], firstWaitMs?: number);
	/** Whether a call has to pass `admit`. */
	get isInDoubt(): boolean;
	runIfDue(nowMs: number): Promise<void> | undefined;
	/**
	* @param waitMsMax for each of the two questions; a call goes on without an answer that takes longer
	* @throws RequestError `bad-config`
	*/
	admit(request: WireRequest, token: () => string, waitMsMax: number, signal: AbortSignal | undefined): Promise<void>;
}
