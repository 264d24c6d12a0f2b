/** Watching under faults; see `mirror.scenes.ts`. The mistakes that it finds are in `test/planted/bugs.ts`. */
import { expect, test } from "bun:test";
import { sliced } from "../../support/long-run.ts";
import { MirrorRun } from "./mirror.scenes.ts";
import { runRepeats } from "./repeats-run.ts";
import { runTold } from "./told.scenes.ts";

test.each(sliced([1, 2], [2]))(
  "mirrors that are kept by watching are at rest what a listing shows, seed %d",
  (seed) => {
    const run = new MirrorRun(seed);
    expect(run.run()).toBe("");
    for (const { resumes } of run.mirrors) expect(resumes).toBeGreaterThan(2);
  },
);

test("what a watch has told outlives a power loss", () => expect(runTold(1)).toBe(""));

test.each(["another", "the one that dies"] as const)(
  "a node that is killed and comes back brings nothing anew, to who hears %s",
  (heard) => {
    const { told, repeated } = runRepeats(heard);
    expect(told).toBe(3000);
    expect(repeated).toBeLessThan(100);
  },
);
