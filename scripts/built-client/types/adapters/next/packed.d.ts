export interface Unpacked<Head> {
	readonly head: Head;
	readonly parts: readonly Uint8Array[];
}
export declare function pack<Head>({ head, parts }: Unpacked<Head>): Uint8Array;
/** Throws for data in another format. The caller knows what kind of head was stored under the key. */
export declare function unpack<Head>(stored: Uint8Array): Unpacked<Head>;
