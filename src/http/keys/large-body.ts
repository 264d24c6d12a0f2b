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
  const release = transfers.take(grant?.id, PLACES);
  try {
    const { pieces, isWhole } = await beginningOf(arriving);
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
    release();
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

/** Reads enough to show whether the body exceeds `SHORT_BYTES_MAX`. */
async function beginningOf(
  arriving: Arriving,
): Promise<{ readonly pieces: readonly Uint8Array[]; readonly isWhole: boolean }> {
  const pieces: Uint8Array[] = [];
  for (let bytes = 0; bytes <= SHORT_BYTES_MAX;) {
    const next = await arriving.next();
    if (next.done === true) return { pieces, isWhole: true };
    bytes += next.value.length;
    pieces.push(next.value);
  }
  return { pieces, isWhole: false };
}

/** A reader that stops leaves `arriving` open. The operation is timed from the last byte. */
async function* all(
  exchange: Exchange,
  pieces: readonly Uint8Array[],
  arriving: Arriving,
  bytesMax: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield* pieces;
  let bytes = pieces.reduce((sum, { length }) => sum + length, 0);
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
