/** Whatever replaces one version of a write replaces the others, and a blind put replaces the last value. */
import { expect, test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { DUPLICATE_SCENARIOS } from "./duplicates.scenes.ts";

const seed = freshSeeds(1)[0]!;

for (const [name, run] of Object.entries(DUPLICATE_SCENARIOS))
  test(`${name}: seed ${seed}`, () => expect(run(seed)).toBe(""));
