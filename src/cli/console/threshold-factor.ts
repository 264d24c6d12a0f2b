/**
 * The variable by which the tests give a process its `thresholdFactor` (`cluster/local/node/node-parameters.ts`). It is
 * no setting. An executable can preload nothing, so the value has to come from outside.
 */
import { assert } from "../../base/assert.ts";

export const THRESHOLD_VARIABLE = "_HUTCH_THRESHOLD_FACTOR";

export function thresholdFactorIn(
  environment: Readonly<Record<string, string | undefined>>,
): number {
  const factor = Number(environment[THRESHOLD_VARIABLE] ?? 1);
  assert(Number.isInteger(factor) && factor >= 1, `${THRESHOLD_VARIABLE} is a whole number from 1`);
  return factor;
}
