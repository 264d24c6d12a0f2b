/**
* What the client has seen so far, carried in `X-Session`: it gives read-your-writes and monotonic
* reads on any node.
*
* Each response's token covers the request's token plus the versions in this response. Two requests
* that start from one token end with two that know nothing of each other, and only a node could
* merge them. So the requests of one token take turns:
*
*   one lane    one token for all: it can be handed on (a cookie, the next process), and one request is under way at a
*               time
*   many lanes  a token for each group of keys: the guarantees of a session are per key, and a key is always
*               in the same lane; requests for keys of different lanes run concurrently
*
* Nothing is ever evicted: the lanes are fixed, and a token holds up to 64 keys and the rest by
* its floor.
*/
import { CallQueue } from "./call-queue.js";
/** 16 requests at a time find a lane taken once in 17 times. */
export declare const SESSION_LANES: number;
export interface SessionLane {
	/** Only the request that has entered `queue` uses and replaces it. */
	token: string;
	readonly queue: CallQueue;
}
export declare class Session {
	#private;
	constructor(token: string, laneCount: number);
	/** The token to hand on; "" where there are many. */
	get token(): string;
	laneOf(bucket: string, key: string): SessionLane;
}
