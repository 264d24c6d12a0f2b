import type { SiblingJson } from "../../base/encoding/sibling-json.js";
import type { Codec } from "../values/codecs.js";
import { RequestError } from "../values/errors.js";
import type { AbsentEntry, Entry, FailedEntry, Sibling, ValueEntry, Written } from "../values/types.js";
/** One key of many, in a list or a batch. */
export interface EntryJson extends SiblingJson {
	readonly context?: string;
	readonly etag?: string;
	/** How many; or, with values, the siblings themselves where there are several. */
	readonly siblings?: number | readonly SiblingJson[];
}
/** A response whose body has been read. */
export type RawEntry = {
	readonly kind: "value";
	readonly bytes: Uint8Array;
	readonly headers: Headers;
} | {
	readonly kind: "siblings";
	readonly siblings: readonly SiblingJson[];
	readonly headers: Headers;
} | {
	readonly kind: "absent";
	readonly context: string;
	readonly headers: Headers;
};
/** Throws the error of a problem document, except for an absent key. A CRDT update may have left no value. */
export declare function readRawEntry(response: Response): Promise<RawEntry>;
/** For a cached entry, so that callers never share an object. Headers are only read. */
export declare function copyOf(raw: RawEntry): RawEntry;
export declare function entryOf<
	Value,
	Input
>(raw: RawEntry, key: string, codec: Codec<Value, Input>): Promise<Entry<Value>>;
/** @throws ValueError if the runtime has not undone the content encoding */
export declare function valueBytesOf({ bytes, headers }: RawEntry & {
	readonly kind: "value";
}): Uint8Array;
/** The metadata of one value. */
export declare function factsOf(headers: Headers): Omit<ValueEntry<unknown>, "kind" | "key" | "value">;
/** Whether a read has found a value or a tombstone. The context of any other covers nothing. */
export declare function hasVersion({ kind, headers }: RawEntry): boolean;
export declare function absentEntry(key: string, context: string): AbsentEntry;
export declare function siblingsOf<
	Value,
	Input
>(siblings: readonly SiblingJson[], codec: Codec<Value, Input>, status?: number): Promise<Sibling<Value>[]>;
/** A value that cannot be read fails alone. */
export declare function entryIn<
	Value,
	Input
>(json: EntryJson, key: string, codec: Codec<Value, Input>): Promise<Entry<Value> | FailedEntry>;
/** The value as it is stored. */
export declare function bytesOf({ value, valueB64 }: SiblingJson, status: number): Uint8Array;
export declare function bytesOfBase64url(text: string, status?: number): Uint8Array;
/** The list of objects called `name`. */
export declare function listIn<Item extends object>(json: unknown, name: string, status?: number): Item[];
export declare function isList(json: unknown): boolean;
/** An intermediary has changed the response, or it comes from an unknown server. */
export declare function unreadable(why: string, status?: number, cause?: unknown): RequestError;
/** Throws the error of a problem document. */
export declare function readWritten(response: Response, key: string): Promise<Written>;
/** The node has chosen the key, and names it in `Location`. */
export declare function readAdded(response: Response): Promise<Written>;
export declare function readJson(response: Response): Promise<unknown>;
/** The body as it comes. */
export declare function readStream(response: Response): Promise<ReadableStream<Uint8Array>>;
/** Returns a response with a key's state, before its body is read. Throws all other problems. */
export declare function readBegun(response: Response): Promise<Response>;
/** Whether the key is there. Throws where a status has a body that is another problem. */
export declare function readPresence(response: Response): Promise<boolean>;
export declare function readSiblingCount(response: Response): Promise<number>;
/** The error for a problem inside a batch. */
export declare function problemIn(problem: Readonly<Record<string, unknown>>, status: number): RequestError;
