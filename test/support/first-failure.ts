import { messageOf } from "../../src/base/errors.ts";

/** Runs scenarios that throw what is wrong. Returns the first failure with its scenario's name, or "" for none. */
export function firstFailure(scenarios: readonly ((seed: number) => void)[], seed: number): string {
  for (const scenario of scenarios)
    try {
      scenario(seed);
    } catch (thrown) {
      return `${scenario.name}: ${messageOf(thrown)}`;
    }
  return "";
}
