/** `X-Attempt: first` saves a round trip, and applies no write twice (docs/internals/decisions/writes.md#first-attempts). */
import { expect, test } from "bun:test";
import { FIRST_ATTEMPT_SCENARIOS } from "./first-attempt.scenes.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";

const seed = freshSeeds(1)[0]!;

for (const [name, run] of Object.entries(FIRST_ATTEMPT_SCENARIOS))
  test(`${name}: seed ${seed}`, () => expect(run(seed)).toBe(""));
