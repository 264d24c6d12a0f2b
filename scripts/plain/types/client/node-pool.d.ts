/**
* The nodes that a client knows, which of them respond, and which one is tried next.
*
*   replicas of the key, as the ring has them -> other good nodes, in turn -> nodes that failed a moment ago
*
* A node that did not respond is "bad" for a short time that doubles with each failure; one
* response makes it good again. Bad is a preference, never a ban: where all are bad, the one whose
* backoff ends first is tried.
*/
import type { CallQueue } from "./call-queue.js";
export interface PoolNode {
	url: string;
	/** Whether the caller gave this address. The cluster's reports do not change it. */
	readonly isGiven: boolean;
	/** The name from `X-Node`; "" until the node has responded. */
	id: string;
	badUntilMs: number;
	badMs: number;
	/** By the kind of call. */
	readonly queues: Record<string, CallQueue>;
}
/** `sticky`: the one that responded last; `spread`: each one in turn. */
export type PoolOrder = "sticky" | "spread";
export declare class NodePool {
	#private;
	constructor(urls: readonly string[], order: PoolOrder, firstIndex?: number);
	get size(): number;
	/**
	* The node for the next attempt.
	*
	* @param owners the ids of the replicas, best first
	* @param tried nodes of earlier attempts; where that is all of them, they come again
	*/
	pick(owners: readonly string[], tried: readonly PoolNode[], nowMs: number): PoolNode;
	/** Whether a node is left that can be tried without waiting. */
	hasFresh(tried: readonly PoolNode[], nowMs: number): boolean;
	answered(node: PoolNode, id: string | null): void;
	failed(node: PoolNode, nowMs: number): void;
	/** Marks a node whose response was truncated. Others are preferred for a moment, as after no response. */
	brokeOff(id: string, nowMs: number): void;
	/**
	* True where its address is a given one, or one that responded; false for one that has moved or
	* is gone.
	*/
	knows(id: string): boolean;
	/**
	* A node that the cluster names and that has responded. One whose id is known keeps the address
	* that was given for it.
	*/
	learn(id: string, url: string): void;
}
