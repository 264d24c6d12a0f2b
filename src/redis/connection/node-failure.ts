/**
 * The error reply for a failure that is not a command's own.
 *
 * phpredis returns `false` for `ERR`, as for an absent key, and throws for a code that it does not know. So `ERR` is
 * only for mistakes of the client. Redis's `TRYAGAIN`, `LOADING`, `BUSY` and `CLUSTERDOWN` make clients resend, which
 * could apply a command twice. By `READONLY` they recognise a replica, and reconnect.
 */
import { type ErrorCode, HutchError, messageOf } from "../../base/errors.ts";
import { byteTextOf } from "../byte-text.ts";
import { Abandoned } from "../limits/meter.ts";
import { CommandError, Failure } from "../reply.ts";

/** A retry does not help, but the command is not at fault either. */
const LASTING_REFUSALS: readonly ErrorCode[] = [
  "data-corrupt",
  "quota-exceeded",
  "kind-not-chosen",
  "too-many-buckets",
];
const FAULTS: readonly ErrorCode[] = ["write-indeterminate", "internal", "io-error", "disk-stuck"];
const NOT_PERMITTED: readonly ErrorCode[] = ["forbidden", "read-only"];

export function nodeFailure(thrown: unknown): Failure {
  return new Failure(byteTextOf(`${redisCodeOf(thrown)} ${messageOf(thrown)}`));
}

/** The error of a failed `EXEC`, with a code for which phpredis throws. */
export function inPlaceOfQueued(failure: Failure): Failure {
  if (!failure.text.startsWith("ERR ")) return failure;
  return new Failure(`EXECABORT Transaction discarded because of: ${failure.text}`);
}

/** False for the errors that Redis has too, such as `WRONGTYPE`. */
export function isUnserved(thrown: unknown): boolean {
  return thrown instanceof Abandoned || !(thrown instanceof CommandError);
}

/** The failure that stands for several: one that may still take effect, or else the first. */
export function gravestOf(failures: readonly unknown[]): unknown {
  const isIndeterminate = (thrown: unknown): boolean =>
    !(thrown instanceof CommandError) && redisCodeOf(thrown) === "INDETERMINATE";
  return failures.find(isIndeterminate) ?? failures[0];
}

export function redisCodeOf(thrown: unknown): string {
  if (!(thrown instanceof HutchError)) return "INDETERMINATE";
  const { code, retry } = thrown;
  if (NOT_PERMITTED.includes(code)) return "NOPERM";
  if (retry === "safe-with-idempotency-key" || FAULTS.includes(code)) return "INDETERMINATE";
  return retry === "safe" || LASTING_REFUSALS.includes(code) ? "UNAVAILABLE" : "ERR";
}
