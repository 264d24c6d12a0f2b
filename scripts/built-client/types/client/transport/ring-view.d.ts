import type { NodePool } from "./node-pool.js";
import type { Platform } from "../platform/platform.js";
import type { Transport } from "./transport.js";
export declare class RingView {
	#private;
	/** @param protocol of the node addresses, which the cluster reports without one: `http:` or `https:` */
	constructor(transport: Transport, pool: NodePool, platform: Platform, protocol: string);
	/** The version that is followed; 0 while none is known. */
	get layoutVersion(): number;
	/**
	* The ids of a key's replicas, with the preferred one first; none while the ring is not known.
	*
	* The first replica coordinates a write without a context, so such a write goes there. Reads
	* rotate among the replicas.
	*/
	ownersOf(bucket: string, key: string, isWrite: boolean): readonly string[];
	/** @param isWhole reads the ring also if the layout is unchanged, for the nodes that have moved or returned */
	refresh(isWhole?: boolean): Promise<void>;
}
