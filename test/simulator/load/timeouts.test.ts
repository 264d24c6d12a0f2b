/** A timeout causes no more work and no longer outage (docs/internals/decisions/failures.md#catching-up). */
import { expect, test } from "bun:test";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { TIMEOUT_SCENARIOS } from "./timeouts.scenes.ts";

const seed = freshSeeds(1)[0]!;

for (const [name, run] of Object.entries(TIMEOUT_SCENARIOS))
  test(`${name}: seed ${seed}`, () => expect(run(seed)).toBe(""));

const OVERFLOW = "a replica whose backlog overflows catches up without leaving service";
test(`${OVERFLOW}: seed 1`, () => expect(TIMEOUT_SCENARIOS[OVERFLOW](1)).toBe(""));
