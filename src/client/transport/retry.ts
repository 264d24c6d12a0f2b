/** Transient failures. */

import type { ErrorCode } from "../../base/errors.ts";
import { HutchError } from "../../base/errors.ts";

const BUSY: ReadonlySet<string> = new Set<ErrorCode>([
  "overloaded",
  "rate-limited",
  "shutting-down",
  "unavailable",
  "absence-unproven",
  "write-indeterminate",
  "read-timeout",
  "body-timeout",
]);

/** Whether the error code is transient. */
export function isPassing(code: string): boolean {
  return BUSY.has(code) || code === "node-unreachable";
}

/** Whether a node responded that it is temporarily unable to serve. */
export function isBusy(thrown: unknown): boolean {
  return thrown instanceof HutchError && BUSY.has(thrown.code);
}

/**
 * True where no node responded, or one that was busy; a connection that breaks in a body is an
 * error without a code.
 */
export function isAwayOrBusy(thrown: unknown): boolean {
  return !(thrown instanceof HutchError) || isPassing(thrown.code);
}
