/**
 * The requests that carry a client's write to the node that decides it.
 *
 * Invariant (certain refusals): once its handler has run, the reply to such a request is never replaced by a refusal.
 * The sender would offer the write to the next node, or tell its client that nothing was stored.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { PeerRequest } from "./peer-messages.ts";

/** Frozen: the second byte of a `strong` request (`keys/strong/strong-messages.ts`). */
export const STRONG_WRITE_CODES = { write: 4, restore: 7 } as const;
const CODE_AT = 1;

export function isForwardedWrite(request: PeerRequest): boolean {
  const { kind } = request;
  if (kind !== "strong") return kind === "coordinate";
  const code = request.body[CODE_AT];
  return code === STRONG_WRITE_CODES.write || code === STRONG_WRITE_CODES.restore;
}

/** The error for any failure that follows a write, and hides its result. */
export function resultLost(cause: unknown): HutchError {
  const message = `The write may be stored, but its result is lost: ${messageOf(cause)}`;
  return new HutchError("write-indeterminate", message, { cause });
}
