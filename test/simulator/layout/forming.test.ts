import { test } from "bun:test";
import {
  SCENARIOS,
  eachNodeFirst,
  emptyFirstSeedAmongStartingMembers,
  oneCommonSeed,
  oneListOfSeeds,
} from "./forming.scenes.ts";

const DRAWING = [oneListOfSeeds, eachNodeFirst, oneCommonSeed, emptyFirstSeedAmongStartingMembers];

for (const scenario of SCENARIOS)
  test(`forming: ${scenario.name}`, () => {
    for (let seed = 0; seed < (DRAWING.includes(scenario) ? 20 : 2); seed++) scenario(seed);
  });
