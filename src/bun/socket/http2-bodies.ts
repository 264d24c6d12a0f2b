/**
 * The application learns from the headers of HTTP/1.1 how a request's body arrives. A request of HTTP/2 has none of
 * them, so it gets those that mean the same:
 *
 * - `Transfer-Encoding: chunked` for a body of unknown length. The guards of memory and of unwanted bodies rely on it.
 * - `Connection: close` for a body with a length, so that it is read before a refusal is sent. Otherwise the runtime
 *   resets the stream after the response, and curl 7.88 then drops the response.
 *
 * The runtime does not tell a request's protocol. One of HTTP/1.1 without `Connection` gets the second header too,
 * which delays its refusal and closes nothing.
 */
import { DROPPED_BYTES_MAX } from "../../base/refused-body.ts";
import { PEER_PATH } from "../transport/peer-http.ts";

export function describeBody(request: Request): void {
  // The runtime passes on no body of a GET.
  if (request.method === "GET") return;
  const { headers } = request;
  const length = headers.get("content-length");
  if (length === null) {
    if (request.body !== null && !isLink(request)) headers.set("transfer-encoding", "chunked");
  } else if (Number(length) <= DROPPED_BYTES_MAX && !headers.has("connection"))
    headers.set("connection", "close");
}

/** A node that mistakes this port for a peer port never ends its body. No route reads it, so no refusal waits. */
function isLink({ url }: Request): boolean {
  return url.endsWith(PEER_PATH) && URL.parse(url)?.pathname === PEER_PATH;
}
