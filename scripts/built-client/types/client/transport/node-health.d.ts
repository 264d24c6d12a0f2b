/**
* The health of one node, as a client sees it.
*
*   up --- silent for longer than usual ---> suspect --- its probe fails ---> down
*   up --- a request gets no response --------------------------------------> down
*   suspect or down --- any response ---> up
*
* Invariant: time alone never makes a node `up`. A suspect node is probed at once, and one that is down with
* exponential backoff.
*/
export type HealthState = "up" | "suspect" | "down";
export declare class NodeHealth {
	#private;
	state: HealthState;
	/** The time of the last response, or of a piece of it. */
	heardMs: number;
	responded(nowMs: number): void;
	wasSilent(nowMs: number): void;
	failed(nowMs: number): void;
	downMs(nowMs: number): number;
	/** Returns true if a trial is due. The next one does not depend on its end, because a Worker may drop it. */
	takeTrial(nowMs: number): boolean;
}
