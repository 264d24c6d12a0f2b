/**
 * Runs seeds of the simulator until one is broken, and prints a line of JSON for each. `hunt.ts` starts it, with or
 * without a planted bug.
 *
 *   --seed 1        the first seed       --step 2    from one seed to the next
 *   --seeds 100     how many at most     --all       does not end at the first broken run
 *   --words 40      tells the story of a broken run on standard error, with so many lines of the logs
 *   --run NAME      a scene (`scenes.ts`), "SCENE: SCENARIO", or "feature NAME" for `hutch sim --features NAME`;
 *                   without it, the plans of `hutch sim`
 *   --for-ms 5000   starts no further seed after this much CPU time; the first one always runs
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors.ts";
import "../../src/bun/native-kernels.ts";
import { SimCrash } from "../../src/simulated-world/crash.ts";
import { drawPlan } from "../../src/simulator/draw-plan.ts";
import { FEATURE_NAMES } from "../../src/simulator/plan.ts";
import { runPlan } from "../../src/simulator/run.ts";
import type { Verdict } from "../../src/simulator/verdict.ts";
import type { HuntedRun } from "./hunt.ts";
import { loadScenes, sceneOf } from "./scenes.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    step: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    words: { type: "string", default: "0" },
    all: { type: "boolean", default: false },
    "for-ms": { type: "string", default: "Infinity" },
    run: { type: "string", default: "" },
  },
});

const words = Number(values.words);
const scenes = await loadScenes();

// A simulated process may die in the middle of work that nobody waits for.
process.on("unhandledRejection", (reason) => {
  if (!(reason instanceof SimCrash)) throw reason;
});

async function runSeed(seed: number): Promise<Pick<Verdict, "violations" | "told" | "story">> {
  const { run } = values;
  if (run === "") return runPlan(drawPlan(seed), { words });
  const feature = FEATURE_NAMES.find((name) => run === `feature ${name}`);
  if (feature !== undefined) return runPlan(drawPlan(seed, { features: [feature] }), { words });
  const scene = sceneOf(scenes, run);
  if (scene === undefined)
    throw new Error(`Cannot run "${run}": want ${[...scenes.keys()].join(", ")}`);
  // A broken assertion is a finding of its seed.
  const message = await Promise.try(scene, seed, words).catch(
    (thrown) => `it threw: ${messageOf(thrown)}`,
  );
  const violations = message === "" ? [] : [{ invariant: run, message, key: "" }];
  return { violations, told: [], story: "" };
}

const step = Number(values.step);
const end = Number(values.seed) + Number(values.seeds) * step;
const isInTime = (seed: number): boolean =>
  seed === Number(values.seed) || process.cpuUsage().user / 1000 < Number(values["for-ms"]);
for (let seed = Number(values.seed); seed < end && isInTime(seed); seed += step) {
  const { violations, told, story } = await runSeed(seed);
  const [first] = violations;
  const cpuSeconds = process.cpuUsage().user / 1e6;
  const broken = first === undefined ? "" : `${first.invariant}: ${first.message.split("\n")[0]}`;
  const run: HuntedRun = { seed, broken, invariant: first?.invariant ?? "", cpuSeconds };
  process.stdout.write(`${JSON.stringify(run)}\n`);
  if (first === undefined) continue;
  if (words > 0) process.stderr.write(`${told.join("\n")}\n${story}\n`);
  if (!values.all) break;
}
