/** The error of a condition that does not hold. It describes the key, so that the client need not read it again. */
import { rfc3339 } from "../base/text/dates.ts";
import { HutchError } from "../base/errors.ts";
import type { KeyState } from "./operation.ts";

const WRITE_REFUSED = "Cannot write: the key is not in the state that the condition asks for";

export function preconditionFailed(current: KeyState, message = WRITE_REFUSED): HutchError {
  const { etag, context, fencingToken } = current;
  const expiresAtMs = expiryOfLive(current);
  const data = {
    etag,
    // Clients tell by its absence that the key has no version.
    context: etag === "" ? "" : context,
    ...(fencingToken !== undefined && { fencingToken }),
    ...(expiresAtMs !== 0 && { expiresAt: rfc3339(expiresAtMs) }),
  };
  return new HutchError("precondition-failed", message, { data });
}

/** The expiry of the longest-lived live value; 0 if one never expires, or none is live. */
export function expiryOfLive({ siblings }: KeyState): number {
  const expiries = siblings.filter((each) => !each.isDeleted).map((each) => each.expiresAtMs);
  return expiries.includes(0) ? 0 : Math.max(0, ...expiries);
}
