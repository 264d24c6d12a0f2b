/** Kinds of plan that `hutch sim` draws only now and then. */
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { drawShapedPlan } from "../../../src/simulator/draw-shape.ts";
import { drawStrainedPlan } from "../../../src/simulator/draw-strain.ts";
import type { Plan } from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** Nodes join and leave, and only the handover gives them their partitions. */
function drawMovingRing(seed: number): Plan {
  return drawPlan(seed, {
    nodes: 3,
    clients: 3,
    durationMs: 8000,
    keysPerBucket: 30,
    faults: [],
    changes: ["join", "leave"],
    knobs: { repairIntervalMs: "1h" },
  });
}

function violationsOf(plan: Plan, words: number): string {
  const { violations } = runPlan(plan, { words });
  return violations.map(({ invariant, message }) => `${invariant}: ${message}`).join("; ");
}

export const NAMED_SCENES: Scenes = {
  "moving ring": (seed, words) => violationsOf(drawMovingRing(seed), words),
  shapes: (seed, words) => violationsOf(drawShapedPlan(seed), words),
  strains: (seed, words) => violationsOf(drawStrainedPlan(seed), words),
};
