/**
 * `bun run sim:long`: fresh seeds for an hour, in two processes. Half of the time is divided among all scenes
 * (`test/planted/scenes.ts`), each of which finishes at least one seed. The other half goes to `hutch sim`, which is
 * compiled ahead of time for it, and gets all further options. The model of layout changes (`layout-model.ts`) runs
 * first, for an additional tenth of the time.
 *
 *   bun run sim:long --for 8h --keep-going --shrink
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { parseDurationMs } from "../../src/base/text/spellings.ts";
import { hunt } from "../../test/planted/hunt.ts";
import { loadScenes } from "../../test/planted/scenes.ts";
import { buildExecutable } from "../builds/build-executable.ts";
import { inParallel } from "../in-parallel.ts";

const SEEDS_END = 2 ** 30;
const LAYOUT_MODEL = join(import.meta.dir, "layout-model.ts");
const COMPILED = join(import.meta.dir, "..", "..", "build", "sim", "hutch");

const given = process.argv.slice(2);
const { values } = parseArgs({
  args: given,
  strict: false,
  options: { for: { type: "string", default: "60m" }, jobs: { type: "string", default: "2" } },
});
const totalMs = parseDurationMs(String(values.for), 1000);
const jobs = Number(values.jobs);
if (totalMs === undefined || !Number.isInteger(jobs) || jobs < 1) {
  process.stderr.write("sim:long: want --for with a time such as 30m, and --jobs with a number\n");
  process.exit(64);
}

const sceneNames = [...(await loadScenes()).keys()];
const limitMs = (totalMs / 2) * Math.min(1, jobs / sceneNames.length);
const model = Bun.spawn([process.execPath, LAYOUT_MODEL, "--for", `${Math.ceil(totalMs / 10)}ms`], {
  stdio: ["ignore", "inherit", "inherit"],
});
let isBroken = (await model.exited) !== 0;
const isOver = (): boolean => isBroken && values["keep-going"] !== true;

await inParallel(sceneNames, jobs, async (run) => {
  if (isOver()) return;
  const firstSeed = Math.floor(Math.random() * SEEDS_END);
  const { found, runs } = await hunt({
    bug: "",
    run,
    firstSeed,
    seeds: SEEDS_END,
    jobs: 1,
    limitMs,
  });
  if (found === undefined && runs > 0)
    return console.log(`${run}: ${runs} seeds from ${firstSeed} hold`);
  isBroken = true;
  if (found === undefined) return console.log(`${run}: seed ${firstSeed} ended without a result`);
  console.log(`${run}: seed ${found.seed} is broken: ${found.broken}`);
  console.log(
    `  repeat it with: bun test/planted/hunt-child.ts --run "${run}" --seed ${found.seed}`,
  );
});
if (isOver()) process.exit(1);

// The last of two equal options counts.
const options = [...given, "--for", `${Math.ceil(totalMs / 2000)}s`, "--jobs", `${jobs}`];
await buildExecutable({ outfile: COMPILED, isAot: true });
const sim = Bun.spawn([COMPILED, "sim", ...options], {
  env: { ...process.env, BUN_BE_BUN: undefined, _HUTCH: "./hutch" },
  stdio: ["inherit", "inherit", "inherit"],
});
process.exit((await sim.exited) || Number(isBroken));
