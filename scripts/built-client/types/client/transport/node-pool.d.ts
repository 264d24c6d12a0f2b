/**
* The nodes that a client knows, and the choice of one for each attempt.
*
*   replicas of the key that are up -> other nodes that are up, in turn -> suspect nodes -> nodes that are down
*
* Among the nodes that are up, only those with the lowest handicap count (`node-path.ts`).
*
* Health (`node-health.ts`) is a preference, never a ban. Probes are started by the calls that pass over a node, so an
* idle client has no timer.
*/
import type { CallQueue } from "./call-queue.js";
import { NodeHealth } from "./node-health.js";
import { NodePath } from "./node-path.js";
import { type Cohort, NodeProgress } from "./node-progress.js";
export interface PoolNode {
	url: string;
	/** Whether the caller gave this address. The cluster's reports do not change it. */
	readonly isGiven: boolean;
	/** The name from `X-Node`; "" until the node has responded. */
	id: string;
	/** The cluster whose ring has named this address (`cluster-tag.ts`). */
	cluster?: string;
	/** Several nodes have responded at this address, so it is a load balancer. */
	isBalancer: boolean;
	/** Whether its last response has announced batches. */
	takesBatches?: boolean;
	/** Whether its last response has said that it checks no tokens. */
	areTokensOff?: boolean;
	readonly health: NodeHealth;
	readonly path: NodePath;
	readonly progress: NodeProgress;
	/** By the kind of call. */
	readonly queues: Record<string, CallQueue>;
}
/** `sticky`: the one that responded last; `spread`: each one in turn. */
export type PoolOrder = "sticky" | "spread";
export declare class NodePool {
	#private;
	/** @param probe checks a node in the background; without it, a single call tries the node */
	constructor(urls: readonly string[], order: PoolOrder, firstIndex?: number, probe?: (node: PoolNode) => void);
	get nodes(): readonly PoolNode[];
	get size(): number;
	get firstUrl(): string;
	/** No node that has responded is without batches. */
	get takesBatches(): boolean;
	/** A node has said so, and no node that has responded has failed to. */
	get areTokensOff(): boolean;
	/**
	* The node for the next attempt.
	*
	* @param owners the ids of the replicas, best first
	* @param tried nodes of earlier attempts; where that is all of them, they come again
	*/
	pick(owners: readonly string[], tried: readonly PoolNode[], nowMs: number): PoolNode;
	/** Notes what a node says of its peer links. Without probes, only the trial of a node that is down ends a verdict. */
	reported(node: PoolNode, trouble: string | null, nowMs: number): void;
	/** Notes a call that has taken as long as one with a lost packet, or that lacked replicas. */
	stalled(node: PoolNode, startMs: number, nowMs: number): void;
	/** Whether a node is up that the call has not tried. */
	hasFresh(tried: readonly PoolNode[]): boolean;
	answered(node: PoolNode, id: string | null, nowMs: number): void;
	/** Notes that a piece of a long response has arrived. */
	received(node: PoolNode, cohort: Cohort, nowMs: number): void;
	/** Marks a node that has not responded to any request for longer than usual. */
	wasSilent(node: PoolNode, nowMs: number): void;
	/** Marks a node whose response was truncated. */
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
	learn(id: string, url: string, cluster: string): void;
	/** Drops an address from the ring if a probe has met a node of another cluster there. */
	probed(node: PoolNode, cluster: string | undefined): void;
	/** Drops addresses that come from the ring. */
	forget(isGone: (node: PoolNode) => boolean): void;
}
