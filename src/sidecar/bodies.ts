/** The bodies of callers. A short one is kept whole, so that it can go to another node. A long one is streamed. */
import { joinBytes } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import type { Platform } from "../client/platform/platform.ts";
import type { OutgoingBody } from "../client/wire/wire.ts";
import type { Incoming } from "./incoming.ts";
import { BODY_BYTES_MAX } from "./limits.ts";

/** The most that the sidecar keeps of the request's body. `fetch` sends none with a read. */
export function keptBytesOf({ head, isRead, method }: Incoming): number {
  if (isRead || method === "OPTIONS") return 0;
  return head.isChunked
    ? BODY_BYTES_MAX
    : Math.min(Math.max(head.contentLength, 0), BODY_BYTES_MAX);
}

/** @param isReadAhead a body of unknown length is awaited, in case it turns out to be short */
export function bodyOf(
  { request, head }: Incoming,
  platform: Platform,
  isReadAhead: boolean,
): Promise<Uint8Array | StreamedBody> | StreamedBody {
  if (!head.isChunked && head.contentLength <= BODY_BYTES_MAX) return request.bytes();
  const body = new StreamedBody(request.body!, platform); // the head has announced it
  return head.isChunked && isReadAhead ? body.wholeIfShort() : body;
}

/** Takes a piece from the caller when the node's connection can accept one. Its start is kept for another node. */
export class StreamedBody implements OutgoingBody {
  /** While the caller is awaited, the node is not silent. */
  movedMs: number = Infinity;
  isRepeatable: boolean = true;
  readonly #reader: { read(): Promise<{ readonly value?: Uint8Array | undefined }> };
  readonly #platform: Platform;
  readonly #pieces: Uint8Array[] = [];
  #readBytes = 0;
  #isEnded = false;
  /** An attempt that was given up may have begun this read. */
  #reading: Promise<void> | undefined;
  #attemptCount = 0;

  constructor(source: ReadableStream<Uint8Array>, platform: Platform) {
    this.#reader = source.getReader();
    this.#platform = platform;
  }

  async wholeIfShort(): Promise<Uint8Array | StreamedBody> {
    while (!this.#isEnded && this.#readBytes <= BODY_BYTES_MAX) await this.#read();
    return this.#isEnded ? joinBytes(this.#pieces) : this;
  }

  send(url: string, request: RequestInit): Promise<Response> {
    if (!this.isRepeatable)
      throw new HutchError("unavailable", "Cannot send the body to another node: it is too long");
    const attempt = ++this.#attemptCount;
    let [next, sentBytes] = [0, 0];
    this.movedMs = this.#platform.nowMs();
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      if (attempt === this.#attemptCount && next === this.#pieces.length && !this.#isEnded) {
        this.movedMs = Infinity;
        await this.#read().finally(() => (this.movedMs = this.#platform.nowMs()));
      }
      if (attempt !== this.#attemptCount) throw new Error("another attempt has the body");
      if (sentBytes >= BODY_BYTES_MAX) {
        this.isRepeatable = false;
        this.#pieces.splice(0, next);
        next = 0;
      }
      const piece = this.#pieces[next++];
      if (piece === undefined) return controller.close();
      sentBytes += piece.length;
      this.movedMs = this.#platform.nowMs();
      controller.enqueue(piece);
    };
    const body = new ReadableStream({ pull }, { highWaterMark: 0 });
    return this.#platform.send(url, { ...request, body });
  }

  #read(): Promise<void> {
    return (this.#reading ??= this.#reader.read().then(({ value }) => {
      this.#reading = undefined;
      if (value === undefined) return void (this.#isEnded = true);
      this.#pieces.push(value);
      this.#readBytes += value.length;
    }));
  }
}
