import type { PoolNode } from "./node-pool.js";
import type { Recognition } from "./recognition.js";
import { type Running, type TransportOptions } from "./running-call.js";
export declare const SLOW_MS_MIN: number;
/** The bytes of bodies in flight to one node. An attempt's 5 s are enough for them at 3.4 Mbit/s. */
export declare const BODY_BYTES_MAX: number;
export type Reader<Answer> = (response: Response) => Answer | Promise<Answer>;
export declare class Attempts {
	#private;
	constructor(options: TransportOptions, recognition: Recognition);
	/** The token of the next attempt; "" for none. */
	get token(): string;
	/**
	* Whether calls with this token may share a request or a result. Without a token of the client's own, the global
	* `fetch` may add that of the current user, so the calls stay apart unless the nodes check none.
	*
	* @param node that of a shared request
	*/
	mayShare(token: string | undefined, node?: PoolNode): boolean;
	/** @param onProgress is told from time to time how long ago the attempt, or a request ahead of it, has moved */
	run<Answer>(running: Running, first: PoolNode, read: Reader<Answer>, onProgress: (idleMs: number) => void): Promise<Answer>;
}
