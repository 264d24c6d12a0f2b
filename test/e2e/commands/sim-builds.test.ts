/** The compiler is experimental, so the compiled simulator has to give the results of the source, event by event. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FEATURE_NAMES } from "../../../src/simulator/plan.ts";
import { ROOT } from "../../harness/pages.ts";
import { executableOf } from "../../support/executables.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";

const SOURCE = [process.execPath, join(ROOT, "src", "cli", "main.ts")];
const SEEDS = sliced(50, 2);
/** The workloads of fifty seeds cover all by themselves. */
const OPTIONS = sliced([], ["--features", "all", "--nodes", "3", "--length", "4s"]);

const directory = mkdtempSync(join(tmpdir(), "hutch-sim-builds-"));
let compiled;
beforeAll(async () => {
  compiled = await executableOf("aot", directory);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The line of each run: the digest of its trace, its figures and its verdict. */
async function runsOf(program, environment) {
  const seeds = ["--seed", `${freshSeed()}`, "--seeds", `${SEEDS}`, "--jobs", "1", "--keep-going"];
  const child = Bun.spawn([...program, "sim", ...seeds, ...OPTIONS, "--json"], {
    cwd: directory,
    env: { ...process.env, ...environment },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const lines = (await child.stdout.text()).trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line)).filter(({ type }) => type === "run");
}

test(
  "seeds with every workload have the same trace, compiled and from the source",
  async () => {
    const [fromSource, fromCompiled] = await Promise.all([
      runsOf(SOURCE, { BUN_BE_BUN: "1" }),
      runsOf([compiled], { BUN_BE_BUN: undefined }),
    ]);
    expect(fromCompiled).toEqual(fromSource);
    expect(new Set(fromSource.map(({ trace }) => trace)).size).toBe(SEEDS);
    const isJudged = (name) => fromSource.some(({ features }) => features[name] > 0);
    expect(FEATURE_NAMES.filter((name) => !isJudged(name))).toEqual([]);
  },
  sliced(30, 5) * 60_000,
);
