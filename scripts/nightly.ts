/**
 * `bun run nightly`: everything that is too long, or too new in its seeds, for `.ci/run`.
 *
 *   --for 2h          the time for fresh seeds of the simulator; the layout model, fuzzing and the nemesis each get a
 *                     tenth as much
 *   --only A,B        these steps only            --seed N    the seed of all other steps, instead of a fresh one
 *
 * The simulations run in virtual time, so they take whatever CPU time the real processes beside them leave. Each step
 * writes to a log in `build/nightly`. A drill that this machine cannot run is listed as skipped, with its reason,
 * or fails if `TEST_SKIPS` does not accept that reason. The last line counts the steps, and adds their skipped tests.
 */
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { parseDurationMs } from "../src/base/text/spellings.ts";
import { inParallel } from "./in-parallel.ts";
import { isExcused, refusal, skipPolicy, type SkipPolicy } from "../test/harness/excuses.ts";

const ROOT = join(import.meta.dir, "..");
const LOGS = join(ROOT, "build", "nightly");
/** With this exit code a drill says that the machine lacks a program or a privilege. */
const CANNOT_RUN = 69;
/** A step that takes this much longer than `--for` is stopped, and fails. */
const OVERRUN_MS_MAX = 3 * 60 * 60_000;
const SKIPS = skipPolicy();
const FAILURE_LINES = 30;
/** Small memtables end the warm-up early, and bring flushes and compactions into the few minutes. */
const SHORT_SOAK = [
  ...["--workload", "application", "--gb", "0.1", "--warmup", "180", "--minutes", "6"],
  ...["--interval", "30", "--flags=--memtable-bytes 4MiB"],
];

export interface Step {
  /** A script of `package.json`, and its arguments. */
  readonly words: readonly string[];
  readonly isSimulated?: boolean;
  readonly needsMachine?: boolean;
}

export type Verdict = "passed" | "failed" | "skipped";

export function nightlySteps(seedsMs: number, seed: number): readonly Step[] {
  const jobs = ["--jobs", `${availableParallelism()}`];
  const tenth = ["--minutes", `${seedsMs / 600_000}`];
  const seeded = ["--seed", `${seed}`];
  const drill = (...words: string[]): Step => ({ words, needsMachine: true });
  return [
    { words: ["planted", ...jobs], isSimulated: true },
    { words: ["planted", "--features", ...jobs], isSimulated: true },
    { words: ["sim:long", "--for", `${seedsMs}ms`, "--keep-going", ...jobs], isSimulated: true },
    { words: ["fuzz", ...tenth, ...seeded] },
    { words: ["test:virtual"], isSimulated: true },
    { words: ["test:real"] },
    { words: ["test:long"] },
    {
      words: [
        "torture",
        "--power-losses",
        "1000",
        "--sim-kills",
        "1000",
        "--kills",
        "50",
        ...seeded,
      ],
    },
    drill("power-loss", "--rounds", "20", ...seeded),
    { words: ["drill", "--rounds", "6", ...seeded] },
    { words: ["elastic", "--records", "20000", ...seeded] },
    { words: ["drill:ageing", ...seeded, "--logs", join(LOGS, "ageing")] },
    { words: ["bench", "soak", ...SHORT_SOAK] },
    { words: ["nemesis", ...tenth, ...seeded, "--out", join(LOGS, "nemesis")] },
    ...["late-dns", "deploy", "image", "kubernetes", "musl", "arm64"].map((name) =>
      drill(`drill:${name}`),
    ),
  ];
}

/** `hutch sim` also exits with 69, for a run that has proved nothing, and that is a failure. */
export function verdictOf(
  { needsMachine }: Step,
  exitCode: number,
  lastLine: string,
  policy: SkipPolicy,
): Verdict {
  if (exitCode === 0) return "passed";
  const cannotStart = needsMachine === true && exitCode === CANNOT_RUN;
  return cannotStart && isExcused(lastLine, policy) ? "skipped" : "failed";
}

/** Prints one line when the step has ended, with the end of its log unless it has passed. */
async function runStep(
  step: Step,
  seed: number,
  timeoutMs: number,
): Promise<{ verdict: Verdict; skipCount: number }> {
  const path = join(LOGS, `${step.words[0]!.replace(":", "-")}.log`);
  const log = openSync(path, "w");
  const startMs = performance.now();
  const nice = step.isSimulated === true ? ["nice", "-n", "19"] : [];
  const child = Bun.spawn([...nice, process.execPath, "run", "--silent", ...step.words], {
    cwd: ROOT,
    env: { ...process.env, BUN_BE_BUN: "1", HUTCH_SEED_BASE: `${seed}` },
    stdio: ["ignore", log, log],
    timeout: timeoutMs,
  });
  closeSync(log);
  const exitCode = await child.exited;
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  const verdict = verdictOf(step, exitCode, lines.at(-1)!, SKIPS);
  if (step.needsMachine === true && exitCode === CANNOT_RUN && verdict === "failed")
    lines.push(refusal(SKIPS));
  const skippedTests = skippedTestsIn(lines);
  const minutes = ((performance.now() - startMs) / 60_000).toFixed(1);
  console.log(`${verdict.padEnd(7)} ${minutes.padStart(5)} min  bun run ${step.words.join(" ")}`);
  const shown = {
    passed: skippedTests,
    skipped: lines.slice(-1),
    failed: lines.slice(-FAILURE_LINES),
  };
  for (const line of shown[verdict]) console.log(`    ${line}`);
  return { verdict, skipCount: skippedTests.length };
}

/** Reads the list with which the test runner closes. */
export function skippedTestsIn(lines: readonly string[]): string[] {
  const heading = lines.lastIndexOf("Skipped:");
  return heading < 0 ? [] : lines.slice(heading + 1, lines.indexOf("", heading));
}

function usage(wanted: string): never {
  process.stderr.write(`nightly: want ${wanted}\n`);
  process.exit(64);
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      for: { type: "string", default: "2h" },
      only: { type: "string" },
      seed: { type: "string" },
    },
  });
  const seedsMs = parseDurationMs(values.for, 1000) ?? usage("--for with a time such as 30m");
  const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 28));
  if (!Number.isSafeInteger(seed)) usage("--seed with a number");
  const all = nightlySteps(seedsMs, seed);
  const names = all.map(({ words }) => words[0]!);
  const wanted = values.only?.split(",") ?? names;
  if (!wanted.every((name) => names.includes(name))) usage(`--only with some of ${names.join()}`);
  const steps = all.filter(({ words }) => wanted.includes(words[0]!));
  mkdirSync(LOGS, { recursive: true });
  console.log(`${steps.length} steps with HUTCH_SEED_BASE=${seed}; their logs are in ${LOGS}`);
  const counts: Record<Verdict, number> = { passed: 0, failed: 0, skipped: 0 };
  const lanes = Map.groupBy(steps, ({ isSimulated }) => isSimulated).values();
  await Promise.all(
    lanes.map((lane) =>
      inParallel(lane, 1, async (step) => {
        const { verdict, skipCount } = await runStep(step, seed, seedsMs + OVERRUN_MS_MAX);
        counts[verdict]++;
        counts.skipped += skipCount;
      }),
    ),
  );
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  process.exitCode = counts.failed === 0 && counts.passed > 0 ? 0 : 1;
}
