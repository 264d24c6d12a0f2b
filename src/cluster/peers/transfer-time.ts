/** The timeout of one attempt at a replica. A large record takes longer to transfer and to store. */
import { wholeBytesMax } from "../../quorum/whole-value.ts";

/** `replica-timeout` covers a record of this size, which is the default limit of a value. */
export const BYTES_PER_TIMEOUT = 1024 * 1024;

export function timeoutForBytes(replicaTimeoutMs: number, bytes: number): number {
  return replicaTimeoutMs * Math.max(1, bytes / BYTES_PER_TIMEOUT);
}

/** The size of a reply is not known in advance, so a read gets the time for the largest value of its bucket. */
export function timeoutForReading(
  replicaTimeoutMs: number,
  properties: { readonly valueBytesMax: number },
): number {
  return timeoutForBytes(replicaTimeoutMs, wholeBytesMax(properties));
}
