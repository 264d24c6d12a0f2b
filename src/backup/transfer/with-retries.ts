/** Retries with backoff after failures caused by a node that is down or busy. */

import { failureText } from "../../base/text/failure-text.ts";
import { isAwayOrBusy } from "../../client/transport/retry.ts";
import { observer } from "../observer/observer.ts";

/** The pauses add up to about a minute: long enough for a restart, short enough for a person. */
const ATTEMPTS_MAX = 16;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 5000;

/**
 * Runs `attempt`, which must be idempotent, until it works or has failed too often.
 *
 * @param next the message before each pause, after the reason: "trying again"; "" prints nothing
 * @param shouldRetry which failures are worth another attempt
 */
export async function withRetries<Result>(
  attempt: () => Promise<Result>,
  next = "",
  shouldRetry = isAwayOrBusy,
): Promise<Result> {
  for (let failures = 1; ; failures++) {
    try {
      return await attempt();
    } catch (error) {
      if (!shouldRetry(error) || failures >= ATTEMPTS_MAX) throw error;
      const pauseMs = Math.min(PAUSE_MS_MIN * 2 ** (failures - 1), PAUSE_MS_MAX);
      if (next !== "") observer.note(`${failureText(error)}; ${next} in ${pauseMs} ms`);
      await Bun.sleep(pauseMs);
    }
  }
}
