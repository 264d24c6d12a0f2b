/** The conventions between the two sides of a link's HTTP/2 stream. */
import { fromBase64url } from "../../base/bytes.ts";

/** The last part is the version of the framing; that of the messages is in the hello. */
export const PEER_PATH = "/hutch/peer/1";
/**
 * The hello of the connecting side, base64url. That of the other side is the first message: Bun
 * sends no headers before a body.
 */
export const HELLO_HEADER = "hutch-hello";
/** The connecting side offers striping (`transport-stripes.ts`) with this header, whose value is the version. */
export const STRIPES_HEADER = "hutch-stripes";
/**
 * The response accepts the offer with a random token in this header. The request of each further stream repeats the
 * token. Without the header, the link stays on one stream.
 */
export const TOKEN_HEADER = "hutch-link-token";
/** A further stream of a link is a POST to this path, with its index in `STREAM_HEADER`. */
export const STREAM_PATH = `${PEER_PATH}/stream`;
export const STREAM_HEADER = "hutch-stream";
/** The status of a further stream whose link has ended. */
export const LINK_GONE = 410;

/** Undefined when it is not base64url, or longer than a hello may be. */
export function decodeHello(text: string | null, bytesMax: number): Uint8Array | undefined {
  if (text === null || text.length > 2 * bytesMax) return undefined;
  const hello = fromBase64url(text);
  return hello !== undefined && hello.length <= bytesMax ? hello : undefined;
}
