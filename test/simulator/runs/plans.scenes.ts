/** Kinds of plan that `hutch sim` draws only now and then. */
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import type { Plan } from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import type { Scenarios, Scene, Scenes } from "../../planted/scenes.ts";

const DRAWS_MAX = 10_000;

/** Runs one of the plans of `hutch sim --features keys` that have the situation. */
function plansWith(hasSituation: (plan: Plan) => boolean): Scene {
  return (seed, words) => {
    for (let draw = 0; draw < DRAWS_MAX; draw++) {
      const plan = drawPlan(`${seed}/${draw}`, { features: ["keys"] });
      if (hasSituation(plan)) return violationsOf(plan, words);
    }
    throw new Error("no plan has the situation");
  };
}

/** Nodes join and leave, and only the handover gives them their partitions. */
function drawMovingRing(seed: number): Plan {
  return drawPlan(seed, {
    nodes: 3,
    clients: 3,
    durationMs: 8000,
    keysPerBucket: 30,
    faults: [],
    changes: ["join", "leave"],
    knobs: { partitions: "16", repairIntervalMs: "1h" },
  });
}

function violationsOf(plan: Plan, words: number): string {
  const { violations } = runPlan(plan, { words });
  return violations.map(({ invariant, message }) => `${invariant}: ${message}`).join("; ");
}

export const ENDINGS: Scenarios = {
  "a host is cut off": plansWith(({ cutOffHost }) => cutOffHost !== undefined),
  "some member is always down": plansWith(({ alwaysDown }) => alwaysDown !== undefined),
  "values expire on full disks": plansWith(({ fullDisks }) => fullDisks?.after === "expiry"),
};

export const NAMED_SCENES: Scenes = {
  "moving ring": (seed, words) => violationsOf(drawMovingRing(seed), words),
  endings: ENDINGS,
};
