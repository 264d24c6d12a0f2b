/**
 * The error reply for a failure that is not a command's own.
 *
 * phpredis returns `false` for `ERR`, as for an absent key, and throws for a code that it does not know. So `ERR` is
 * only for mistakes of the client. Redis's `TRYAGAIN`, `LOADING`, `BUSY` and `CLUSTERDOWN` make clients resend, which
 * could apply a command twice.
 */
import { type ErrorCode, HutchError, messageOf } from "../../base/errors.ts";
import { byteTextOf } from "../byte-text.ts";
import { CommandError, Failure } from "../reply.ts";

/** A retry does not help, but the command is not at fault either. */
const LASTING_REFUSALS: readonly ErrorCode[] = [
  "data-corrupt",
  "quota-exceeded",
  "kind-not-chosen",
  "too-many-buckets",
];
const FAULTS: readonly ErrorCode[] = ["write-indeterminate", "internal", "io-error", "disk-stuck"];

export function nodeFailure(thrown: unknown): Failure {
  return new Failure(byteTextOf(`${codeOf(thrown)} ${messageOf(thrown)}`));
}

/** The failure that stands for several: one that may still take effect, or else the first. */
export function gravestOf(failures: readonly unknown[]): unknown {
  const isIndeterminate = (thrown: unknown): boolean =>
    !(thrown instanceof CommandError) && codeOf(thrown) === "INDETERMINATE";
  return failures.find(isIndeterminate) ?? failures[0];
}

function codeOf(thrown: unknown): string {
  if (!(thrown instanceof HutchError)) return "INDETERMINATE";
  const { code, retry } = thrown;
  if (retry === "safe-with-idempotency-key" || FAULTS.includes(code)) return "INDETERMINATE";
  return retry === "safe" || LASTING_REFUSALS.includes(code) ? "UNAVAILABLE" : "ERR";
}
