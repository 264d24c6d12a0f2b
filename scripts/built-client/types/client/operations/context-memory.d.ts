import { type RawEntry } from "../wire/readings.js";
export declare const CONTEXTS_MAX: 1024;
/** The writes of a key that follow one read. */
export interface Chain {
	/** The reads of the key that no write has followed yet. */
	readCount: number;
	/** Its writes may follow different reads, so none continues from another. */
	isShared: boolean;
	/** The read has found no value. */
	readonly wasAbsent: boolean;
	/** The context of that read, if it has not found a tombstone either. */
	readonly emptyContext?: string | undefined;
}
export declare class ContextMemory {
	#private;
	/** The number of writes that have ended. A call notes it at its start. */
	writeCount: number;
	get(key: string): string;
	chainOf(key: string): Chain;
	set(key: string, context: string, chain?: Chain): void;
	/** Keeps the context of a read whose result the application gets, and begins its chain. */
	read(key: string, context: string, raw?: RawEntry): void;
	/** Like `get`, but "" for a context that covers no version. */
	covering(key: string): string;
	/** Returns the chain of a write that is being called. A write that reads by itself competes with the open reads. */
	join(key: string, hasOwnRead?: boolean): Chain;
	/** Whether a write with this remembered context takes that of an earlier write of its chain instead. */
	isContinuing(context: string, chain: Chain): boolean;
	/** Returns the context of the key's last write if that is of the chain and has ended `since`; otherwise `context`. */
	continued(key: string, context: string, since: number, chain: Chain): string;
	/** @param since `writeCount` when a write was sent that may overlap others; neither context covers both writes */
	written(key: string, context: string, isKept: boolean, chain: Chain, since?: number): void;
}
