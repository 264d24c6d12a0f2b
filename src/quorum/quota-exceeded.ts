/** The error for a write to a bucket above its quota. */
import { HutchError } from "../base/errors.ts";
import { formatSizeBytes } from "../base/text/spellings.ts";
import type { BucketProperties } from "./operation.ts";

export function quotaExceeded({ quotaBytes = 0 }: BucketProperties): HutchError {
  const quota = formatSizeBytes(quotaBytes).replace(/\d$/, "$& bytes");
  return new HutchError(
    "quota-exceeded",
    `Cannot write: the bucket holds more than its quota of ${quota}; ` +
      'delete keys, or raise "quotaBytes"',
    { data: { quotaBytes } },
  );
}
