/** The few seeds of the simulator that the README's test command runs. */
import { expect, test } from "bun:test";
import { OK_SHARE_MIN } from "../../../src/cli/sim/sim-totals.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

const SHORT = { nodes: 3, durationMs: 3000, changes: [] };

test("three short seeds of the simulator hold, and enough of their operations succeed", () => {
  const first = freshSeed();
  let [ok, operations] = [0, 0];
  for (let seed = first; seed < first + 3; seed++) {
    const { violations, figures } = runPlan(drawPlan(seed, SHORT));
    expect(violations, `seed ${seed}`).toEqual([]);
    ok += figures.ok;
    operations += figures.operations;
  }
  expect(ok / operations).toBeGreaterThanOrEqual(OK_SHARE_MIN);
});
