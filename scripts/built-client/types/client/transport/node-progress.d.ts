export declare class Cohort {
	/** The last progress of a request of this cohort, or of an earlier one. */
	movedMs: number;
	next: Cohort | undefined;
	constructor(movedMs: number);
	moved(nowMs: number): void;
}
export declare class NodeProgress {
	#private;
	/** The last progress of any request. */
	get movedMs(): number;
	/** Returns the cohort of a request that begins now. */
	join(nowMs: number): Cohort;
}
