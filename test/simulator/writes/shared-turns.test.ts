import { test } from "bun:test";
import { sliced } from "../../support/long-run.ts";
import { burstsOfOneKey } from "./shared-turns.scenes.ts";
import { TURN_SCENARIOS } from "./shared-turns-scenarios.ts";

for (const seed of sliced([1, 2, 3, 4, 5, 6, 7, 8], [1, 2, 3]))
  test(`writes of one key share a turn, seed ${seed}`, () => burstsOfOneKey(seed));

for (const scenario of TURN_SCENARIOS) test(scenario.name, () => scenario(1));
