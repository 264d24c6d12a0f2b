/** The plans of `hutch sim`, whose clusters differ in shape. */
import { expect, test } from "bun:test";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { readPlan, writePlan } from "../../../src/simulator/plan.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import { ENDINGS } from "./plans.scenes.ts";

const SHORT = { durationMs: 1000, features: ["keys"] } as const;
const SEEDS = Array.from({ length: 100 }, (_, seed) => seed);

test("the seeds draw every shape, and a saved plan keeps it", () => {
  const plans = SEEDS.map((seed) => drawPlan(seed, SHORT));
  const drawn = (of) => [...new Set(plans.flatMap(of))].sort();
  expect(drawn((plan) => plan.knobs.partitions)).toEqual(["16", "256", "32", "64"]);
  expect(drawn((plan) => plan.buckets.map(({ n = 3 }) => n))).toEqual([1, 2, 3, 4]);
  expect(drawn((plan) => plan.nodesPerHost ?? 1)).toEqual([1, 2]);
  expect(drawn((plan) => plan.hasKey ?? false)).toEqual([false, true]);
  expect(drawn((plan) => plan.faultyHost?.second ?? [])).toEqual([
    "clock step",
    "pause",
    "restart",
  ]);
  for (const plan of plans) expect(readPlan(writePlan(plan))).toEqual(plan);
});

test("a seed changes nothing that the options have decided", () => {
  const decided = { durationMs: 1000, nodes: 4, racks: 2, distanceMs: 3 };
  const kindsOf = (all) => [...new Set(all.map(({ kind }) => kind))];
  for (const seed of SEEDS) {
    const plan = drawPlan(seed, {
      ...decided,
      features: ["keys", "strong"],
      clients: 4,
      faults: ["isolate"],
      changes: ["leave"],
      knobs: { partitions: "32" },
    });
    expect(plan).toMatchObject({ ...decided, knobs: { partitions: "32" } });
    expect([kindsOf(plan.faults), kindsOf(plan.changes)]).toEqual([["isolate"], ["leave"]]);
    expect([plan.clients.length, plan.nodesPerHost, plan.faultyHost]).toEqual([
      4,
      undefined,
      undefined,
    ]);
  }
});

test("a cluster that may have only two hosts gets no wrong clock and no faulty host", () => {
  const options = { ...SHORT, isLong: true, changes: ["leave"] } as const;
  const plans = SEEDS.map((seed) => drawPlan(seed, options));
  const hasWrongClock = ({ faults }) => faults.some(({ kind }) => kind === "wrong clock");
  const paired = plans.filter(({ nodesPerHost }) => nodesPerHost === 2);
  expect([paired.length > 0, plans.some(hasWrongClock)]).toEqual([true, true]);
  expect(paired.filter((plan) => hasWrongClock(plan) || plan.faultyHost)).toEqual([]);
  for (const seed of SEEDS)
    expect(hasWrongClock(drawPlan(seed, { ...options, faults: ["wrong clock"] }))).toBe(true);
});

test("the seeds draw every ending and large values, and a saved plan keeps them", () => {
  const plans = SEEDS.map((seed) => drawPlan(seed, { features: ["keys"] }));
  const endings = plans.flatMap(({ fullDisks, faultyHost, cutOffHost, alwaysDown }) => [
    ...(alwaysDown ? ["down"] : []),
    ...(fullDisks ? [fullDisks.after] : []),
    ...(faultyHost ? ["faulty"] : []),
    ...(cutOffHost === undefined ? [] : ["cut off"]),
  ]);
  expect([...new Set(endings)].sort()).toEqual([
    "cut off",
    "down",
    "expiry",
    "faulty",
    "pause",
    "restart",
  ]);
  const sizes = plans.flatMap(({ clients }) => clients[0]!.steps.map(({ bytes }) => bytes));
  expect(Math.max(...sizes)).toBe(20_000);
  for (const plan of plans.slice(0, 10)) expect(readPlan(writePlan(plan))).toEqual(plan);
});

for (const [ending, run] of Object.entries(ENDINGS))
  test.each(freshSeeds(sliced(8, 1)))(`every invariant holds when ${ending}: seed %d`, (seed) =>
    expect(run(seed, 0)).toBe(""),
  );
