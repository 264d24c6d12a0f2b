/**
 * A *rewrite* is a small request that reads and stores a whole value: a Redis command, a PATCH or a touch. A large one
 * waits for `rewrite-budget.ts`.
 *
 * The node that receives a command may have no copy of its key, or a stale one, and the command may enlarge the value.
 * So a command that has not waited runs only if its value is small. Otherwise its coordinator reports the size.
 *
 * Invariant: a command that is turned back has changed nothing, so it may run again.
 *
 * The size comes from the local replica, and needs no read of a blob.
 */
import { HutchError } from "../base/errors.ts";

/** A full pipeline of these takes as much as a pipeline of `SET`s can (`connection/resp-connection.ts`). */
export const SMALL_REWRITE_BYTES_MAX = 4096;

/** Turns a command back. */
export function expectSmallRewrite(rewrittenBytes: number): void {
  if (rewrittenBytes <= SMALL_REWRITE_BYTES_MAX) return;
  throw new HutchError("value-too-large", "Cannot run the command at once: its value is large", {
    data: { rewrittenBytes },
  });
}

/** The size that `expectSmallRewrite` has reported; `undefined` for any other error. */
export function rewrittenBytesOf(thrown: unknown): number | undefined {
  const bytes = thrown instanceof HutchError ? thrown.data["rewrittenBytes"] : undefined;
  return typeof bytes === "number" ? bytes : undefined;
}
