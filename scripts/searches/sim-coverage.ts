/**
 * `bun run sim:coverage`: the share of each folder's lines that consecutive seeds of plain `hutch sim` run. A folder with
 * a low share lacks a workload. The exit code is 1 if a share is below 70 %, or if a seed is broken.
 *
 *   --seed 1   --seeds 40   --jobs 2   --files   also lists the files with the most lines that no seed has run
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { RUNTIME_SETTINGS } from "../../src/cli/serve/runtime-settings.ts";

const ROOT = join(import.meta.dir, "..", "..");
const FOLDERS = ["keys", "whole-buckets", "repair", "membership", "links"].map(
  (name) => `src/cluster/${name}/`,
);
const SHARE_MIN = 0.7;
const FILES_SHOWN_MAX = 40;

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "40" },
    jobs: { type: "string", default: "2" },
    files: { type: "boolean", default: false },
  },
});
const [first, count, jobs] = [Number(values.seed), Number(values.seeds), Number(values.jobs)];
if (![first + 1, count, jobs].every((number) => Number.isInteger(number) && number > 0)) {
  process.stderr.write("sim:coverage: want whole numbers for --seed, --seeds and --jobs\n");
  process.exit(64);
}

/** By file and line, whether any seed has run it. */
const lines = new Map<string, Map<number, boolean>>();

/** Only Bun's test runner measures coverage. Returns whether all seeds have held. */
async function measure(seeds: readonly number[]): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "hutch-coverage-"));
  try {
    const coverage = ["--coverage", "--coverage-reporter=lcov", `--coverage-dir=${folder}`];
    const file = "./test/simulator/runs/default-seeds.fixture.ts";
    const child = Bun.spawn([process.execPath, "test", "--only-failures", ...coverage, file], {
      cwd: ROOT,
      env: { ...RUNTIME_SETTINGS, ...process.env, BUN_BE_BUN: "1", SEEDS: seeds.join() },
      stdio: ["ignore", "ignore", "inherit"],
    });
    const exitCode = await child.exited;
    takeReport(readFileSync(join(folder, "lcov.info"), "utf8"));
    return exitCode === 0;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function takeReport(report: string): void {
  for (const record of report.split("end_of_record")) {
    const own = lines.getOrInsert(/^SF:(.*)$/m.exec(record)?.[1] ?? "", new Map());
    for (const [, line, hits] of record.matchAll(/^DA:(\d+),(\d+)/gm))
      own.set(Number(line), hits !== "0" || own.get(Number(line)) === true);
  }
}

function countsOf(prefix: string): { readonly run: number; readonly all: number } {
  const marks = [...lines].flatMap(([file, own]) =>
    file.startsWith(prefix) ? [...own.values()] : [],
  );
  return { run: marks.filter(Boolean).length, all: marks.length };
}

const seeds = Array.from({ length: count }, (_, at) => first + at);
const shares = Map.groupBy(seeds, (seed) => seed % jobs).values();
const haveHeld = (await Promise.all(shares.map(measure))).every(Boolean);

console.log(`\nLines that seeds ${first} to ${first + count - 1} run:`);
const areCovered = FOLDERS.map((folder) => {
  const { run, all } = countsOf(folder);
  console.log(`  ${folder.padEnd(28)}${((100 * run) / all).toFixed(1)} %   ${run} of ${all}`);
  return run >= SHARE_MIN * all;
}).every(Boolean);
if (values.files) {
  const missed = [...lines.keys()]
    .filter((file) => FOLDERS.some((folder) => file.startsWith(folder)))
    .map((file) => ({ file, ...countsOf(file) }))
    .sort((a, b) => b.all - b.run - (a.all - a.run));
  console.log("\nLines that no seed runs:");
  for (const { file, run, all } of missed.slice(0, FILES_SHOWN_MAX))
    console.log(`  ${`${all - run} of ${all}`.padStart(11)}  ${file}`);
}
process.exitCode = haveHeld && areCovered ? 0 : 1;
