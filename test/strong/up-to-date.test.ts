import { expect, test } from "bun:test";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { sliced } from "../support/long-run.ts";
import { runStrongCrowded } from "./strong.scenes.ts";
import { UP_TO_DATE } from "./up-to-date.scenes.ts";

test.each(Object.keys(UP_TO_DATE))("an up-to-date leader: %s", (name) => {
  expect(UP_TO_DATE[name](1, 30)).toBe("");
});

test("many keys of one partition are linearizable under faults", () => {
  let trustedCount = 0;
  for (const seed of freshSeeds(sliced(30, 2)))
    expect(
      runStrongCrowded(seed, (count) => (trustedCount += count)),
      `seed ${seed}`,
    ).toBe("");
  expect(trustedCount).toBeGreaterThan(50);
});
