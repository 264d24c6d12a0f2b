/** The plans of `hutch sim`, whose clusters differ in shape. */
import { expect, test } from "bun:test";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { drawShapedPlan } from "../../../src/simulator/draw-shape.ts";
import { drawStrainedPlan } from "../../../src/simulator/draw-strain.ts";
import { readPlan, writePlan } from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";

const SHORT = { durationMs: 1000 };
const SEEDS = Array.from({ length: 40 }, (_, seed) => seed);

test("the seeds draw every shape, and a saved plan keeps it", () => {
  const plans = SEEDS.map((seed) => drawShapedPlan(seed, SHORT));
  const drawn = (of) => [...new Set(plans.flatMap(of))].sort();
  expect(drawn((plan) => plan.knobs.partitions)).toEqual(["16", "256", "32", "64"]);
  expect(drawn((plan) => plan.buckets.map(({ n = 3 }) => n))).toEqual([1, 2, 3, 4]);
  expect(drawn((plan) => plan.nodesPerHost ?? 1)).toEqual([1, 2]);
  expect(drawn((plan) => plan.hasKey ?? false)).toEqual([false, true]);
  expect(drawn((plan) => plan.faultyHost.second)).toEqual(["clock step", "pause", "restart"]);
  for (const plan of plans) expect(readPlan(writePlan(plan))).toEqual(plan);
});

test("a shape changes nothing that the options have decided", () => {
  const options = {
    ...SHORT,
    nodes: 4,
    clients: 1,
    faults: ["isolate"],
    knobs: { partitions: "32" },
  } as const;
  for (const seed of SEEDS) {
    const { hasKey: _, ...plan } = drawShapedPlan(seed, options);
    expect(plan).toEqual(drawPlan(seed, options));
  }
});

test("the seeds of hutch sim draw every ending and large values, and a saved plan keeps them", () => {
  const plans = SEEDS.map((seed) => drawStrainedPlan(seed));
  const endings = plans.map(
    (plan) => plan.fullDisks?.after ?? (plan.faultyHost ? "faulty" : "cut off"),
  );
  expect([...new Set(endings)].sort()).toEqual(["cut off", "expiry", "faulty", "pause", "restart"]);
  const sizes = plans.flatMap(({ clients }) => clients[0]!.steps.map(({ bytes }) => bytes));
  expect(Math.max(...sizes)).toBe(20_000);
  for (const plan of plans.slice(0, 10)) expect(readPlan(writePlan(plan))).toEqual(plan);
});

test.each(freshSeeds(sliced(6, 1)))("every invariant holds under the strain of seed %d", (seed) =>
  expect(runPlan(drawStrainedPlan(seed)).story).toBe(""),
);

test.each(freshSeeds(sliced(10, 1)))("every invariant holds in the shape of seed %d", (seed) =>
  expect(runPlan(drawShapedPlan(seed)).story).toBe(""),
);
