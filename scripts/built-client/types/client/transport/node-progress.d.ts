export declare class Cohort {
	/** The last progress of a request of this cohort, or of an earlier one. */
	movedMs: number;
	next: Cohort | undefined;
	moved(nowMs: number): void;
}
export declare class NodeProgress {
	#private;
	/** The time of the last piece of any long response. */
	receivedMs: number;
	/** Returns the cohort of a request that begins now. */
	join(nowMs: number): Cohort;
}
