/**
 * `If-Match` and `If-None-Match`, decided in the same synchronous step that writes. `*` means "a live value is there":
 * a tombstone is none. An ETag matches only what a GET would show.
 */
import type { EtagCondition } from "../../quorum/operation.ts";
import type { KeyAnswer } from "./key-state.ts";

export function holds({ kind, etags }: EtagCondition, current: KeyAnswer): boolean {
  const isMatch = current.isLive && (etags === "*" || etags.includes(current.etag));
  return kind === "if-match" ? isMatch : !isMatch;
}
