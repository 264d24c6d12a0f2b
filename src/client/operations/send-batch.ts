/** Sends the operations of `Bucket.batch` in their turn, and reads their results. */

import { finalError } from "../transport/running-call.ts";
import type { Turn } from "../transport/write-order.ts";
import type { Codec } from "../values/codecs.ts";
import { type RequestError, withKey } from "../values/errors.ts";
import type { BatchOperation, BatchResult, CallOptions, WriteOptions } from "../values/types.ts";
import { batchResults } from "../wire/batch.ts";
import { readJson } from "../wire/readings.ts";
import type { WireRequest } from "../wire/wire.ts";
import type { Calls } from "./calls.ts";

export interface OutgoingBatch<Input> {
  readonly bucket: string;
  readonly operations: readonly BatchOperation<Input>[];
  readonly body: string;
  /** "" for a batch that only reads. */
  readonly idempotencyKey: string;
  readonly options: CallOptions & Pick<WriteOptions, "idempotencyKey">;
  readonly turn: Turn;
}

/** @param places the keys that it writes, as `bucket/key` */
export async function sendBatch<Value, Input>(
  calls: Calls,
  { bucket, operations, body, idempotencyKey, options, turn }: OutgoingBatch<Input>,
  codecOf: (key: string) => Codec<Value, Input>,
  places: ReadonlySet<string>,
): Promise<BatchResult<Value>[]> {
  const isWrite = idempotencyKey !== "";
  let isUncertain = false;
  const request: WireRequest = {
    method: "POST",
    path: "/v1/batch",
    bucket,
    headers: { "Content-Type": "application/json", "Idempotency-Key": idempotencyKey },
    body,
    hasNewKey: isWrite && !options.idempotencyKey,
    onUncertain: () => void (isUncertain = true),
  };
  const answer = await calls.any(request, isWrite, options, readJson, turn).finally(() => {
    for (const place of places) calls.written(place);
  });
  // An earlier attempt may have applied a write that the last one has refused.
  const writeError = (error: RequestError): RequestError =>
    withKey(finalError({ isUncertain, request }, error), idempotencyKey);
  return batchResults(answer, operations, codecOf, writeError);
}
