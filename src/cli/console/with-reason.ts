/** Error messages for users: the attempted action, and the system's reason for its failure. */

import { type ErrorCode, HutchError } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";

/**
 * Returns the result of `work`.
 *
 * @param tried such as `Cannot read "a.csv"`; the reason is appended
 * @throws HutchError of the `code`, whatever `work` throws
 */
export function withReason<Result>(code: ErrorCode, tried: string, work: () => Result): Result {
  try {
    return work();
  } catch (cause) {
    throw new HutchError(code, `${tried}: ${systemReason(cause)}`, { cause });
  }
}
