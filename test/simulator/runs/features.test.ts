/** The plans of `hutch sim`, whose workloads compose (src/simulator/features). */
import { expect, test } from "bun:test";
import { STATES_MAX } from "../../../src/cluster/links/link-messages.ts";
import { NODE_PARAMETERS } from "../../../src/cluster/local/node/node-parameters.ts";
import { RECORDS_MAX, ROOTS_MAX } from "../../../src/cluster/repair/anti-entropy/exchange-codec.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import {
  BOUND_NAMES,
  CHANGE_KINDS,
  FAULT_KINDS,
  FEATURE_NAMES,
  type Plan,
  readPlan,
  writePlan,
} from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { shrink } from "../../../src/simulator/shrink.ts";
import { DEFAULT_WORKLOAD } from "../../../src/simulator/workload.ts";
import { failedReport } from "../../../src/cli/sim/sim-protocol.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";

const SEEDS = Array.from({ length: 120 }, (_, seed) => seed);
const namesOf = ({ features = [] }: Plan) => features.map(({ name }) => name);

test("the seeds draw every workload, change, fault, bound and placement, and a saved plan keeps them", () => {
  const plans = SEEDS.map((seed) => drawPlan(seed));
  const drawn = (of) => [...new Set(plans.flatMap(of))].sort();
  expect(drawn(namesOf)).toEqual(FEATURE_NAMES.toSorted());
  expect(drawn(({ changes }) => changes.map(({ kind }) => kind))).toEqual(CHANGE_KINDS.toSorted());
  expect(drawn(({ faults }) => faults.map(({ kind }) => kind))).toEqual(FAULT_KINDS.toSorted());
  expect(drawn(({ parameters }) => Object.keys(parameters))).toEqual(BOUND_NAMES.toSorted());
  const changing = plans.filter(({ changes }) => changes.length > 0);
  expect(changing.length / plans.length).toBeWithin(0.4, 0.65);
  expect(changing.some(({ racks }) => racks > 1)).toBe(true);
  expect(changing.some(({ nodesPerHost }) => nodesPerHost === 2)).toBe(true);
  expect(plans.some(({ distanceMs }) => distanceMs > 0)).toBe(true);
  expect(plans.some(({ olderNodes }) => olderNodes?.length > 0)).toBe(true);
  expect(plans.flatMap(namesOf).length / plans.length).toBeWithin(2, 3);
  for (const plan of plans.slice(0, 10)) expect(readPlan(writePlan(plan))).toEqual(plan);
});

test("a plan can shrink every bound of a node, and the default pages fit their messages", () => {
  const { announcedVersion: _, thresholdFactor: __, ...bounds } = NODE_PARAMETERS;
  expect(BOUND_NAMES.toSorted()).toEqual(Object.keys(bounds).toSorted());
  expect(bounds.rootsPageTrees).toBeLessThanOrEqual(ROOTS_MAX);
  expect(bounds.exchangePageRecords).toBeLessThanOrEqual(RECORDS_MAX);
  expect(2 * bounds.linkTurnEntries).toBeLessThanOrEqual(STATES_MAX);
});

test("large values and a link hold with every bound at 1", () => {
  const options = {
    features: ["large", "links"],
    nodes: 3,
    durationMs: 4000,
    changes: [],
  } as const;
  const plan = drawPlan(1, { ...options, faults: ["crash"] });
  const parameters = Object.fromEntries(BOUND_NAMES.map((name) => [name, 1]));
  expect(runPlan({ ...plan, parameters }).story).toBe("");
});

test("a workload file runs alone, unless features are named too", () => {
  const own = { workload: DEFAULT_WORKLOAD, durationMs: 1000 };
  for (const seed of SEEDS.slice(0, 20)) {
    const { features, changes } = drawPlan(seed, own);
    expect(features).toBeUndefined();
    expect(changes.filter(({ kind }) => kind.startsWith("change "))).toEqual([]);
  }
  const both = drawPlan(1, { ...own, features: ["keys", "strong"] });
  expect([namesOf(both), both.clients.length > 0]).toEqual([["keys", "strong"], true]);
  expect(drawPlan(1, { features: ["strong"] }).clients).toEqual([]);
});

test("all workloads hold side by side during a change of n and of kind, and each judges something", () => {
  const changes = ["change n", "change kind"] as const;
  const options = { features: FEATURE_NAMES, nodes: 3, clients: 1, durationMs: 4000, changes };
  const plan = drawPlan(2, { ...options, faults: [] });
  const planned = changes.map((kind) => ({ kind, pauseMs: 300, isAlongside: true, chance: "" }));
  const knobs = { ...plan.knobs, partitions: "16", gcDelayMs: "12s" };
  const { story, features, faults } = runPlan({ ...plan, knobs, changes: planned });
  expect(story).toBe("");
  expect(FEATURE_NAMES.filter((name) => !(features[name] > 10))).toEqual([]);
  expect(faults).toEqual({ "change n": 1, "change kind": 1 });
});

test("a move is reverted, passes over a member, and loses a disk", () => {
  const kinds = ["revert", "pass over", "lose disk"] as const;
  const options = { features: ["deletions"], nodes: 4, durationMs: 16_000, faults: [] } as const;
  const plan = drawPlan(2, { ...options, changes: kinds });
  const changes = kinds.map((kind) => ({ kind, pauseMs: 200, isAlongside: false, chance: "1" }));
  const knobs = { ...plan.knobs, partitions: "16", passOverAfterMs: "200ms" };
  const { story, faults } = runPlan({ ...plan, knobs, changes });
  expect(story).toBe("");
  expect(kinds.map((kind) => faults[kind])).toEqual([1, 1, 1]);
});

test.each([1, 2])(
  "a cluster of %d is asked only for the replicas that it has, and loses no disk",
  (nodes) => {
    const options = {
      features: ["keys"],
      changes: ["wipe"],
      faults: [],
      durationMs: 2500,
    } as const;
    const { story, faults, plan } = runPlan(drawPlan(1, { ...options, nodes }));
    expect(plan.clients[0].steps.some(({ level }) => level.endsWith("=3"))).toBe(true);
    expect([story, faults]).toEqual(["", {}]);
  },
);

test.each(freshSeeds(sliced(12, 1)))("every invariant holds for the workloads of seed %d", (seed) =>
  expect(runPlan(drawPlan(seed)).story).toBe(""),
);

test("a failing run shrinks to the workloads and bounds that matter", () => {
  const drawn = drawPlan(1, { features: FEATURE_NAMES, durationMs: 2000 });
  const plan = { ...drawn, parameters: { watchQueueKeys: 1, pointPageKeys: 2 } };
  const broken = failedReport("", "").verdict;
  const run = (own: Plan) => {
    const needed = (own.features ?? []).filter(({ name }) => /watches|deletions/.test(name));
    const fails = needed.filter(({ roundsMax }) => roundsMax >= 3).length === 2;
    const violations = fails && own.parameters?.watchQueueKeys ? broken.violations : [];
    return { ...broken, plan: own, violations };
  };
  const { plan: small } = shrink(plan, run(plan), run, { runsMax: 1000 });
  expect(small.features.map(({ name, roundsMax }) => [name, roundsMax])).toEqual([
    ["watches", 3],
    ["deletions", 3],
  ]);
  expect([small.parameters, small.clients, small.faults]).toEqual([{ watchQueueKeys: 1 }, [], []]);
});
