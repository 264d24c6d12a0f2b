/** The end of the client's message for a write with an unknown outcome. */

/** Nodes keep an idempotency key for ten minutes, and the repeat needs time to arrive. */
export const REPEAT_ADVICE: string =
  "; repeat the same call with { idempotencyKey: error.idempotencyKey }, " +
  "at most nine minutes after the first call";

/** For the adapters, leases and `getOrSet`, whose calls have no such option. */
export function withoutAdvice<Thrown>(thrown: Thrown): Thrown {
  if (thrown instanceof Error && thrown.message.includes(REPEAT_ADVICE))
    thrown.message = thrown.message.replace(REPEAT_ADVICE, "");
  return thrown;
}

export function throwWithoutAdvice(thrown: unknown): never {
  throw withoutAdvice(thrown);
}
