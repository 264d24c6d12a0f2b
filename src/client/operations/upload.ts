/**
 * The body of an upload, read as it is sent: a video needs no more memory than an image.
 *
 *   a Blob or File, bytes, a function that opens a stream    read again for another node, where one has failed
 *   a stream                                                 once
 *
 * Browsers take no stream as a body over HTTP/1.1; they get the whole body at once
 * (`Platform.sendWhole`).
 */

import { messageOf } from "../../base/errors.ts";
import { RequestError, ValueError } from "../values/errors.ts";
import type { Platform } from "../platform/platform.ts";
import { IS_WORKERD } from "../platform/web-platform.ts";
import type { Progress } from "../values/types.ts";
import type { OutgoingBody } from "../wire/wire.ts";

export type ByteStream = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;
export type UploadSource =
  Blob | Uint8Array | ByteStream | (() => ByteStream | Promise<ByteStream>);

/** A slow link may need this long for the data in flight after the last byte is handed over. */
export const UPLOAD_SILENT_MS = 60_000;
/** The size of each piece that is sent and reported as progress. */
const PIECE_BYTES = 64 * 1024;
/** A node takes a value up to this size as any other write. */
const SMALL_BYTES_MAX = 1024 * 1024;
const STARVED_MS = 1000;
/** With any other options, Node keeps a copy of the whole stream for a redirect. Workers refuse these. */
const UNREPEATED = IS_WORKERD ? {} : { redirect: "error", window: null };

export class Upload implements OutgoingBody {
  declare movedMs: number;
  readonly #source: UploadSource;
  readonly #platform: Platform;
  readonly #onProgress: Progress | undefined;
  /** `undefined` if the size is unknown until the end. */
  readonly #sizeBytes: number | undefined;
  #hasBegun = false;
  /** When the source was asked for the piece that is pending. */
  #askedMs = Infinity;
  /** The pieces of a stream whose start was read while it waited. */
  #readAhead: Promise<AsyncIterator<Uint8Array>> | undefined;
  #isShort = false;
  /** Why the source could not be read: no fault of a node. */
  #failure: ValueError | undefined = undefined;

  constructor(source: UploadSource, platform: Platform, onProgress: Progress | undefined) {
    this.#source = source;
    this.#platform = platform;
    this.#onProgress = onProgress;
    this.#sizeBytes = sizeOf(source);
    this.movedMs = platform.nowMs();
  }

  get kind(): NonNullable<OutgoingBody["kind"]> {
    return isWhole(this.#source) && (this.#sizeBytes ?? 0) <= SMALL_BYTES_MAX ? "write" : "upload";
  }

  get isStarved(): boolean {
    return this.#platform.nowMs() - this.#askedMs >= STARVED_MS;
  }

  /**
   * A node may refuse an upload beside too many others, and a stream cannot be sent again, so it waits. It passes if it
   * is short, or if the running uploads are starved, because their source may have to feed this stream first.
   */
  mustPass(running: Iterable<OutgoingBody>): boolean {
    if (isWhole(this.#source) || typeof this.#source === "function") return false;
    // `#stream` reports a failure of the source.
    (this.#readAhead ??= this.#readStart()).catch(() => (this.#isShort = true));
    const bodies = [...running];
    return this.#isShort || (bodies.length > 0 && bodies.every(({ isStarved }) => isStarved));
  }

  async #readStart(): Promise<AsyncIterator<Uint8Array>> {
    const pieces = (await this.#open())[Symbol.asyncIterator]();
    const start: IteratorResult<Uint8Array>[] = [];
    for (let bytes = 0; bytes < PIECE_BYTES && !this.#isShort && !this.#hasBegun;) {
      const { done, value } = await pieces.next();
      this.#isShort = done === true;
      // The source may refill its buffer.
      start.push({
        done: this.#isShort,
        value: value instanceof Uint8Array ? new Uint8Array(value) : value,
      });
      bytes += value?.length || 1;
    }
    return {
      next: async () => start.shift() ?? pieces.next(),
      return: async () => (await pieces.return?.()) ?? { done: true, value: undefined },
    };
  }

  get isRepeatable(): boolean {
    if (this.#failure !== undefined) return false;
    return !this.#hasBegun || isWhole(this.#source) || typeof this.#source === "function";
  }

  /**
   * Converts the error that ended the upload into the one for the caller.
   *
   * @param better names a source that, unlike a stream, can be sent again
   */
  reasonFor(thrown: unknown, better: string): unknown {
    if (this.#failure !== undefined) return this.#failure;
    if (this.isRepeatable || !(thrown instanceof RequestError) || thrown.retry === "no")
      return thrown;
    const detail = `${thrown.message}; a stream can be sent only once; use ${better}`;
    return new RequestError(thrown.code, detail, { ...thrown, cause: thrown });
  }

  send(url: string, request: RequestInit): Promise<Response> {
    const { nowMs, send, sendWhole } = this.#platform;
    this.movedMs = nowMs();
    if (sendWhole === undefined) return send(url, this.#streaming(request));
    this.movedMs = Infinity;
    if (isWhole(this.#source))
      return sendWhole(url, { ...request, body: this.#source as Blob }, (bytes) =>
        this.#moved(bytes),
      );
    this.#failure = new ValueError(
      "Cannot send a stream from a browser; use a File or Blob, such as `await new Response(stream).blob()`",
    );
    throw this.#failure;
  }

  #moved(bytes: number): void {
    this.movedMs = this.#platform.nowMs();
    this.#onProgress?.(bytes, this.#sizeBytes);
  }

  #streaming(request: RequestInit): RequestInit {
    const length = this.#sizeBytes === undefined ? {} : { "Content-Length": `${this.#sizeBytes}` };
    const headers = { ...(request.headers as Record<string, string>), ...length };
    // Without `duplex` a stream is refused; the types of this runtime do not know it.
    const init: object = {
      ...request,
      ...UNREPEATED,
      headers,
      body: this.#stream(),
      duplex: "half",
      // Bun would end a steady upload after five minutes. The attempt has its own limit on silence.
      timeout: false,
    };
    return init;
  }

  /** Takes a piece from the source when the connection can accept one. */
  #stream(): ReadableStream<Uint8Array> {
    let pieces: AsyncIterator<Uint8Array> | undefined;
    let sentBytes = 0;
    let isWanted = true;
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      try {
        this.#hasBegun = true;
        this.#askedMs = this.#platform.nowMs();
        pieces ??= (await this.#readAhead) ?? (await this.#open())[Symbol.asyncIterator]();
        if (!isWanted) return void (await pieces.return?.());
        const { done, value } = await pieces.next();
        this.#askedMs = Infinity;
        if (done !== true && !(value instanceof Uint8Array))
          throw new Error("it gives something else than bytes");
        sentBytes += value?.length ?? 0;
        if (this.#isOtherSize(sentBytes, done === true))
          throw new Error(`it had ${this.#sizeBytes} bytes, and has changed meanwhile`);
        if (done === true) return controller.close();
        controller.enqueue(value);
        this.#moved(sentBytes);
      } catch (cause) {
        // An error from a source that is being cancelled is not a failure.
        if (!isWanted) return;
        this.#failure = new ValueError(
          `Cannot read what is to be sent: ${messageOf(cause)}`,
          [],
          cause,
        );
        controller.error(this.#failure);
      }
    };
    const cancel = async (): Promise<void> => {
      isWanted = false;
      await pieces?.return?.();
    };
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }

  /** A file may grow and shrink. */
  #isOtherSize(sentBytes: number, isAll: boolean): boolean {
    if (this.#sizeBytes === undefined) return false;
    return isAll ? sentBytes < this.#sizeBytes : sentBytes > this.#sizeBytes;
  }

  async #open(): Promise<AsyncIterable<Uint8Array>> {
    const source = this.#source;
    if (source instanceof Uint8Array) return piecesOf(source);
    const opened = source instanceof Blob ? source.stream() : source;
    // Streams are iterable in all runtimes that come here.
    return (typeof opened === "function" ? await opened() : opened) as AsyncIterable<Uint8Array>;
  }
}

function isWhole(source: UploadSource): source is Blob | Uint8Array {
  return source instanceof Blob || source instanceof Uint8Array;
}

/** A source whose size is zero or unknown is read to its end, because a missing file has no size either. */
function sizeOf(source: UploadSource): number | undefined {
  const bytes =
    source instanceof Blob ? source.size : source instanceof Uint8Array ? source.length : 0;
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
}

async function* piecesOf(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, undefined> {
  for (let start = 0; start < bytes.length; start += PIECE_BYTES)
    yield bytes.subarray(start, start + PIECE_BYTES);
}
