/**
 * Flushes and compactions beside those of another version, on both builds. The method is in
 * `src/kernels/README.md`.
 *
 *   bun run bench tables --base COMMIT_OR_CHECKOUT [--builds jit,aot]
 */
import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { directoryOf } from "./support/checkouts.ts";
import { killAtExit, temporaryDirectory } from "./support/cleanup.ts";
import { CHECKOUT } from "./support/clusters.ts";
import { medianBy } from "./support/figures.ts";
import { selected } from "./support/options.ts";
import { medianRow, printRatios, type RatePair, type RatioRow } from "./support/ratios.ts";
import type { Trial } from "./tables/jobs.ts";

const ROUNDS = 5;
const WARM_UP_TRIALS = 15;
const TRIALS = 5;
const JOBS = join("bench", "tables", "jobs.ts");

async function compile(checkout: string, isAot: boolean): Promise<string> {
  const directory = temporaryDirectory("tables");
  for (const path of ["src", "tsconfig.json"])
    cpSync(join(checkout, path), join(directory, path), { recursive: true });
  cpSync(join(CHECKOUT, JOBS), join(directory, JOBS));
  symlinkSync(join(CHECKOUT, "node_modules"), join(directory, "node_modules"));
  const outfile = join(directory, "jobs");
  await Bun.build({
    entrypoints: [join(directory, JOBS)],
    target: "bun",
    format: "esm",
    ...(!isAot && { minify: true, bytecode: true }),
    compile: { outfile, ...(isAot && { aot: true }) },
  });
  return outfile;
}

/** Starts a process of each program, and lets them take turns. Returns the trials of each. */
async function run(programs: readonly string[], args: readonly string[]): Promise<Trial[][]> {
  const sides = programs.map((program) => {
    const child = Bun.spawn([program, temporaryDirectory("tables"), ...args], { stdin: "pipe" });
    killAtExit(child);
    return { child, output: child.stdout.getReader(), trials: [] as Trial[] };
  });
  for (let turn = 0; turn < WARM_UP_TRIALS + ROUNDS * TRIALS; turn++) {
    for (const { child, output, trials } of turn % 2 === 0 ? sides : sides.toReversed()) {
      await child.stdin.write("run\n");
      await child.stdin.flush();
      trials.push(JSON.parse(new TextDecoder().decode((await output.read()).value)));
    }
  }
  for (const { child } of sides) child.kill();
  await Promise.all(sides.map(({ child }) => child.exited));
  return sides.map(({ trials }) => trials.slice(WARM_UP_TRIALS));
}

async function compare(programs: readonly string[], args: readonly string[]): Promise<RatioRow[]> {
  const [own, base] = await run(programs, args);
  const isSame = new Set([...own!, ...base!].map((trial) => trial.checksums)).size === 1;
  return (["flush", "compaction"] as const).map((job) => {
    const turns = own!.map((trial, turn): RatePair => [trial[job], base![turn]![job]]);
    // The machine's speed drifts, so only neighbouring trials are compared.
    const pairs = Array.from({ length: ROUNDS }, () =>
      medianBy(turns.splice(0, TRIALS), ([a, b]) => a / b),
    );
    const peer = isSame ? "base, same files" : "base, OTHER FILES";
    return medianRow(`${job}, ${args.join(" bytes, ")}`, pairs, peer, 0.95);
  });
}

const { values } = parseArgs({
  options: { base: { type: "string", default: "HEAD" }, builds: { type: "string" } },
});
const builds = selected("builds", values.builds, ["jit", "aot"]);
const base = await directoryOf(values.base);
for (const build of builds) {
  const programs = [await compile(CHECKOUT, build === "aot"), await compile(base, build === "aot")];
  const rows: RatioRow[] = [];
  for (const compression of ["zstd", "uncompressed"])
    for (const bytes of ["100", "1000"])
      rows.push(...(await compare(programs, [bytes, compression])));
  printRatios(`Entries a second, ${build}`, rows);
}
