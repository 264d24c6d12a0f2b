/** Values that merge by themselves, under faults; see `merging.scenes.ts`. The mistakes that it finds are in `test/planted/bugs.ts`. */
import { expect, test } from "bun:test";
import { MergingRun } from "./merging.scenes.ts";

/** With 910002238 a count was to be deleted while no quorum could say what it was. */
test.each([1, 910002238])(
  "carts that many fill while nodes die and are cut off have what they should have, seed %p",
  (seed) => {
    const run = new MergingRun(seed);
    expect(run.run()).toBe("");
    expect(run.clients.known).toBeGreaterThan(300);
  },
);
