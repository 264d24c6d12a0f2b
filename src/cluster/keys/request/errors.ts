/** The errors of a request that did not get through. */
import { HutchError } from "../../../base/errors.ts";
import type { ReadQuorum } from "../../../quorum/read-quorum.ts";
import type { Ack, WriteQuorum } from "../../../quorum/write-quorum.ts";

export function sessionUnsatisfied(): HutchError {
  return new HutchError(
    "session-unsatisfied",
    "Cannot read: no reachable replica has all that the session has seen of the key",
  );
}

/** Back-pressure that outlasted the deadline. */
export function overloaded(): HutchError {
  return new HutchError("overloaded", "Cannot take the write in time: storage is behind");
}

/** Refused before anything was sent. */
export function unavailable(what: "read" | "write", reachable: number, needed: number): HutchError {
  const replicas = reachable === 1 ? "replica is" : "replicas are";
  return new HutchError(
    "unavailable",
    `Cannot ${what}: ${reachable} ${replicas} reachable, want ${needed}`,
  );
}

/** @param waitedMs less than the request's timeout if `replica-timeout` has passed for each remaining replica */
export function repliesTimedOut(
  quorum: ReadQuorum,
  required: number,
  waitedMs: number,
): HutchError {
  const who =
    quorum.state === "reached"
      ? "no replica with the session's versions"
      : `${quorum.ok} of ${required} required replicas`;
  return new HutchError(
    "read-timeout",
    `Cannot read: ${who} responded within ${Math.round(waitedMs)} ms`,
  );
}

/** The write was sent, and too few replicas acknowledged it. Pending replicas count as timed out. */
export function writeIndeterminate(
  quorum: WriteQuorum,
  required: number,
  timeoutMs: number,
  cause?: unknown,
): HutchError {
  const acks = quorum.acks();
  return new HutchError(
    "write-indeterminate",
    `${quorum.ok} of ${required} required acknowledgements${shortfall(acks, timeoutMs)}`,
    { data: { acks, required }, cause },
  );
}

/** A write fails before its timeout once no further response can come. */
function shortfall(acks: readonly Ack[], timeoutMs: number): string {
  if (acks.some(({ result }) => result === "timeout")) return ` within ${timeoutMs} ms`;
  const failed = acks.filter(({ result }) => result === "failed").map(({ node }) => node);
  if (failed.length === 0) return ", too few of them by replicas or on disk";
  return `: ${failed.join(", ")} failed`;
}

export function shuttingDown(): HutchError {
  return new HutchError("shutting-down", "Cannot take the request: the node is shutting down");
}
