/** The polling helper of tests, benches and drills. It waits in real time; a simulation uses its own clock. */

/** A loaded machine is slow. A wait well below a test's timeout leaves time to report what was seen last. */
const WAIT_MS_MAX = 60_000;
const POLL_MS = 50;
/** An attempt of a drill may start a program, or wait for a machine to boot. */
const ATTEMPTS_MS_MAX = 120_000;
const ATTEMPT_PAUSE_MS = 250;

/**
 * Calls `look` until its result satisfies `isSo`, and returns that result. Rejects with the last result after `waitMs`,
 * and at once if `look` throws.
 */
export async function until<Seen>(
  what: string,
  look: () => Seen | Promise<Seen>,
  isSo: (seen: Seen) => boolean = Boolean,
  waitMs: number = WAIT_MS_MAX,
  pollMs: number = POLL_MS,
): Promise<Seen> {
  const deadlineMs = performance.now() + waitMs;
  for (;;) {
    const seen = await look();
    if (isSo(seen)) return seen;
    if (performance.now() > deadlineMs)
      throw new Error(`${what}: not within ${waitMs} ms, last seen: ${Bun.inspect(seen)}`);
    await Bun.sleep(pollMs);
  }
}

/** `until` for an attempt that throws while it is too early. */
export async function eventually<Result>(attempt: () => Promise<Result>): Promise<Result> {
  const [outcome] = await until(
    "an attempt succeeds",
    () => Promise.allSettled([attempt()]),
    ([{ status }]) => status === "fulfilled",
    ATTEMPTS_MS_MAX,
    ATTEMPT_PAUSE_MS,
  );
  return (outcome as PromiseFulfilledResult<Result>).value; // the condition above
}
