/**
 * The timeouts of the real nodes that tests start.
 *
 * With the defaults, every request of every test would be a timed test: beside other files on two cores, a healthy
 * replica can need more than 500 ms. Nodes therefore get longer ones, unless their arguments decide. Benches and
 * drills that run outside a test keep the defaults, and so do the compiled nodes of the files in `PUNCTUAL`.
 */
import { SETTINGS } from "../../src/config.ts";

const PATIENT = { HUTCH_REQUEST_TIMEOUT: "8s", HUTCH_REPLICA_TIMEOUT: "4s" };
/** Starts of paths below `test/e2e`. These files have passed five times in a row with the defaults, on busy cores. */
const PUNCTUAL: readonly string[] = [
  ...["security/", "redis/redis-connections", "redis/redis-port", "node/start", "node/socket"],
  ...["rest/late-bodies", "rest/long-lifetimes", "rest/lowered-limits", "rest/watch-markers"],
  ...["rest/unread-batch", "rest/traces", "commands/plain-speaking", "commands/first-five-minutes"],
];
const DECIDING_FLAG = /^--(request-timeout|replica-timeout|config)/;

/** The arguments of a node whose test is about silent peers or busy cores, and so about the defaults. */
export const DEFAULT_TIMEOUTS: readonly string[] = [
  ...["--request-timeout", `${SETTINGS.requestTimeoutMs.default}ms`],
  ...["--replica-timeout", `${SETTINGS.replicaTimeoutMs.default}ms`],
];

/** The variables that set the timeouts of a node with these arguments. */
export function timeoutsFor(args: readonly string[]): Readonly<Record<string, string>> {
  const isTested = process.env["NODE_ENV"] === "test";
  return isTested && !isPunctual() && !args.some((word) => DECIDING_FLAG.test(word)) ? PATIENT : {};
}

/** In a test, `Bun.main` is the file that is running. */
function isPunctual(): boolean {
  const isCompiled = process.env["TESTED_PROGRAM"]?.endsWith("/aot/hutch") === true;
  return isCompiled && PUNCTUAL.some((start) => Bun.main.includes(`/test/e2e/${start}`));
}
