/**
 * Responses of many MB. They are produced in slices, only as fast as they are read, and their
 * number is limited so that their data fits into memory.
 *
 * A streaming response (an export, a listing as lines) takes a slot of `HttpServices.streams`. A
 * response that holds values in memory until it is sent (a page, siblings, a batch) takes a slot of
 * `HttpServices.values` for every 4 MiB of them, and none for the first MiB.
 */
import { utf8 } from "../../base/bytes.ts";
import type { KeyState } from "../../quorum/operation.ts";
import { type HeaderBlock, bytesAnswer, typedHeaders } from "./answers.ts";
import { jsonLinePieces, shortJsonLine } from "../text/json-pieces.ts";
import type { Exchange } from "./exchange.ts";
import { type AnswerPlaces, STREAMS_OF_TOKEN_MAX } from "../request/answer-places.ts";

export const NDJSON_TYPE = "application/x-ndjson";
export const PLACE_BYTES = 4 * 1024 * 1024;
const SMALL_BYTES_MAX = 1024 * 1024;
/** A body up to this size is sent at once. */
const WHOLE_BYTES_MAX = 128 * 1024;
/** A stream buffers this much before it writes to the connection. */
const STREAM_CHUNK_BYTES = 64 * 1024;
/**
 * A client that reads nothing for this long is disconnected, because its snapshot keeps old
 * SSTables on the disk.
 */
const SILENCE_SECONDS = 120;

/** The values that one response holds in memory until it is sent, and the slots that it has for them. */
export class HeldValues {
  readonly #all: AnswerPlaces;
  readonly #token: string | undefined;
  #bytes = 0;
  #places = 0;
  readonly #releases: (() => void)[] = [];

  constructor({ services, grant }: Exchange) {
    this.#all = services.values;
    this.#token = grant?.id;
  }

  /** Throws `overloaded` if there is no slot for this many more bytes. */
  add(bytes: number): void {
    const places = placesFor(this.#bytes + bytes);
    if (places > this.#places)
      this.#releases.push(this.#all.take(this.#token, places - this.#places));
    this.#bytes += bytes;
    this.#places = places;
  }

  /** Idempotent. */
  release(): void {
    for (const release of this.#releases.splice(0)) release();
  }
}

export function valueBytesOf(state: KeyState | undefined): number {
  let bytes = 0;
  for (const { value } of state?.siblings ?? []) bytes += value.length;
  return bytes;
}

/** Capped at the number of slots, so that a response larger than all of them can still be sent alone. */
function placesFor(bytes: number): number {
  if (bytes <= SMALL_BYTES_MAX) return 0;
  return Math.min(STREAMS_OF_TOKEN_MAX, Math.ceil(bytes / PLACE_BYTES));
}

type Piece = string | Uint8Array;
type Pieces = Iterable<Piece> | AsyncIterable<Piece>;
type Chunks = AsyncGenerator<Uint8Array, void, undefined>;

/** A response of one line per value. */
export async function ndjsonAnswer(
  exchange: Exchange,
  values: AsyncIterable<unknown>,
): Promise<Response> {
  const headers = typedHeaders(exchange, NDJSON_TYPE);
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  const chunks = chunksOf(exchange, linesFor(exchange, values), STREAM_CHUNK_BYTES);
  return streamedAnswer(exchange, exchange.services.streams, chunks, { headers });
}

/**
 * A streamed response, which holds one slot while it lasts. Its beginning is produced first, so
 * that an immediate failure becomes a problem document. A later failure breaks the connection,
 * because a partial response must not look complete.
 */
export async function streamedAnswer(
  exchange: Exchange,
  places: AnswerPlaces,
  chunks: Chunks,
  head: { readonly status?: number; readonly headers: HeaderBlock },
): Promise<Response> {
  const release = places.take(exchange.grant?.id);
  try {
    const first = await chunks.next();
    exchange.allowSilence(SILENCE_SECONDS);
    return new Response(streamOf(exchange, [first], chunks, release), head);
  } catch (thrown) {
    release();
    throw thrown;
  }
}

async function* linesFor(
  exchange: Exchange,
  values: AsyncIterable<unknown>,
): AsyncGenerator<string, void, undefined> {
  for await (const value of values) {
    exchange.requireAllowed();
    const line = shortJsonLine(value);
    if (line === undefined) yield* jsonLinePieces(value);
    else yield line;
  }
}

/**
 * A response whose values are in memory already: a body of up to a MiB is sent at once, and with
 * its length.
 */
export async function longAnswer(
  exchange: Exchange,
  status: number,
  headers: HeaderBlock,
  pieces: Iterable<Piece>,
  held: HeldValues,
): Promise<Response> {
  const chunks = chunksOf(exchange, pieces, WHOLE_BYTES_MAX);
  const first = await chunks.next();
  const second = await chunks.next();
  if (second.done === true || exchange.request.method === "HEAD") {
    held.release();
    if (second.done !== true) return new Response(null, { status, headers });
    return bytesAnswer(exchange, status, first.value ?? "", headers);
  }
  exchange.allowSilence(SILENCE_SECONDS);
  const stream = streamOf(exchange, [first, second], chunks, () => held.release());
  return new Response(stream, { status, headers });
}

async function* chunksOf({ services }: Exchange, pieces: Pieces, chunkBytes: number): Chunks {
  const slice = services.turns.begin();
  let chunk = "";
  for await (const piece of pieces) {
    if (slice.isOver) await slice.next();
    if (typeof piece !== "string") {
      yield piece;
      continue;
    }
    chunk += piece;
    if (chunk.length < chunkBytes) continue;
    yield utf8(chunk);
    chunk = "";
  }
  if (chunk !== "") yield utf8(chunk);
}

/** Splits a binary response into pieces. */
export function* piecesOf(bytes: Uint8Array): Generator<Uint8Array, void, undefined> {
  for (let start = 0; start < bytes.length; start += WHOLE_BYTES_MAX)
    yield bytes.subarray(start, start + WHOLE_BYTES_MAX);
}

/**
 * Streams the `ready` part, then the other chunks.
 *
 * @param onEnd called once, however it ends
 */
export function streamOf(
  exchange: Exchange,
  ready: IteratorResult<Uint8Array, void>[],
  chunks: Chunks,
  onEnd: () => void,
): ReadableStream<Uint8Array> {
  let isOpen = true;
  const end = (): void => {
    if (isOpen) onEnd();
    isOpen = false;
  };
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      try {
        const next = ready.shift() ?? (await chunks.next());
        // The client has stopped reading.
        if (!isOpen) return;
        if (next.done !== true) return controller.enqueue(next.value);
        end();
        controller.close();
      } catch (error) {
        end();
        exchange.services.logger.error("stream_failed", {
          requestId: exchange.id,
          message: String(error),
        });
        // Logged already; an error of ours would be printed once more by the server.
        controller.error(undefined);
      }
    },
    cancel() {
      end();
      // It may be waiting for a late chunk, and no client is left to receive an error.
      chunks.return().catch(() => undefined);
    },
  });
}
