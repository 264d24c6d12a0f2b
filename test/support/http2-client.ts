/** A client of HTTP/2 with prior knowledge, which Bun's `fetch` lacks. All its requests share one connection. */
import * as http2 from "node:http2";

export interface Http2Request {
  readonly stream: http2.ClientHttp2Stream;
  /** Its body fails if the stream ends early. It is read only as fast as the test reads it. */
  readonly response: Promise<Response>;
}

export class Http2Client implements Disposable {
  readonly session: http2.ClientHttp2Session;

  constructor(url: string, options: http2.SecureClientSessionOptions = {}) {
    this.session = http2.connect(url, { maxSessionMemory: 1000, ...options });
    // Each request reports it.
    this.session.on("error", () => undefined);
  }

  /** Sends the head of `METHOD path`. The caller writes the body. */
  begin(line: string, headers: http2.OutgoingHttpHeaders = {}, endStream = false): Http2Request {
    const [method, path] = line.split(" ");
    const head = { ":method": method, ":path": path, ...headers };
    const stream = this.session.request(head, { endStream });
    const response = new Promise<Response>((resolve, reject) => {
      stream.on("response", (fields) => resolve(responseOf(stream, fields)));
      stream.on("error", reject);
      stream.on("close", () => reject(new Error(`the stream was reset with ${stream.rstCode}`)));
    });
    // A test that abandons a request does not wait for it.
    response.catch(() => undefined);
    return { stream, response };
  }

  /** As `fetch`, with a body of known length. */
  async fetch(path: string, init: RequestInit = {}): Promise<Response> {
    const request = new Request(`http://localhost${path}`, init);
    const { pathname, search } = new URL(request.url);
    const { host, connection: _, ...headers } = Object.fromEntries(request.headers);
    const body = request.body === null ? undefined : await request.bytes();
    const { stream, response } = this.begin(
      `${request.method} ${pathname}${search}`,
      {
        ...headers,
        ...(host && { ":authority": host }),
        ...(body && { "content-length": body.length }),
      },
      body === undefined,
    );
    if (body !== undefined) stream.end(body);
    return response;
  }

  [Symbol.dispose](): void {
    this.session.destroy();
  }
}

function responseOf(stream: http2.ClientHttp2Stream, fields: http2.IncomingHttpHeaders): Response {
  const headers = Object.entries(fields).filter(([name]) => !name.startsWith(":"));
  const pieces = stream[Symbol.asyncIterator]();
  const body = new ReadableStream({
    async pull(controller) {
      const next = await pieces.next();
      if (!next.done) controller.enqueue(next.value);
      else if (stream.rstCode)
        controller.error(new Error(`the stream was reset with ${stream.rstCode}`));
      else controller.close();
    },
    cancel: () => stream.close(http2.constants.NGHTTP2_CANCEL),
  });
  return new Response(body, {
    status: Number(fields[":status"]),
    headers: headers as [string, string][],
  });
}
