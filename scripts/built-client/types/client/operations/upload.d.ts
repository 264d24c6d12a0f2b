import type { Platform } from "../platform/platform.js";
import type { Progress } from "../values/types.js";
import type { OutgoingBody } from "../wire/wire.js";
export type ByteStream = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;
export type UploadSource = Blob | Uint8Array | ByteStream | (() => ByteStream | Promise<ByteStream>);
/** A slow link may need this long for the data in flight after the last byte is handed over. */
export declare const UPLOAD_SILENT_MS = 6e4;
export declare class Upload implements OutgoingBody {
	#private;
	movedMs: number;
	constructor(source: UploadSource, platform: Platform, onProgress: Progress | undefined);
	get kind(): NonNullable<OutgoingBody["kind"]>;
	get isStarved(): boolean;
	/**
	* A node may refuse an upload beside too many others, and a stream cannot be sent again, so it waits. It passes if it
	* is short, or if the running uploads are starved, because their source may have to feed this stream first.
	*/
	mustPass(running: Iterable<OutgoingBody>): boolean;
	get isRepeatable(): boolean;
	/**
	* Converts the error that ended the upload into the one for the caller.
	*
	* @param better names a source that, unlike a stream, can be sent again
	*/
	reasonFor(thrown: unknown, better: string): unknown;
	send(url: string, request: RequestInit): Promise<Response>;
}
