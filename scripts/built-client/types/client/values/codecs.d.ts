import type { InputOf, OutputOf, StandardSchema } from "./standard-schema.js";
export interface Codec<
	Value,
	Input = Value
> {
	/** Stored with the value; "" for none. */
	readonly contentType: string;
	/** An asynchronous encoder has to read or copy the value before its first `await`. */
	encode(value: Input): Uint8Array | string | Promise<Uint8Array | string>;
	decode(bytes: Uint8Array): Value | Promise<Value>;
}
/** The result shares no memory with the value, or with a buffer that the codec reuses. */
export declare function encodedBy<
	Value,
	Input
>(codec: Codec<Value, Input>, value: Input): Promise<Uint8Array | string>;
/** Returns a codec for reading one key, whose `ValueError` names that key. */
export declare function naming<
	Value,
	Input
>(codec: Codec<Value, Input>, bucket: string, key: string): Codec<Value, Input>;
/** Values as they are. */
export declare function bytes(contentType?: string): Codec<Uint8Array>;
/** UTF-8. Throws `ValueError` on reading invalid UTF-8. */
export declare function text(contentType?: string): Codec<string>;
/** JSON whose shape is taken on trust. */
export declare function json<Value = unknown>(): Codec<Value>;
/** JSON that is checked by a schema on the way in and out. */
export declare function json<Schema extends StandardSchema<any, any>>(schema: Schema): Codec<OutputOf<Schema>, InputOf<Schema>>;
/** Whether plain `json()` has got bytes of which JSON would keep nothing. */
export declare function isOpaqueBytes(codec: Codec<unknown, never>, value: unknown): boolean;
/** @throws ValueError if JSON cannot hold the value, or would drop a number or the contents of an object in it */
export declare function encodeJson(value: unknown): string;
