/**
 * An hour of fresh seeds (`bun run sim:long`), in two processes. Half of the time goes to the runs of strong, cache,
 * large and linked buckets, and half to `hutch sim`, which gets all options besides.
 *
 *   bun run sim:long --for 8h --keep-going --shrink
 */
import { parseArgs } from "node:util";
import { parseDurationMs } from "../src/base/spellings.ts";
import type { OwnRun } from "../test/planted/bugs.ts";
import { hunt } from "../test/planted/hunt.ts";

const KIND_RUNS: readonly OwnRun[] = [
  "strong",
  "strong commands",
  "strong retries",
  "caches",
  "large",
  "linked",
  "kind changes",
  "flood",
  "catch-up",
  "faulty node",
  "timeouts",
  "first attempts",
  "slow node",
  "deep store",
  "absent",
  "absent strong",
  "old values",
  "layout spread",
  "prefix deletions",
  "quotas",
];
const SEEDS_END = 2 ** 31;

const say = (line: string): boolean => process.stdout.write(`${line}\n`);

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

let isBroken = false;
for (const run of KIND_RUNS) {
  const firstSeed = Math.floor(Math.random() * SEEDS_END);
  const limitMs = totalMs / 2 / KIND_RUNS.length;
  const { found, runs } = await hunt({ bug: "", run, firstSeed, seeds: SEEDS_END, jobs, limitMs });
  if (found === undefined) {
    say(`${run}: ${runs} seeds from ${firstSeed} hold`);
    continue;
  }
  say(`${run}: seed ${found.seed} is broken: ${found.broken}`);
  say(`  repeat it with: bun test/planted/hunt-child.ts --run "${run}" --seed ${found.seed}`);
  if (values["keep-going"] !== true) process.exit(1);
  isBroken = true;
}

// The last of two equal options counts.
const options = [...given, "--for", `${Math.ceil(totalMs / 2000)}s`, "--jobs", `${jobs}`];
const sim = Bun.spawn([process.execPath, "run", "--silent", "hutch", "sim", ...options], {
  stdio: ["inherit", "inherit", "inherit"],
});
process.exit((await sim.exited) || Number(isBroken));
