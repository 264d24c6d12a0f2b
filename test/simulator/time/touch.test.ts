import { expect, test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { TOUCH_SCENARIOS } from "./touch.scenes.ts";

for (const scenario of TOUCH_SCENARIOS)
  test(`a touch ${scenario.name} (seed ${freshSeed()})`, () => {
    expect(() => scenario(freshSeed())).not.toThrow();
  });
