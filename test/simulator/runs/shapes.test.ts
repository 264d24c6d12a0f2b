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

const KEPT_SEEDS = [
  15, // The only replica of a key is removed by force, and runs on.
  169708897, // A node restarts before the first horizon, while a session's write is cut off.
  247553874, // A replacement gets the hints for the only replica before it has acknowledged its layout.
  348345233, // The only replica serves a read after its forced removal.
  572713467, // The third copy of a write is an old hint for a full replica.
  834708008, // A node boots with a wrong clock, and still counts a member that has left.
  989417249, // All three disks are lost, one of them behind its cache.
  989417258, // An idle node has not noticed that its firewall stops all of its calls.
];

test.each([...KEPT_SEEDS, ...freshSeeds(sliced(10, 1))])(
  "every invariant holds in the shape of seed %d",
  (seed) =>
    expect(runPlan(drawShapedPlan(seed, { hasScans: !KEPT_SEEDS.includes(seed) })).story).toBe(""),
);

test("a node whose wrong clock only one member has heard at its start stores no wrong expiry", () => {
  expect(runPlan(drawStrainedPlan(597512222, { hasScans: false })).story).toBe("");
});

test("a client brings back the context of an only replica that was removed by force", () => {
  expect(runPlan(drawStrainedPlan(691412231, { hasScans: false })).story).toBe("");
});

test("the write that brings back such a context is lost with a later disk", () => {
  expect(runPlan(drawStrainedPlan(150646576, { distanceMs: 20 })).story).toBe("");
});

test("a hinted delete reaches the only replica after that has pushed to a new node", () => {
  expect(runPlan(drawStrainedPlan(394269457, { distanceMs: 20 })).story).toBe("");
});

test("the only replica is destroyed after its join, while the former one drops its copy", () => {
  expect(runPlan(drawStrainedPlan(268994891, { distanceMs: 4 })).story).toBe("");
});

test("a sync fails during the shutdown of a node that has left", () => {
  expect(runPlan(drawStrainedPlan(537374637, { distanceMs: 4 })).story).toBe("");
});
