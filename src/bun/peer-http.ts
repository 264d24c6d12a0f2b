/** The conventions between the two sides of a link's HTTP/2 stream. */
import { fromBase64url } from "../base/bytes.ts";

/** The last part is the version of the framing; that of the messages is in the hello. */
export const PEER_PATH = "/hutch/peer/1";
/**
 * The hello of the connecting side, base64url. That of the other side is the first message: Bun
 * sends no headers before a body.
 */
export const HELLO_HEADER = "hutch-hello";

/** Undefined when it is not base64url, or longer than a hello may be. */
export function decodeHello(text: string | null, bytesMax: number): Uint8Array | undefined {
  if (text === null || text.length > 2 * bytesMax) return undefined;
  const hello = fromBase64url(text);
  return hello !== undefined && hello.length <= bytesMax ? hello : undefined;
}
