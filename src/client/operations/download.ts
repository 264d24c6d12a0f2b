/**
 * A value as a stream that resumes on another node when one dies. `Range` continues at the same
 * offset, and `If-Range` ensures the same version.
 *
 * The first request has a range too, so that its response states the value's length however it is
 * sent. A truncated response is therefore detected.
 *
 * A node has few slots for large transfers, and an application may drop a stream without cancelling it. So a long
 * response that nobody reads is closed, and the next read resumes it.
 */

import { messageOf } from "../../base/errors.ts";
import { inTime } from "../transport/call-clock.ts";
import { expectDecoded, hasCompression } from "../values/content-encoding.ts";
import { RequestError, ValueError } from "../values/errors.ts";
import { type Platform, sleep, whenAborted } from "../platform/platform.ts";
import { isAwayOrBusy } from "../transport/retry.ts";
import { unreadable } from "../wire/readings.ts";
import type { Transport } from "../transport/transport.ts";
import type { DownloadOptions } from "../values/types.ts";
import type { HeaderFields } from "../wire/wire.ts";

const SILENT_MS = 10_000;
/** Shorter than the default timeout, so that a call which waits for the slot still gets it. */
const UNREAD_MS_MAX = 5000;
/** A response up to this size holds no slot of its node. */
const SLOTLESS_BYTES_MAX = 1024 * 1024;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 5000;
/**
 * The limit on consecutive failures without progress. Their pauses add up to 15 s, in which a node
 * may restart.
 */
const FAILURES_MAX = 8;

/** Sends a GET with these headers to some node, and returns the response before its body is read. */
type Open = (headers: HeaderFields) => Promise<Response>;

/**
 * Returns a streaming download of the value, or another kind of response.
 *
 * @throws ValueError for an invalid range, for which a node would return the whole value
 */
export async function openDownload(
  open: Open,
  transport: Transport,
  options: DownloadOptions,
): Promise<Incoming | Response> {
  const [first, last] = options.range ?? [0];
  if (!(isPlace(first) && (last === undefined || (isPlace(last) && last >= first))))
    throw new ValueError(
      `Cannot read bytes ${first} to ${last ?? "the end"}: want whole numbers from 0, the last not before the first`,
    );
  const answer = await open({ Range: `bytes=${first}-${last ?? ""}` });
  if (isValue(answer)) return new Incoming(open, transport, options, answer);
  // An empty value has no satisfiable range, but is still a value.
  const isEmpty = answer.headers.get("Content-Range") === "bytes */0";
  if (!isEmpty || options.range !== undefined) return answer;
  await answer.body?.cancel();
  const whole = await open({});
  return isValue(whole) ? new Incoming(open, transport, options, whole) : whole;
}

function isPlace(place: number): boolean {
  return Number.isSafeInteger(place) && place >= 0;
}

function isValue({ status }: Response): boolean {
  return status === 200 || status === 206;
}

/** The offsets at which a response begins and ends in the value; `Infinity` if unknown. */
interface Place {
  readonly start: number;
  readonly end: number;
  readonly sizeBytes: number;
}

/** @param wanted the first requested offset */
function placeOf({ status, headers }: Response, wanted: number): Place {
  if (status !== 206) {
    const length = headers.get("Content-Length") ?? "";
    const sizeBytes = /^\d+$/.test(length) ? Number(length) : Infinity;
    return { start: 0, end: sizeBytes, sizeBytes };
  }
  const [, first, last, size] =
    /^bytes (\d+)-(\d+)\/(\d+)$/.exec(headers.get("Content-Range") ?? "") ?? [];
  const place = { start: Number(first), end: Number(last) + 1, sizeBytes: Number(size) };
  if (place.start === wanted && place.end > wanted && place.end <= place.sizeBytes) return place;
  throw unreadable("it is not the part that was asked for", status);
}

export class Incoming {
  declare readonly headers: Headers;
  declare readonly stream: ReadableStream<Uint8Array>;
  /** `undefined` if the size is unknown. */
  declare readonly sizeBytes: number | undefined;
  readonly #open: Open;
  readonly #transport: Transport;
  readonly #options: DownloadOptions;
  readonly #start: number;
  /** The offset after the requested range; `Infinity` if only the end of the response shows it. */
  readonly #end: number;
  /** The offset up to which the value has been read. */
  #place: number;
  #answer: OpenAnswer | undefined;
  /** Consecutive failures without progress. */
  #failures = 0;
  #isOpen = true;

  constructor(open: Open, transport: Transport, options: DownloadOptions, response: Response) {
    const { headers } = response;
    const [first, last = Infinity] = options.range ?? [0];
    const { start, end, sizeBytes } = placeOf(response, first);
    // The runtime or a proxy decodes the body, so its length and offsets are not those of the stored value.
    const encoding = headers.get("Content-Encoding") ?? headers.get("X-Stored-Encoding") ?? "";
    const isEncoded = hasCompression(encoding);
    if (isEncoded && options.range !== undefined)
      throw new ValueError(
        `Cannot read a part of the value: it is stored as "${encoding}"; read all of it`,
      );
    this.headers = headers;
    this.sizeBytes = sizeBytes === Infinity ? undefined : sizeBytes;
    this.#open = open;
    this.#transport = transport;
    this.#options = options;
    this.#end = isEncoded ? Infinity : Math.min(end, last + 1);
    this.#start = this.#place = Math.min(first, this.#end);
    this.#answer = new OpenAnswer(response, this.#place - start);
    this.stream = this.#asStream(end - start > SLOTLESS_BYTES_MAX && headers.has("ETag"));
  }

  /** @param mayPause the response holds a slot, and its version can be requested again */
  #asStream(mayPause: boolean): ReadableStream<Uint8Array> {
    const { signal } = this.#options;
    const { alarm } = this.#transport.options.platform;
    // Without an end, the offsets are unknown, so only the whole value can be requested.
    const pauseLater = (): (() => void) | undefined =>
      mayPause && (this.#end < Infinity || this.#place === 0)
        ? alarm(UNREAD_MS_MAX, () => this.#closeAnswer())
        : undefined;
    let stopAlarm = pauseLater();
    let stopListening = (): void => undefined;
    const end = (): void => {
      this.#isOpen = false;
      this.#closeAnswer();
      stopAlarm?.();
      stopListening();
    };
    return new ReadableStream<Uint8Array>(
      {
        start(controller) {
          stopListening = whenAborted(signal, (reason) => {
            end();
            controller.error(reason);
          });
        },
        pull: async (controller) => {
          stopAlarm?.();
          try {
            const piece = await this.#next();
            // The reader has cancelled the stream.
            if (!this.#isOpen) return;
            stopAlarm = pauseLater();
            if (piece !== undefined) return controller.enqueue(piece);
            end();
            controller.close();
          } catch (thrown) {
            if (!this.#isOpen) return;
            end();
            controller.error(thrown);
          }
        },
        cancel: end,
      },
      { highWaterMark: 0 },
    );
  }

  #closeAnswer(): void {
    this.#answer?.cancel();
    this.#answer = undefined;
  }

  /** `undefined` at the end. */
  async #next(): Promise<Uint8Array | undefined> {
    const piece = await this.#read();
    if (piece === undefined) return undefined;
    if (this.#place === 0) expectDecoded(piece, this.headers.get("Content-Encoding"));
    const wanted = piece.subarray(0, this.#end - this.#place);
    this.#place += wanted.length;
    const totalBytes = this.#end === Infinity ? undefined : this.#end - this.#start;
    this.#options.onProgress?.(this.#place - this.#start, totalBytes);
    return wanted;
  }

  /** Reads from any node that has the value. */
  async #read(): Promise<Uint8Array | undefined> {
    const { timeoutMs = SILENT_MS } = this.#options;
    while (this.#isOpen && this.#place < this.#end) {
      try {
        this.#answer ??= await this.#rest();
        const piece = await this.#answer.read(this.#transport.options.platform, timeoutMs);
        if (piece === undefined && this.#end !== Infinity)
          throw new Error("the response ended too early");
        if (piece?.length === 0) continue;
        this.#failures = 0;
        return piece;
      } catch (thrown) {
        if (this.#isOpen) await this.#afterFailure(thrown);
      }
    }
    return undefined;
  }

  /** Returns if the rest may be requested again. */
  async #afterFailure(thrown: unknown): Promise<void> {
    const { platform, pool } = this.#transport.options;
    if (this.#answer !== undefined) pool.brokeOff(this.#answer.node, platform.nowMs());
    this.#closeAnswer();
    const isHopeless = this.#end === Infinity || ++this.#failures > FAILURES_MAX;
    if (!isAwayOrBusy(thrown)) throw thrown;
    if (isHopeless)
      throw new RequestError(
        "node-unreachable",
        `Cannot read the value beyond byte ${this.#place}: ${messageOf(thrown)}`,
        { retry: "safe", cause: thrown },
      );
    // Another node is asked at once.
    const pauseMs = this.#failures === 1 ? 0 : PAUSE_MS_MIN * 2 ** (this.#failures - 2);
    if (pauseMs > 0) await sleep(platform, Math.min(pauseMs, PAUSE_MS_MAX), this.#options.signal);
  }

  async #rest(): Promise<OpenAnswer> {
    const etag = this.headers.get("ETag") ?? "";
    const range = `bytes=${this.#place}-${this.#end < Infinity ? this.#end - 1 : ""}`;
    const response = await this.#open({ Range: range, "If-Range": etag });
    const answer = new OpenAnswer(response, this.#place - placeOf(response, this.#place).start);
    if (isValue(response) && response.headers.get("ETag") === etag) return answer;
    answer.cancel();
    throw new RequestError(
      "precondition-failed",
      `Cannot read the value beyond byte ${this.#place}: it has been replaced meanwhile; download it again`,
      { status: response.status, retry: "safe" },
    );
  }
}

/** One response of one node. */
class OpenAnswer {
  declare readonly node: string;
  readonly #reader: Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel"> | undefined;
  /** The bytes before the requested range, from a node that does not support ranges. */
  #surplusBytes: number;

  constructor({ headers, body }: Response, surplusBytes: number) {
    this.node = headers.get("X-Node") ?? "";
    this.#reader = body?.getReader();
    this.#surplusBytes = surplusBytes;
  }

  /** `undefined` at its end; empty where nothing of a piece is wanted. */
  async read(platform: Platform, timeoutMs: number): Promise<Uint8Array | undefined> {
    const reading = Promise.resolve(this.#reader?.read());
    const read = await inTime(platform, reading, timeoutMs || Infinity);
    const dropped = Math.min(this.#surplusBytes, read?.value?.length ?? 0);
    this.#surplusBytes -= dropped;
    return read?.value?.subarray(dropped);
  }

  cancel(): void {
    // One that has broken off is cancelled already.
    this.#reader?.cancel().catch(() => undefined);
  }
}
