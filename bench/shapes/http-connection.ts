/** One HTTP connection with one request at a time. `fetch` would queue all but 256 callers inside the client. */
import { type Endpoint, Wire } from "../support/caller.ts";

export interface HttpResponse {
  readonly status: number;
  /** The bodies of the bench are ASCII. */
  body: string;
}

export class HttpConnection {
  readonly #target: Endpoint;
  #wire: Wire | undefined;
  #pending: PromiseWithResolvers<HttpResponse> | undefined;
  /** The response whose chunks are arriving. */
  #chunked: HttpResponse | undefined;

  constructor(target: Endpoint) {
    this.#target = target;
  }

  /** @param headers lines that each end in CRLF */
  async request(method: string, path: string, body = "", headers = ""): Promise<HttpResponse> {
    this.#wire ??= await Wire.open(
      this.#target,
      (bytes) => (this.#chunked ? this.#parseChunk(bytes, this.#chunked) : this.#parseHead(bytes)),
      () => this.#onClose(),
    );
    this.#pending = Promise.withResolvers();
    const length = method === "GET" ? "" : `Content-Length: ${body.length}\r\n`;
    const { token } = this.#target;
    const bearer = token === undefined ? "" : `Authorization: Bearer ${token}\r\n`;
    const head = `${method} ${path} HTTP/1.1\r\nHost: localhost\r\n${bearer}${headers}${length}\r\n`;
    this.#wire.send(Buffer.from(head + body, "latin1"));
    return this.#pending.promise;
  }

  close(): void {
    this.#wire?.close();
  }

  #onClose(): void {
    this.#wire = this.#chunked = undefined;
    this.#pending?.reject(new Error("connection lost"));
  }

  #parseHead(bytes: Buffer): number {
    const start = bytes.indexOf("\r\n\r\n") + 4;
    if (start < 4) return 0;
    const head = bytes.toString("latin1", 0, start);
    const end = start + Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
    if (bytes.length < end) return 0;
    const status = Number(head.slice(9, 12));
    if (/^transfer-encoding: chunked/im.test(head)) this.#chunked = { status, body: "" };
    else this.#pending!.resolve({ status, body: bytes.toString("latin1", start, end) });
    return end;
  }

  #parseChunk(bytes: Buffer, response: HttpResponse): number {
    const start = bytes.indexOf("\r\n") + 2;
    if (start < 2) return 0;
    const end = start + Number.parseInt(bytes.toString("latin1", 0, start), 16);
    if (bytes.length < end + 2) return 0;
    response.body += bytes.toString("latin1", start, end);
    if (end === start) {
      this.#chunked = undefined;
      this.#pending!.resolve(response);
    }
    return end + 2;
  }
}
