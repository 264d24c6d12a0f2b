/**
 * `bun run planted`: shows that the tests can fail. Each bug of `test/planted/bugs.ts` is planted in the tests that CI
 * runs for it (`test/planted/ci-tests.ts`). If they pass, other seeds are searched, which shows what those tests lack.
 * Then each test that has found a bug runs without one, and has to pass.
 *
 *   --only NAME,NAME         these bugs
 *   --changed-since COMMIT   the bugs in the source files that have changed since, also without a commit
 *   --minutes 2              of CPU time for the other seeds of each bug
 *   --jobs 2                 processes
 *   --seed 1                 searches only seeds, from this one on
 *   --seeds 1                how many at most; with `--only` and `--seed` this repeats one run, and tells all of it
 *   --features               searches only 40 seeds of each workload, for the bugs of `test/planted/feature-bugs.ts`
 *
 * Prints a table of the bugs. The exit code is 1 if a bug was missed, or if a test fails without one.
 */
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors.ts";
import { BUGS, type PlantedBug, runOf } from "../../test/planted/bugs.ts";
import { CiTests } from "../../test/planted/ci-tests.ts";
import { FEATURE_BUGS, FEATURE_SEEDS_MAX } from "../../test/planted/feature-bugs.ts";
import { hunt } from "../../test/planted/hunt.ts";
import { bugOf } from "../../test/planted/planted-source.ts";
import { runTests, unitTestOf } from "../../test/planted/unit-tests.ts";
import { inParallel } from "../in-parallel.ts";

const MINUTE_MS = 60_000;
const WORDS = 40;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    "changed-since": { type: "string" },
    features: { type: "boolean", default: false },
    seed: { type: "string" },
    seeds: { type: "string", default: "1000000" },
    minutes: { type: "string", default: "2" },
    jobs: { type: "string", default: "2" },
  },
});

interface Search {
  readonly isFound: boolean;
  readonly told: string;
  readonly cpuSeconds: number;
}

const jobs = Number(values.jobs);
const triesCi = values.seed === undefined && !values.features;
const tests = await CiTests.load();
/** The titles that have failed with a bug, by the paths of their files as JSON. */
const finders = new Map<string, Set<string>>();
const brokenWithoutBug: string[] = [];

async function selectedBugs(): Promise<readonly PlantedBug[]> {
  const known = values.features ? FEATURE_BUGS : BUGS;
  const named = values.only?.split(",").map((name) => bugOf(name, known)) ?? known;
  const since = values["changed-since"];
  if (since === undefined) return named;
  const changed = await Bun.$`git diff --name-only --relative=src ${since} -- src`.text();
  const files = new Set(changed.split("\n"));
  return named.filter(({ edits }) => edits.some(({ file }) => files.has(file)));
}

async function searchInCi(bug: PlantedBug): Promise<Search> {
  let cpuSeconds = 0;
  for (const selection of tests.of(bug)) {
    const { failed, ...result } = await runTests(selection, bug.name);
    cpuSeconds += result.cpuSeconds;
    if (failed === "") continue;
    // A filter matches the titles of a group and its test with a space between them.
    finders
      .getOrInsert(JSON.stringify(selection.paths), new Set())
      .add(failed.split(" > ").at(-1)!);
    return { isFound: true, told: failed, cpuSeconds };
  }
  return { isFound: false, told: "CI misses it", cpuSeconds };
}

async function searchInSeeds(bug: PlantedBug, bugCount: number): Promise<Search> {
  const seeds = Math.min(Number(values.seeds), values.features ? FEATURE_SEEDS_MAX : Infinity);
  const search = {
    run: runOf(bug),
    // Processes go to different bugs before they share one.
    jobs: Math.ceil(jobs / bugCount),
    limitMs: values.features ? Infinity : Number(values.minutes) * MINUTE_MS,
    words: seeds === 1 ? WORDS : 0,
  };
  const firstSeed = Number(values.seed ?? 1);
  const { found, runs, cpuSeconds } = await hunt({ ...search, bug: bug.name, firstSeed, seeds });
  if (found === undefined) return { isFound: false, told: `${runs} seeds miss it`, cpuSeconds };
  const control = await hunt({ ...search, bug: "", firstSeed: found.seed, seeds: 1, words: 0 });
  if (control.found !== undefined) brokenWithoutBug.push(`seed ${found.seed} of ${bug.name}`);
  return { isFound: true, told: `--seed ${found.seed} breaks "${found.invariant}"`, cpuSeconds };
}

async function searchFor(bug: PlantedBug, bugCount: number): Promise<Search> {
  if (!triesCi) return searchInSeeds(bug, bugCount);
  const inCi = await searchInCi(bug);
  if (inCi.isFound || unitTestOf(runOf(bug) ?? "") !== undefined) return inCi;
  const { told, cpuSeconds } = await searchInSeeds(bug, bugCount);
  return { ...inCi, told: `${inCi.told}; ${told}`, cpuSeconds: inCi.cpuSeconds + cpuSeconds };
}

const bugs = await selectedBugs();
const missed: string[] = [];
console.log("| bug | found | by | CPU seconds |\n|---|---|---|--:|");
await inParallel(bugs, jobs, async (bug) => {
  const { isFound, told, cpuSeconds } = await searchFor(bug, bugs.length).catch(
    (thrown): Search => ({ isFound: false, told: messageOf(thrown), cpuSeconds: 0 }),
  );
  if (!isFound) missed.push(bug.name);
  console.log(
    `| \`${bug.name}\` | ${isFound ? "yes" : "NO"} | ${told} | ${cpuSeconds.toFixed(0)} |`,
  );
});

await inParallel([...finders], jobs, async ([files, titles]) => {
  const { failed } = await runTests({ paths: JSON.parse(files), titles: [...titles] }, "");
  if (failed !== "") brokenWithoutBug.push(failed);
});

console.log(`\n${bugs.length - missed.length} of ${bugs.length} found.`);
if (missed.length > 0) console.log(`Missed: ${missed.join(",")}`);
for (const name of brokenWithoutBug) console.log(`Broken without a bug: ${name}`);
process.exitCode = missed.length + brokenWithoutBug.length > 0 ? 1 : 0;
