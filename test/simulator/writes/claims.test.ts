import { expect, test } from "bun:test";
import { CLAIM_SCENES } from "./claims.scenes.ts";
import { CONDITION_SCENES, runRivalUpdates } from "./conditions.scenes.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

test.each(Object.entries(CLAIM_SCENES))("%s", (_, scene) => scene());
test.each(Object.entries(CONDITION_SCENES))("%s", (_, scene) => scene());

const EVEN = 2 * (freshSeed() >>> 2);
test.each([EVEN, EVEN + 1])("no two updates replace the same version (seed %d)", (seed) =>
  expect(runRivalUpdates(seed)).toBe(""),
);
