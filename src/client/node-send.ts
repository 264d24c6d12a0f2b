/**
 * `fetch` on top of `node:https`, as far as the client uses it. Node's own `fetch` takes no
 * certificate authority and no Unix socket, so requests that need one go this way instead.
 *
 * Bodies stream in both directions with backpressure, a content encoding is undone, and redirects
 * are not followed. An idle connection does not keep the process alive.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { Agent } from "node:https";
import type { Readable, Transform } from "node:stream";
import { formatOf } from "./content-encoding.ts";
import { socketOf } from "./node-url.ts";
import type { Runtime } from "./runtime.ts";
import type { Send } from "./wire.ts";

type Incoming = Readable & Pick<IncomingMessage, "statusCode" | "rawHeaders">;

const DECODERS: Readonly<Record<string, string>> = {
  gzip: "createGunzip",
  deflate: "createInflate",
  brotli: "createBrotliDecompress",
  zstd: "createZstdDecompress",
};
const STATUSES_WITHOUT_BODY = [204, 205, 304];

/** Sends to a `unix:` address through its socket, and to any other through `send`. */
export function withSockets(runtime: Runtime, send: Send): Send {
  return (url, request) => {
    const socket = socketOf(url);
    if (socket === undefined) return send(url, request);
    if (runtime.versions.bun === undefined) return nodeSend(runtime)(url, request);
    return send(`http://localhost${socket.target}`, {
      ...request,
      unix: socket.path,
    } as RequestInit);
  };
}

/** @param agent for `https:`; a request to a socket has a connection of its own */
export function nodeSend(runtime: Runtime, agent: Agent | false = false): Send {
  return (url, { method = "GET", headers, body, signal }) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      // `requestInit` makes the headers.
      const options = { method, headers: headers as Record<string, string>, agent };
      const socket = socketOf(url);
      const request =
        socket === undefined
          ? runtime.getBuiltinModule("node:https").request(url, options)
          : runtime
              .getBuiltinModule("node:http")
              .request({ ...options, socketPath: socket.path, path: socket.target });
      const abort = (): void => {
        reject(signal!.reason);
        request.destroy();
      };
      signal?.addEventListener("abort", abort);
      request.on("close", () => signal?.removeEventListener("abort", abort));
      request.on("error", reject);
      request.on("response", (incoming) => {
        // A node may refuse an upload before its end. The rest is not sent.
        incoming.on("end", () => request.writableEnded || request.destroy());
        try {
          resolve(responseOf(runtime, incoming, method));
        } catch (thrown) {
          request.destroy(thrown as Error); // `Response` throws errors only
        }
      });
      if (body instanceof ReadableStream)
        pump(body, request).catch((error: Error) => request.destroy(error));
      else request.end(body);
    });
}

/** The source is not read before the node is verified, so that it can still go to another node. */
async function pump(body: ReadableStream<Uint8Array>, request: ClientRequest): Promise<void> {
  const reader = body.getReader();
  const closed = new Promise((resolve) => request.on("close", resolve));
  let wake: (value?: unknown) => void;
  const sent = (piece: Uint8Array | ""): Promise<unknown> =>
    new Promise((resolve) => request.write(piece, (wake = resolve)));
  const send = async (): Promise<void> => {
    await sent("");
    while (!request.destroyed) {
      const { done, value } = await reader.read();
      if (done) return void request.end();
      await sent(value);
    }
  };
  await Promise.all([send(), closed.then(() => (wake(), reader.cancel()))]);
}

export function responseOf(runtime: Runtime, incoming: Incoming, method: string): Response {
  const { statusCode: status = 0, rawHeaders } = incoming;
  const headers = new Headers();
  for (let index = 0; index < rawHeaders.length; index += 2)
    headers.append(rawHeaders[index]!, rawHeaders[index + 1]!);
  if (method === "HEAD" || STATUSES_WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const name = DECODERS[formatOf(headers.get("Content-Encoding") ?? "") ?? ""] ?? "";
  const decoder: Transform | undefined = Reflect.get(
    runtime.getBuiltinModule("node:zlib"),
    name,
  )?.();
  // The pipeline passes an error on to the decoder, where the reader gets it.
  if (decoder !== undefined)
    runtime.getBuiltinModule("node:stream").pipeline(incoming, decoder, () => undefined);
  return new Response(streamOf(decoder ?? incoming), { status, headers });
}

/** `Readable.toWeb` of Node 20 buffers thousands of chunks, and throws after a cancellation. */
function streamOf(source: Readable): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Uint8Array> = source[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(new Uint8Array(value));
    },
    cancel: () => void source.destroy(),
  });
}
