/**
 * `bun run planted`: shows that the simulations can fail. Each bug of `test/planted/bugs.ts` is planted in a process that runs
 * seeds until one is broken. Then the seeds that found the bugs run without a bug, and have to pass. Without
 * `--seed`, a bug of `hutch sim` is first tried on its saved plan, because a rare one can take a hundred seeds.
 *
 *   --only NAME,NAME   these bugs               --seed 1       where the seeds begin, if not at the bug's own
 *   --minutes 10       of CPU time for each bug --jobs 2       processes
 *   --features         only the bugs of `test/planted/feature-bugs.ts`, each within 40 seeds of its workload
 *   --seeds 1          how many seeds at most; with `--only` and `--seed` this repeats one run, and tells all of it
 *
 * Prints a table of the bugs. The exit code is 1 where a bug was not found or a run without one is broken.
 */
import { parseArgs } from "node:util";
import { BUGS, type PlantedBug, type RunName, runOf } from "../../test/planted/bugs.ts";
import { FEATURE_BUGS, FEATURE_SEEDS_MAX } from "../../test/planted/feature-bugs.ts";
import { type Catch, hunt } from "../../test/planted/hunt.ts";
import { bugOf } from "../../test/planted/planted-source.ts";
import { brokenBySavedPlan, hasSavedPlan } from "../../test/planted/saved-plans.ts";
import { inParallel } from "../in-parallel.ts";

const MINUTE_MS = 60_000;
const WORDS = 40;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    features: { type: "boolean", default: false },
    seed: { type: "string" },
    seeds: { type: "string", default: "1000000" },
    minutes: { type: "string", default: "10" },
    jobs: { type: "string", default: "2" },
  },
});

const known = values.features ? FEATURE_BUGS : [...BUGS, ...FEATURE_BUGS];
const bugs = values.only?.split(",").map((name) => bugOf(name, known)) ?? known;
const seeds = Number(values.seeds);
const jobs = Number(values.jobs);
const common = {
  seeds,
  // Most bugs are found by their first seed, so processes go to different bugs before they share one.
  jobs: Math.ceil(jobs / bugs.length),
  limitMs: Number(values.minutes) * MINUTE_MS,
  words: seeds === 1 ? WORDS : 0,
};

const HEAD = [
  "| bug | what it is | found by seed | broken | seeds | seconds | of CPU |",
  "|---|---|---|---|---|---|---|",
];

function rowOf({ name, what }: PlantedBug, { found, runs, seconds, cpuSeconds }: Catch): string {
  const seed = found === undefined ? "not found" : `${found.seed}`;
  const broken = found?.invariant ?? "";
  const figures = [runs, seconds.toFixed(0), cpuSeconds.toFixed(0)];
  return `| \`${name}\` | ${[what, seed, broken, ...figures].join(" | ")} |`;
}

interface Found {
  readonly run: RunName | undefined;
  readonly seed: number;
}

/** Without a bug all of it holds. */
async function control(found: readonly Found[]): Promise<string[]> {
  const broken: string[] = [];
  const different = new Map(found.map((own) => [`${own.run ?? ""} ${own.seed}`.trim(), own]));
  await inParallel([...different], jobs, async ([name, { run, seed }]) => {
    const caught = await hunt({ ...common, bug: "", run, firstSeed: seed, seeds: 1, words: 0 });
    if (caught.found !== undefined) broken.push(name);
  });
  return broken;
}

/** Prints the bug's row if its plan finds it, and then runs that plan without the bug. */
async function isFoundByPlan({ name, what, foundBy }: PlantedBug): Promise<boolean> {
  if (values.seed !== undefined || foundBy !== undefined || !hasSavedPlan(name)) return false;
  const [invariant] = await brokenBySavedPlan(name);
  if (invariant === undefined) return false;
  if ((await brokenBySavedPlan(name, false)).length > 0) brokenPlans.push(`the plan of ${name}`);
  console.log(`| \`${name}\` | ${what} | its plan | ${invariant} | | | |`);
  return true;
}

console.log(HEAD.join("\n"));
const brokenPlans: string[] = [];
const caught: { bug: PlantedBug; result: Catch }[] = [];
await inParallel(bugs, jobs, async (bug) => {
  if (await isFoundByPlan(bug)) return;
  const firstSeed = Number(values.seed ?? bug.firstSeed ?? 1);
  const seedsMax = FEATURE_BUGS.includes(bug) ? Math.min(seeds, FEATURE_SEEDS_MAX) : seeds;
  const result = await hunt({
    ...common,
    seeds: seedsMax,
    bug: bug.name,
    run: runOf(bug),
    firstSeed,
  });
  caught.push({ bug, result });
  console.log(rowOf(bug, result));
});

console.log("\nThe one command that repeats each:\n");
for (const { bug, result } of caught)
  if (result.found !== undefined)
    console.log(
      `  bun run planted ${FEATURE_BUGS.includes(bug) ? "--features " : ""}--only ${bug.name} --seed ${result.found.seed} --seeds 1`,
    );

const missed = caught.filter(({ result }) => result.found === undefined);
const found = caught.flatMap(({ bug, result }) =>
  result.found ? [{ run: runOf(bug), seed: result.found.seed }] : [],
);
const broken = [...brokenPlans, ...(await control(found))];
console.log(
  `\n${bugs.length - missed.length} of ${bugs.length} found. Of their seeds ${broken.length} are broken without a bug.`,
);
if (broken.length > 0) process.stderr.write(`broken without a bug: ${broken.join(", ")}\n`);
process.exitCode = missed.length + broken.length > 0 ? 1 : 0;
