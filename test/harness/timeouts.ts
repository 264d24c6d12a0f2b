/**
 * The timeouts and thresholds of the real nodes that tests start.
 *
 * With the defaults, every test would be a timed test: beside other files, a healthy node can wait a second for a core.
 * It would then time out, count as paused or slow, or be declared down. Nodes therefore get eight times as long, except
 * in a test of these limits. Benches and drills that run outside a test keep the defaults.
 */
import { THRESHOLD_VARIABLE } from "../../src/cli/console/threshold-factor.ts";
import { SETTINGS } from "../../src/config.ts";

/** `test/support/preload.ts` adds it to the environment of each test, from which nodes and sidecars inherit it. */
export const STRETCHED_THRESHOLDS = { [THRESHOLD_VARIABLE]: "8" };
/** The environment of a node whose test is about a stall, a pause or the failure detector. */
export const DEFAULT_THRESHOLDS = { [THRESHOLD_VARIABLE]: "1" };

/** The arguments of a node whose test is about silent peers or busy cores. It keeps the default thresholds too. */
export const DEFAULT_TIMEOUTS: readonly string[] = [
  ...["--request-timeout", `${SETTINGS.requestTimeoutMs.default}ms`],
  ...["--replica-timeout", `${SETTINGS.replicaTimeoutMs.default}ms`],
];

/** The variables that set the timeouts of a node with these arguments, as far as the arguments do not decide. */
export function timeoutsFor(args: readonly string[]): Readonly<Record<string, string>> {
  const has = (flag: string): boolean => args.some((word) => word.startsWith(flag));
  if (process.env["NODE_ENV"] !== "test" || has("--config")) return {};
  if (args.join(" ").includes(DEFAULT_TIMEOUTS.join(" "))) return DEFAULT_THRESHOLDS;
  return {
    ...(!has("--request-timeout") && { HUTCH_REQUEST_TIMEOUT: "8s" }),
    ...(!has("--replica-timeout") && { HUTCH_REPLICA_TIMEOUT: "4s" }),
  };
}
