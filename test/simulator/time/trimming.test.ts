import { expect, test } from "bun:test";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { TRIMMING_SCENARIOS } from "./trimming.scenes.ts";

for (const scenario of TRIMMING_SCENARIOS)
  test(`trimming of expired values: ${scenario.name} (seed ${freshSeed()})`, () => {
    expect(() => scenario(freshSeed())).not.toThrow();
  });
