/** A node that comes back catches up as fast as it can take hints (docs/internals/decisions/failures.md#catching-up). */
import { expect, test } from "bun:test";
import { CatchUpRun, catchUpWithoutHints, runCatchUp } from "./catch-up.scenes.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";

const seed = freshSeeds(1)[0]!;

test.each([
  [3, 1000],
  [10, 500],
])(
  `of %d nodes one is ready within twice the %d ms that the missed writes took: seed ${seed}`,
  (nodes, writingMs) => expect(runCatchUp(seed, nodes, writingMs)).toBe(""),
);

test(`a node catches up while clients go on writing at full speed: seed ${seed}`, () => {
  const { ratio, hintsLeft, lost } = new CatchUpRun(seed, 3).figures(500, true);
  expect(ratio).toBeLessThan(8);
  expect([hintsLeft, lost]).toEqual([0, 0]);
});

test(`a catch-up without hints takes no round trip for a tree that is equal: seed ${seed}`, () =>
  expect(catchUpWithoutHints(seed)).toBe(""));
