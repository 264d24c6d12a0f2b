/**
 * `coordinate` carries a client's write to the node that decides it.
 *
 * Invariant (certain refusals): once its handler has run, the reply to that request is never replaced by a refusal.
 * The sender would offer the write to the next node, or tell its client that nothing was stored.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { WriteRequest } from "../../quorum/operation.ts";

/** A strong bucket raises every write to its own level before it is forwarded. */
export function isStrongWrite({ consistency }: WriteRequest): boolean {
  return consistency.level === "STRONG";
}

/** The error for any failure that follows a write, and hides its result. */
export function resultLost(cause: unknown): HutchError {
  const message = `The write may be stored, but its result is lost: ${messageOf(cause)}`;
  return new HutchError("write-indeterminate", message, { cause });
}
