/** A value or tombstone, in the JSON form that nodes and clients use. */
export interface SiblingJson {
	/** `dot` and `hlc` are present where there may be several siblings. */
	readonly dot?: string;
	readonly hlc?: string;
	readonly contentType?: string;
	readonly contentEncoding?: string;
	readonly meta?: Readonly<Record<string, string>>;
	readonly expiresAt?: string | null;
	readonly value?: string;
	readonly valueB64?: string;
	readonly deleted?: boolean;
	/** Replaces a large value, which has to be fetched separately. */
	readonly large?: boolean;
	readonly size?: number;
	/** True for a CRDT among siblings. */
	readonly merged?: boolean;
	/** True for a CRDT that is the only value of its key. */
	readonly crdt?: boolean;
}
