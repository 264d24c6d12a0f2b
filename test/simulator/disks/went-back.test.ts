/** Strong keys and watches on nodes that went back in time, and strong buckets that are created again. */
import { expect, test } from "bun:test";
import { WENT_BACK_SCENARIOS, wentBackScenario } from "./went-back.scenes.ts";

test.each(WENT_BACK_SCENARIOS)("%s", (name) => {
  expect(() => wentBackScenario(name)).not.toThrow();
});
