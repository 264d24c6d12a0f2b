/** The error for a write to a bucket above its quota. */
import { HutchError } from "../base/errors.ts";
import { formatSizeBytes } from "../base/text/spellings.ts";
import type { BucketProperties } from "./operation.ts";

/**
 * Marks a Redis command that may not enlarge its value. A command has no content type of its own, and that field
 * reaches the node that runs it on every path.
 */
export const OVER_QUOTA_TYPE = "application/x.hutch-over-quota";

export function quotaExceeded({ quotaBytes = 0 }: BucketProperties): HutchError {
  const quota = formatSizeBytes(quotaBytes).replace(/\d$/, "$& bytes");
  return new HutchError(
    "quota-exceeded",
    `Cannot write: the bucket holds more than its quota of ${quota}; ` +
      'delete keys, or raise "quotaBytes"',
    { data: { quotaBytes } },
  );
}
