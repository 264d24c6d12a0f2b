/** Values that merge by themselves, under faults; see `merging.scenes.ts`. The mistakes that it finds are in `test/planted/bugs.ts`. */
import { expect, test } from "bun:test";
import { MergingRun } from "./merging.scenes.ts";

test("carts that many fill while nodes die and are cut off have what they should have", () => {
  const run = new MergingRun(1);
  expect(run.run()).toBe("");
  expect(run.clients.known).toBeGreaterThan(300);
});
