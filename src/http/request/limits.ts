/**
 * The limits of the REST API in one table: how large a request may be, and how slow.
 *
 * Per-bucket values (`valueBytesMax`) are lower than or equal to `valueBytesMax` here. Each comment
 * says what happens at the limit.
 */
import { HutchError } from "../../base/errors.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
import { WHOLE_VALUE_BYTES_MAX, wholeBytesMax } from "../../quorum/whole-value.ts";

export const DEFAULT_HTTP_LIMITS = {
  /** Decoded bytes of a new key, 256 by default, up to 1,024; above: 414 `key-too-long`. */
  keyBytesMax: 256,
  /** The same for commands of Redis. */
  redisKeyBytesMax: 1024,
  /** Whether a move or a transaction of Redis may write several keys; if not: 400 `CROSSSLOT`. */
  redisMultiKey: "refuse" as "refuse" | "split",
  /** The most that a bucket's `valueBytesMax` may be raised to, in bytes; above: 400 `bad-property`. */
  valueBytesMax: 1024 ** 4,
  /** Length of `X-Causal-Context`, in characters; above: 400 `bad-context`. */
  contextBytesMax: 8 * 1024,
  /** Names and values of `X-Meta-*` together; above: 431 `metadata-too-large`. */
  metadataBytesMax: 4 * 1024,
  /** Open watches; above: 503 `overloaded`. 0 follows the memory and the file descriptors. */
  watchesMax: 0,
  /** Parameters in a query; above: 400 `bad-request`. */
  queryParametersMax: 16,
  /** Operations of one batch; above: 413. */
  batchOperationsMax: 1000,
  /** Body of one batch; above: 413. */
  batchBytesMax: 16 * 1024 * 1024,
  /** Values that the reads of one batch return; beyond, each read fails alone with 413. */
  batchAnswerBytesMax: 64 * 1024 * 1024,
  /** Body of every other JSON route; above: 413. */
  jsonBytesMax: 1024 * 1024,
  /** One line of an import; above: the line fails, the rest goes on. An exported key carries all its siblings. */
  importLineBytesMax: 32 * 1024 * 1024,
  /** Operations of one batch or import that are in flight at once; above: reading waits. */
  concurrentWritesMax: 64,
  /** Errors that an import reports by line; above: they are only counted. */
  importErrorsMax: 1000,
  /** The timeout of an operation whose client sets none. */
  requestTimeoutMs: 2000,
  /** A longer timeout is shortened to it; one that is also above the default gets 400 `bad-timeout`. */
  requestTimeoutMsMax: 60_000,
  /** The server closes a connection that is silent for so long. */
  idleTimeoutMs: 75_000,
  /** Average rate that a request body must keep after `bodyGraceMs`; below: 408 `body-timeout`. */
  bodyBytesPerSecondMin: 4096,
  bodyGraceMs: 5000,
  /** Bodies of one address that are awaited for more than a second; above: the younger ones get 408 `body-timeout`. */
  slowBodiesPerAddressMax: 256,
  /** The same of all addresses together. */
  slowBodiesMax: 2048,
};

export type HttpLimits = Readonly<typeof DEFAULT_HTTP_LIMITS>;

/** For the message that a value is too large. */
export function raisesValues(bucket: string): string {
  return `\`hutch buckets set ${bucket} --value-bytes-max SIZE\` raises that`;
}

/** Likewise for a request that cannot store a value in chunks, whose limit the bucket raises only so far. */
export function raisesWholeValues(bucket: string, bytesMax: number): string {
  if (bytesMax < WHOLE_VALUE_BYTES_MAX) return raisesValues(bucket);
  return "send a larger value with a PUT of its own, to a bucket whose limit allows it";
}

/** @throws HutchError `value-too-large` for one that the bucket does not take whole */
export function expectStorable(value: Uint8Array, of: BucketProperties, bucket: string): void {
  const bytesMax = wholeBytesMax(of);
  if (value.length > bytesMax)
    throw new HutchError(
      "value-too-large",
      `Cannot store ${value.length} bytes: want at most ${bytesMax}; ${raisesWholeValues(bucket, bytesMax)}`,
    );
}
