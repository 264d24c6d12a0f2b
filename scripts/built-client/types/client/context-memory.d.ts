/**
* The causal contexts of one handle's reads, so that a write replaces exactly the versions that
* were read.
*
*   get k            -> the context of the read is kept
*   put k            -> is sent with it, and the response's context replaces it, so a chain of writes stays one
*   put k, not read  -> is sent without a context, and none is kept
*
* A call that overlaps an earlier write of the handle continues from that write's context. The
* handle's own writes therefore do not become siblings of each other.
*
* Beyond `CONTEXTS_MAX` the least recently used are evicted. A write of an evicted key has no
* context, as if the key had not been read.
*/
export declare const CONTEXTS_MAX = 1024;
export declare class ContextMemory {
	#private;
	/** The number of writes that have ended. A call notes it at its start. */
	writeCount: number;
	get(key: string): string;
	/** @param since `writeCount` when the read began */
	set(key: string, context: string, since?: number): void;
	/** Returns the context of the key's last write if that has ended `since` a count, and otherwise `context`. */
	continued(key: string, context: string, since: number): string;
	/** @param since `writeCount` when a write was sent that may overlap others; neither context covers both writes */
	written(key: string, context: string, isKept: boolean, since?: number): void;
}
