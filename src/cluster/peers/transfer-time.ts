/** How long one attempt at a replica may take: a large record needs longer to travel and to be stored. */

/** `replica-timeout` covers a record of this size, which is the default limit of a value. */
export const BYTES_PER_TIMEOUT = 1024 * 1024;

export function timeoutForBytes(replicaTimeoutMs: number, bytes: number): number {
  return replicaTimeoutMs * Math.max(1, bytes / BYTES_PER_TIMEOUT);
}
