/**
 * Draws a plan of `draw-shape.ts`, with larger values, and in some runs with another last part.
 *
 * All of this comes from a random stream of its own, so a seed of `drawShapedPlan` keeps its meaning. The options of
 * the caller always hold.
 */
import { Prng } from "../base/prng.ts";
import { TRIMMED_BYTES_MIN } from "../causality/expired.ts";
import type { DrawOptions } from "./draw-plan.ts";
import { drawShapedPlan } from "./draw-shape.ts";
import { AFTER_FULL_DISKS, type Plan, type Step } from "./plan.ts";

/** On both sides of the sizes from which a record is trimmed, is read by digest, and fills a block or a memtable. */
const VALUE_BYTES = [TRIMMED_BYTES_MIN - 124, TRIMMED_BYTES_MIN + 76, 5000, 20_000];
const SIZED_RUN_CHANCE = 0.6;
const SIZED_PUT_CHANCE = 0.2;
/** A value with this lifetime outlives the run, so nothing may trim it. */
const LASTING_MS = 3_600_000;
const ENDINGS = [
  "faulty host",
  "faulty host",
  "faulty host",
  "cut-off host",
  "full disks",
] as const;
/** Longer than any fault before the last part. */
const REMOVE_DEAD_AFTER = "40s";
const FULL_DISK_KNOBS = {
  diskReserveBytes: "256KiB",
  tableBytes: "16KiB",
  levelBaseBytes: "64KiB",
};

export function drawStrainedPlan(
  seed: number | string,
  { distanceMs, ...options }: DrawOptions = {},
): Plan {
  const prng = new Prng(`strain/${seed}`);
  const drawn = drawEnding(prng.fork("ending"), seed, options);
  const plan = distanceMs === undefined ? drawn : { ...drawn, distanceMs };
  const isSized = options.workload === undefined && prng.fork("sized").chance(SIZED_RUN_CHANCE);
  if (!isSized) return plan;
  const clients = plan.clients.map((client) => ({
    ...client,
    steps: client.steps.map((step, at) => sized(prng.fork(`${client.name}/${at}`), step)),
  }));
  return { ...plan, clients };
}

function sized(prng: Prng, step: Step): Step {
  if (step.kind !== "put" || !prng.chance(SIZED_PUT_CHANCE)) return step;
  return {
    ...step,
    bytes: prng.pick(VALUE_BYTES),
    ttlMs: step.ttlMs || prng.pick([0, LASTING_MS]),
  };
}

/** The other endings decide the size of the cluster and some settings, so they need a run without options. */
function drawEnding(prng: Prng, seed: number | string, options: DrawOptions): Plan {
  const ending = prng.pick(ENDINGS);
  if (ending === "faulty host" || Object.values(options).some((option) => option !== undefined))
    return drawShapedPlan(seed, options);
  if (ending === "cut-off host") {
    const [nodes, nodesPerHost] = prng.pick([
      [3, 1],
      [4, 1],
      [5, 1],
      [8, 2],
    ] as const);
    const { faultyHost: _, ...plan } = drawShapedPlan(seed, { nodes, clients: 4, changes: [] });
    const knobs = { ...plan.knobs, removeDeadAfterMs: REMOVE_DEAD_AFTER };
    return { ...plan, nodesPerHost, knobs, cutOffHost: prng.below(nodes) };
  }
  const { faultyHost: _, ...plan } = drawShapedPlan(seed, { nodes: 3, changes: [], isLong: true });
  const fullDisks = {
    node: prng.below(plan.nodes),
    valueBytes: prng.pick(VALUE_BYTES.slice(0, 2)),
    after: prng.pick(AFTER_FULL_DISKS),
  };
  return { ...plan, knobs: { ...plan.knobs, ...FULL_DISK_KNOBS }, fullDisks };
}
