/** The responses of nodes on their way to the caller, and those that the sidecar gives itself. */
import { HutchError } from "../base/errors.ts";
import { readBytes } from "../client/wire/long-body.ts";
import { ItemHeaders } from "../client/wire/request-batch.ts";
import { lateBody } from "../http/exchange/late-body.ts";
import { RESOURCE_POLICY } from "../http/gate/cors.ts";
import { problemDocument, problemHeaders, withRedisError } from "../http/text/problem.ts";
import type { Incoming } from "./incoming.ts";
import { WHOLE_ANSWER_BYTES_MAX } from "./limits.ts";

/** The `X-Node` of the sidecar's own responses. */
export const SIDECAR_NAME: string = "sidecar";
const POLICY = "Cross-Origin-Resource-Policy";

export interface NodeAnswer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array | ReadableStream<Uint8Array> | null;
}

/**
 * Reads a short body within its attempt, so that a broken one is retried. A long one is left unread.
 *
 * @param hold makes room for a long body with this length, which is then read too
 */
export function answerOf(
  response: Response,
  method: string,
  hold?: (bytes: number) => boolean,
): NodeAnswer | Promise<NodeAnswer> {
  const { status, headers: given } = response;
  // The result in a batch is short, and has no real `Headers`.
  const isItem = given instanceof ItemHeaders;
  const headers = isItem ? new Headers(given.fields) : given;
  // The node's connections and allowed origins are not those of the sidecar.
  if (headers.has("Connection"))
    for (const name of ["Connection", "Keep-Alive"]) headers.delete(name);
  if (headers.get(POLICY) === "cross-origin") headers.set(POLICY, RESOURCE_POLICY);
  // A HEAD may have been sent as a POST. It rejects if that response is broken already.
  if (method === "HEAD") response.body?.cancel().catch(() => undefined);
  if (method === "HEAD" || status === 204 || status === 304) return { status, headers, body: null };
  const length = isItem ? 0 : Number(headers.get("Content-Length") ?? Infinity);
  if (length === Infinity) headers.delete("Transfer-Encoding");
  if (length > WHOLE_ANSWER_BYTES_MAX && status < 400 && !(length < Infinity && hold?.(length)))
    return { status, headers, body: response.body };
  return readBytes(response).then((body) => ({ status, headers, body }));
}

export function responseOf({ status, headers, body }: NodeAnswer): Response {
  const sent = body instanceof Uint8Array ? lateBody(body) : body;
  return new Response(sent as Uint8Array<ArrayBuffer> | null, { status, headers }); // nobody shares memory
}

export function ownHeaders(id: string): Record<string, string> {
  return {
    "Cache-Control": "no-store",
    [POLICY]: RESOURCE_POLICY,
    "X-Content-Type-Options": "nosniff",
    "X-Request-Id": id,
    "X-Node": SIDECAR_NAME,
  };
}

/** An unknown outcome that the caller cannot repeat safely, because no node would recognise the retry. */
export class FinalUncertainty extends HutchError {
  constructor(detail: string) {
    super("write-indeterminate", detail);
  }
}

export function ownProblem({ path, named }: Incoming, thrown: unknown, id: string): Response {
  const document = problemDocument(thrown, {
    path,
    id,
    bucket: named?.bucket ?? "",
    key: undefined,
  });
  const problem =
    thrown instanceof FinalUncertainty ? { ...document, retry: "no" as const } : document;
  return new Response(`${JSON.stringify(withRedisError(problem, thrown))}\n`, {
    status: problem.status,
    headers: { ...ownHeaders(id), ...problemHeaders(thrown, problem.status) },
  });
}
