import { expect, test } from "bun:test";
import { drawOutagePlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { runAbsent, runAbsentScenarios } from "./absent.scenes.ts";

test.each([1, 1003226605])(
  "a stale member is fenced, keeps its writes, resurrects nothing, and a minority moves nothing, seed %d",
  (seed) => {
    expect(runAbsentScenarios(seed)).toBe("");
  },
);

test("a layout change completes while a member is away, and all checkers hold", () => {
  const plan = drawOutagePlan(4);
  const { violations, faults } = runPlan({
    ...plan,
    durationMs: 8000,
    changes: plan.changes.slice(0, 1),
  });
  expect(violations).toEqual([]);
  expect(faults["change completed"]).toBeGreaterThan(0);
});

test("the next change completes after the returning member has caught up: seed 700044", () => {
  const plan = drawOutagePlan(700044, false);
  const changes = plan.changes.slice(0, 2);
  const { violations, faults } = runPlan({ ...plan, durationMs: 9000, changes });
  expect(violations).toEqual([]);
  expect(faults["change completed"]).toBe(2);
});

const SEEDS: readonly [what: string, seed: number][] = [
  ["replicas that all wait for an old hint serve again", 2620115],
  ["a replacement completes although only one serving replica has an old value", 2610037],
  ["a write that only a fallback node has held beyond gc-delay is quarantined", 2640012],
];

test.each(SEEDS)("%s: seed %d", (_, seed) => expect(runAbsent(seed)).toBe(""));
