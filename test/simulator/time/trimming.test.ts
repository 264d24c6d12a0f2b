import { expect, test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { TOGETHER_SCENARIOS } from "./trimming-together.scenes.ts";
import { TRIMMING_SCENARIOS } from "./trimming.scenes.ts";

for (const scenario of TRIMMING_SCENARIOS)
  test(`trimming of expired values: ${scenario.name} (seed ${freshSeed()})`, () => {
    expect(() => scenario(freshSeed())).not.toThrow();
  });

for (const [name, scenario] of Object.entries(TOGETHER_SCENARIOS))
  test(`replicas trim together: ${name} (seed ${freshSeed()})`, () => {
    expect(scenario(freshSeed(), 0)).toBe("");
  });
