/**
 * A PUT into a bucket that takes values larger than a node should hold in memory. A small value is
 * written as in every bucket, and a large one is streamed to its replicas.
 */
import { HutchError } from "../../base/errors.ts";
import { concatBytes } from "../../base/bytes.ts";
import type {
  BucketProperties,
  WriteDraft,
  WriteRequest,
  WriteResult,
} from "../../quorum/operation.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readRequestOf } from "../exchange/headers.ts";
import { storedVersionOf } from "../exchange/read-answer.ts";
import { restartOperation } from "../exchange/request-times.ts";
import { conditionHolds } from "../request/header-values.ts";
import { tooLarge } from "../request/body-reader.ts";
import { SMALL_BYTES_MAX } from "../request/body-room.ts";
import { raisesValues } from "../request/limits.ts";
import { preconditionFailed } from "../../quorum/failed-condition.ts";

/** The largest value that is written whole. */
export const SHORT_BYTES_MAX = 1024 * 1024;

/**
 * The slots of `HttpServices.transfers` for an upload, which holds the data that its replicas have
 * not stored yet.
 */
const PLACES = 4;

type Arriving = AsyncGenerator<Uint8Array, void, undefined>;

export async function writeLongBody(
  exchange: Exchange,
  key: Uint8Array,
  request: WriteDraft,
  { valueBytesMax }: BucketProperties,
): Promise<WriteResult> {
  const { kv, bodies, transfers } = exchange.services;
  const { head, grant, bucket } = exchange;
  if (head.contentLength > valueBytesMax) throw tooLarge(valueBytesMax, raisesValues(bucket));
  await expectCondition(exchange, key, request);
  const arriving = bodies.chunks(exchange);
  let release = head.contentLength < 0 ? undefined : transfers.take(grant?.id, PLACES);
  try {
    const pieces: Uint8Array[] = [];
    // A body of unknown length takes its slots only once it is no small one.
    let isWhole = await endsWithin(SMALL_BYTES_MAX, arriving, pieces);
    if (!isWhole) {
      release ??= transfers.take(grant?.id, PLACES);
      isWhole = await endsWithin(SHORT_BYTES_MAX, arriving, pieces);
    }
    restartOperation(exchange);
    if (isWhole) {
      request.value = concatBytes(...pieces);
      return await kv.keys.write(bucket, key, request);
    }
    return await kv.keys.writeLarge(
      bucket,
      key,
      request,
      all(exchange, pieces, arriving, valueBytesMax),
    );
  } catch (thrown) {
    // Many clients read the error only after they have sent their whole body.
    if (thrown instanceof HutchError) await bodies.dropRest(arriving);
    throw thrown;
  } finally {
    release?.();
  }
}

/**
 * The condition is checked again when the value is written. This early check saves the client a
 * useless upload.
 */
async function expectCondition(
  exchange: Exchange,
  key: Uint8Array,
  { condition }: WriteRequest,
): Promise<void> {
  if (!("etags" in condition)) return;
  const { bucket, services } = exchange;
  const state = await services.kv.keys.read(bucket, key, readRequestOf(exchange, bucket));
  if (conditionHolds(condition, storedVersionOf(state).etag)) return;
  throw preconditionFailed(state);
}

/** Adds to `pieces` until they show whether the body exceeds `bytesMax`. */
async function endsWithin(
  bytesMax: number,
  arriving: Arriving,
  pieces: Uint8Array[],
): Promise<boolean> {
  for (let bytes = lengthOf(pieces); bytes <= bytesMax;) {
    const next = await arriving.next();
    if (next.done === true) return true;
    bytes += next.value.length;
    pieces.push(next.value);
  }
  return false;
}

function lengthOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** A reader that stops leaves `arriving` open. The operation is timed from the last byte. */
async function* all(
  exchange: Exchange,
  pieces: readonly Uint8Array[],
  arriving: Arriving,
  bytesMax: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* pieces;
  let bytes = lengthOf(pieces);
  for (;;) {
    const next = await arriving.next();
    restartOperation(exchange);
    if (next.done === true) return;
    bytes += next.value.length;
    if (bytes > bytesMax) throw tooLarge(bytesMax, raisesValues(exchange.bucket));
    yield next.value;
    // The pieces of a request that a program has made are still that program's.
    if (exchange.isFromSocket) free(next.value);
  }
}

/** Frees a piece now, unless it shares its buffer. The garbage collector would let about 50 MiB of them add up. */
function free({ buffer, length }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) buffer.transfer(0);
}
