/** A second offer undoes no later write, and one writer gets no siblings. */
import { expect, test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { SECOND_OFFER_SCENARIOS } from "./second-offers.scenes.ts";

const seed = freshSeeds(1)[0]!;

for (const [name, run] of Object.entries(SECOND_OFFER_SCENARIOS))
  test(`${name}: seed ${seed}`, () => expect(run(seed)).toBe(""));

const RESENT = "both versions of a resent first attempt go with a delete";
test(`${RESENT}: seed 1`, () => expect(SECOND_OFFER_SCENARIOS[RESENT](1)).toBe(""));
