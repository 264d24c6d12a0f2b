/** The refusal of a write to a read-only bucket. */
import { HutchError } from "../base/errors.ts";
import type { BucketProperties } from "./operation.ts";

export function expectWritable({ readOnly, links }: BucketProperties): void {
  if (!readOnly) return;
  throw new HutchError(
    "read-only",
    links.length > 0
      ? "Cannot write: the bucket follows another cluster; write there, or set its readOnly to false"
      : "Cannot write: an operator has made the bucket read-only; wait, or set its readOnly to false",
  );
}
