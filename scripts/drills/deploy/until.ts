/** Waits for a condition on real machines. */
import { messageOf } from "../../../src/base/errors.ts";

const WAIT_MS_MAX = 180_000;
const POLL_MS = 250;

/**
 * Repeats `check` until it neither throws nor returns false.
 * @throws Error with the last failure, after `WAIT_MS_MAX`
 */
export async function until(what: string, check: () => unknown): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MS_MAX;
  let failure = "it did not happen";
  while (performance.now() < deadlineMs) {
    try {
      if ((await check()) !== false) return;
    } catch (thrown) {
      failure = messageOf(thrown);
    }
    await Bun.sleep(POLL_MS);
  }
  throw new Error(`Waited ${WAIT_MS_MAX / 1000} s for ${what}: ${failure}`);
}
