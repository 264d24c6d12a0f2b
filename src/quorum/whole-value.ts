/**
 * Limits for values that are read and written in one piece. A larger value is stored in chunks, and only a GET or PUT
 * of its own key can transfer it.
 */
import { HutchError } from "../base/errors.ts";
import type { BucketProperties, Sibling } from "./operation.ts";

/** The limit for a batch, an import, a command or a PATCH, whatever the bucket allows. */
export const WHOLE_VALUE_BYTES_MAX = 16 * 1024 * 1024;

export function wholeBytesMax({ valueBytesMax }: Pick<BucketProperties, "valueBytesMax">): number {
  return Math.min(valueBytesMax, WHOLE_VALUE_BYTES_MAX);
}

/** The size of a value, whether it is inline or in chunks. */
export function sizeOf({ large, value }: Pick<Sibling, "large" | "value">): number {
  return large?.sizeBytes ?? value.length;
}

/** Throws `value-too-large` for a value that is stored in chunks. */
export function expectWhole({ large }: Pick<Sibling, "large">): void {
  if (large === undefined) return;
  throw new HutchError(
    "value-too-large",
    `Cannot use the value here: it has ${large.sizeBytes} bytes; use a GET or a PUT of the key itself`,
    { data: { size: large.sizeBytes } },
  );
}

/** The advice for a value that outgrows this limit. */
export function sizeRemedy(bytesMax: number): string {
  return bytesMax < WHOLE_VALUE_BYTES_MAX
    ? "`hutch buckets set BUCKET --value-bytes-max SIZE` raises that"
    : "split the value over several keys";
}

/** Throws `value-too-large` above the bucket's limit. @param why additional detail for the message */
export function expectRoomFor(
  bytes: number,
  { valueBytesMax }: Pick<BucketProperties, "valueBytesMax">,
  why = "",
): void {
  if (bytes <= valueBytesMax) return;
  throw new HutchError(
    "value-too-large",
    `Cannot store ${bytes} bytes: the bucket takes at most ${valueBytesMax}${why}; ${sizeRemedy(valueBytesMax)}`,
    { data: { valueBytesMax } },
  );
}
