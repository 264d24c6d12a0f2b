/**
 * `fetch` on top of `node:https`, as far as the client uses it. Node's own `fetch` takes no
 * certificate authority and no Unix socket, so requests that need one go this way instead.
 *
 * Bodies stream in both directions with backpressure, a content encoding is undone, and redirects
 * are not followed. An idle connection does not keep the process alive.
 */

import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import type { Transform } from "node:stream";
import { formatOf } from "../values/content-encoding.ts";
import { socketOf } from "../wire/node-url.ts";
import { IDLE_MS, type Runtime } from "./runtime.ts";
import type { Send } from "../wire/wire.ts";

const DECODERS: Readonly<Record<string, string>> = {
  gzip: "createGunzip",
  deflate: "createInflate",
  brotli: "createBrotliDecompress",
  zstd: "createZstdDecompress",
};
const STATUSES_WITHOUT_BODY = [204, 205, 304];
/** A value with more content encodings is returned as it is stored. */
const ENCODINGS_MAX = 5;

/** All clients of a process share their idle connections to sockets. */
let socketAgent: Agent | undefined;

/** Sends to a `unix:` address through its socket, and to any other through `send`. */
export function withSockets(runtime: Runtime, send: Send): Send {
  return (url, request) => {
    const socket = socketOf(url);
    if (socket === undefined) return send(url, request);
    if (runtime.versions.bun === undefined) {
      const http = runtime.getBuiltinModule("node:http");
      socketAgent ??= new http.Agent({ keepAlive: true, timeout: IDLE_MS });
      return nodeSend(runtime, socketAgent)(url, request);
    }
    return send(`http://localhost${socket.target}`, {
      ...request,
      unix: socket.path,
    } as RequestInit);
  };
}

export function nodeSend(runtime: Runtime, agent: Agent): Send {
  return (url, { method = "GET", headers, body, signal }) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      // `requestInit` makes the headers.
      const options = {
        method,
        headers: { "User-Agent": "node", ...(headers as Record<string, string>) },
        agent,
      };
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

function responseOf(runtime: Runtime, incoming: IncomingMessage, method: string): Response {
  const { statusCode: status = 0, rawHeaders } = incoming;
  const headers = new Headers();
  for (let index = 0; index < rawHeaders.length; index += 2)
    headers.append(rawHeaders[index]!, rawHeaders[index + 1]!);
  if (method === "HEAD" || STATUSES_WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const zlib = runtime.getBuiltinModule("node:zlib");
  const encodings = (headers.get("Content-Encoding") ?? "").split(",");
  const names = encodings.map((encoding) => DECODERS[formatOf(encoding.trim()) ?? ""] ?? "");
  let chunks: Chunks = incoming[Symbol.asyncIterator]();
  if (names.length <= ENCODINGS_MAX && names.every((name) => name in zlib))
    for (const name of names.reverse()) chunks = decoded(runtime, chunks, name);
  return new Response(streamOf(chunks, incoming), { status, headers });
}

type Chunks = AsyncIterableIterator<Uint8Array>;

/** Like `fetch`, it accepts an empty body, and `deflate` without the header of zlib. */
async function* decoded(runtime: Runtime, chunks: Chunks, name: string): Chunks {
  const { done, value } = await chunks.next();
  if (done === true) return;
  const isRaw = name === "createInflate" && (value[0]! & 0x0f) !== 8;
  const zlib = runtime.getBuiltinModule("node:zlib");
  const decoder: Transform = Reflect.get(zlib, isRaw ? `${name}Raw` : name)();
  decoder.write(value);
  // The pipeline passes an error on to the decoder, where the reader gets it.
  runtime.getBuiltinModule("node:stream").pipeline(chunks, decoder, () => undefined);
  yield* decoder;
}

/** `Readable.toWeb` of Node 20 buffers thousands of chunks, and throws after a cancellation. */
function streamOf(chunks: Chunks, source: IncomingMessage): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(new Uint8Array(value));
    },
    cancel: () => void source.destroy(),
  });
}
