import type { Transport } from "../transport/transport.js";
import type { DownloadOptions } from "../values/types.js";
import type { HeaderFields } from "../wire/wire.js";
/** Sends a GET with these headers to some node, and returns the response before its body is read. */
type Open = (headers: HeaderFields) => Promise<Response>;
/**
* Returns a streaming download of the value, or another kind of response.
*
* @throws ValueError for an invalid range, for which a node would return the whole value
*/
export declare function openDownload(open: Open, transport: Transport, options: DownloadOptions): Promise<Incoming | Response>;
export declare class Incoming {
	#private;
	readonly headers: Headers;
	readonly stream: ReadableStream<Uint8Array>;
	/** `undefined` if the size is unknown. */
	readonly sizeBytes: number | undefined;
	constructor(open: Open, transport: Transport, options: DownloadOptions, response: Response);
}
export {};
