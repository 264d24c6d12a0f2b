/** Power of two. 16 requests at a time find a lane taken once in 17 times. */
export declare const SESSION_LANES = 256;
export declare class Session {
	#private;
	constructor(token: string, laneCount: number);
	/** The token to hand on; "" where there are many. */
	get token(): string;
	/**
	* Runs `call` when its lane is free.
	*
	* @param call gets the token, and passes the response's token to `keep`
	*/
	run<Answer>(place: string, signal: AbortSignal | undefined, call: (token: string, keep: (token: string) => void) => Promise<Answer>): Promise<Answer>;
}
