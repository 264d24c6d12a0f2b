/** Values that merge by themselves, under faults; see `merging.scenes.ts`. The mistakes that it finds are in `test/planted/bugs.ts`. */
import { expect, test } from "bun:test";
import { MergingRun } from "./merging.scenes.ts";

test.each([1, 3])(
  "carts that many fill while nodes die and are cut off have what they should have (seed %d)",
  (seed) => {
    const run = new MergingRun(seed);
    expect(run.run()).toBe("");
    expect(run.clients.known).toBeGreaterThan(300);
  },
);
