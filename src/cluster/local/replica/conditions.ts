/**
 * `If-Match` and `If-None-Match`, evaluated in the same synchronous step as the write. `*` means that a live value
 * exists, which a tombstone is not. An ETag matches only a state that a GET would return.
 */
import type { EtagCondition } from "../../../quorum/operation.ts";
import type { KeyAnswer } from "./key-state.ts";

export function holds({ kind, etags }: EtagCondition, current: KeyAnswer): boolean {
  const isMatch = current.isLive && (etags === "*" || etags.includes(current.etag));
  return kind === "if-match" ? isMatch : !isMatch;
}
