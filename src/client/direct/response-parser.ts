/**
 * Reads the HTTP/1.1 responses of one connection (RFC 9112), for `connections.ts`. A body has a length, comes in
 * chunks, or ends with the connection. The result has those members of `Response` that the readers of one key use.
 */

import { responseOf } from "../node-send.ts";
import type { Runtime } from "../runtime.ts";

/** The limit on a header block, and on the size line of a chunk. */
const HEAD_BYTES_MAX = 64 * 1024;
const LINE_END = "\r\n";

/** Yields a number of bytes, or the delimiter that ends them, and is given those bytes. */
type Reading = Generator<number | string, void, Buffer>;

export class ResponseParser {
  readonly #runtime: Runtime;
  readonly #concat: (pieces: readonly Uint8Array[]) => Buffer;
  #pieces: Buffer[] = [];
  #bytes = 0;
  /** Set while a response is awaited. */
  #reading: Reading | undefined;
  #wanted: number | string | void = 0;
  #reject: ((reason: unknown) => void) | undefined;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
    ({ concat: this.#concat } = runtime.getBuiltinModule("node:buffer").Buffer);
  }

  /** @param onEnd is called when the response is complete, before the promise resolves */
  next(method: string, url: string, onEnd: (isReusable: boolean) => void): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      this.#reading = this.#read(method, url, onEnd, resolve);
      this.#wanted = this.#reading.next().value;
    });
  }

  /** Returns false if the connection has to be closed, because the bytes are invalid or were not requested. */
  push(piece: Buffer): boolean {
    if (this.#reading === undefined) return false;
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    try {
      for (let taken; this.#reading !== undefined && (taken = this.#take());)
        this.#wanted = this.#reading.next(taken).value;
      return true;
    } catch (thrown) {
      this.end(thrown);
      return false;
    }
  }

  /** The connection has ended. */
  end(error?: unknown): void {
    if (error === undefined && this.#wanted === Infinity) {
      this.#wanted = this.#bytes;
      this.push(this.#concat([]));
    }
    this.#reading = undefined;
    this.#reject?.(error ?? new Error("the connection was closed"));
  }

  /** Returns `undefined` until the wanted bytes have arrived. */
  #take(): Buffer | undefined {
    const wanted = this.#wanted as number | string; // the reading has not ended
    const isCount = typeof wanted === "number";
    if (this.#bytes < (isCount ? wanted : 1)) return undefined;
    const all = this.#pieces.length === 1 ? this.#pieces[0]! : this.#concat(this.#pieces);
    const end = isCount ? wanted : all.indexOf(wanted);
    if (!isCount && (end < 0 ? all.length : end) > HEAD_BYTES_MAX) throw notHttp();
    const rest = end < 0 ? all : all.subarray(isCount ? end : end + wanted.length);
    this.#pieces = rest.length > 0 ? [rest] : [];
    this.#bytes = rest.length;
    return end < 0 ? undefined : all.subarray(0, end);
  }

  *#read(
    method: string,
    url: string,
    onEnd: (isReusable: boolean) => void,
    resolve: (response: Response) => void,
  ): Reading {
    let head: string;
    do head = (yield LINE_END + LINE_END).toString("latin1");
    while (head[9] === "1");
    if (!/^HTTP\/1\.[01] [2-5]\d\d/.test(head)) throw notHttp();
    const status = Number(head.slice(9, 12));
    const headers = new HeaderBlock(head);
    let body: Buffer;
    let isReusable = head[7] === "1" && !/close/i.test(headers.get("connection") ?? "");
    if (method === "HEAD" || status === 204 || status === 304) body = yield 0;
    else if (headers.get("transfer-encoding") === null) {
      const length = headers.get("content-length");
      isReusable &&= length !== null;
      body = yield length === null ? Infinity : countOf(length, /^\d+$/, 10);
    } else {
      const chunks: Buffer[] = [];
      for (let size; (size = countOf(`${yield LINE_END}`, /^[\da-f]+\s*(?:;|$)/i, 16));) {
        chunks.push(yield size);
        if ((yield LINE_END).length > 0) throw notHttp();
      }
      // Trailers are skipped.
      while ((yield LINE_END).length > 0);
      body = this.#concat(chunks);
    }
    this.#reading = undefined;
    onEnd(isReusable && this.#bytes === 0);
    resolve(this.#responseOf(status, headers, body, url, method));
  }

  #responseOf(
    status: number,
    headers: HeaderBlock,
    body: Buffer,
    url: string,
    method: string,
  ): Response {
    const runtime = this.#runtime;
    if (headers.get("content-encoding") !== null) {
      const rawHeaders: string[] = [];
      headers.forEach((value, name) => rawHeaders.push(name, value));
      const stream = runtime.getBuiltinModule("node:stream").Readable.from([body]);
      return responseOf(runtime, Object.assign(stream, { statusCode: status, rawHeaders }), method);
    }
    const arrayBuffer = async (): Promise<ArrayBuffer> => new Uint8Array(body).buffer;
    const text = async (): Promise<string> => `${body}`;
    return { status, ok: status < 300, url, headers, arrayBuffer, text } as unknown as Response;
  }
}

/** Headers that are looked up in their text, because a read needs few of them. */
class HeaderBlock {
  readonly #text: string;
  readonly #lowerText: string;

  constructor(head: string) {
    this.#text = head + LINE_END;
    this.#lowerText = head.toLowerCase();
  }

  get(name: string): string | null {
    const at = this.#lowerText.indexOf(`\n${name.toLowerCase()}:`);
    if (at < 0) return null;
    return valueOf(this.#text.slice(at + name.length + 2, this.#text.indexOf(LINE_END, at)));
  }

  forEach(visit: (value: string, name: string) => void): void {
    for (const [, name, value] of this.#text.matchAll(/\n([^:\n]+):([^\r]*)/g))
      visit(valueOf(value!), name!.toLowerCase());
  }
}

/** `trim` would also remove the byte 0xa0, which ends characters of UTF-8. */
function valueOf(text: string): string {
  return text.replace(/^[ \t]+|[ \t]+$/g, "");
}

function countOf(text: string, pattern: RegExp, radix: number): number {
  if (!pattern.test(text)) throw notHttp();
  return parseInt(text, radix);
}

function notHttp(): Error {
  return new Error("the response is not HTTP");
}
