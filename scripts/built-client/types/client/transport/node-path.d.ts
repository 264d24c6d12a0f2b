export declare const STALL_MS_MIN: number;
export declare class NodePath {
	#private;
	/** The shortest recent round trip; 0 until it is measured. */
	distanceMs: number;
	handicap(nearestMs: number): number;
	/** A missing header says nothing, because the items of a batch have none. */
	reported(trouble: string | null): void;
	called(latencyMs: number): void;
	/** Calls that overlap count once, because one pause stalls them all. */
	stalled(startMs: number, nowMs: number, others: readonly NodePath[]): void;
	/** Returns true if a probe is due. A node that is quick and reports nothing gets none. */
	takeProbe(nowMs: number): boolean;
	probed(latencyMs: number, trouble: string | null, nowMs: number): void;
}
