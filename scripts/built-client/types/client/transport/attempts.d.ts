import type { PoolNode } from "./node-pool.js";
import { type Running, type TransportOptions } from "./running-call.js";
export declare const SLOW_MS_MIN: number;
export type Reader<Answer> = (response: Response) => Answer | Promise<Answer>;
export declare class Attempts {
	#private;
	constructor(options: TransportOptions);
	/** The token of the next attempt; "" for none. */
	get token(): string;
	run<Answer>(running: Running, first: PoolNode, read: Reader<Answer>): Promise<Answer>;
}
