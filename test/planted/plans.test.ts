/**
 * Some plans of `test/plans` that were shrunk from a run with a planted bug find their bug again; `test/simulator/runs/plans.test.ts` says that they find nothing without it.
 *
 * Asked of those only that find it under at least a sixth of all chances, and of bugs that no other test looks for. Where hutch has changed so that one of them
 * never does, it is made anew with `shrink.ts`.
 */
import { describe, expect, test } from "bun:test";
import { brokenBySavedPlan } from "./saved-plans.ts";

const STURDY = ["dot-reused", "lww-by-arrival", "tree-misses-update", "scan-outlives-its-layout"];

describe("plans of planted bugs", () => {
  test.each(STURDY)("%s is found by its plan", async (bug) => {
    expect(await brokenBySavedPlan(bug)).not.toEqual([]);
  });
});
