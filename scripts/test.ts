/**
 * Checks types, format and lint, runs the tests, and ends with two lines: `N skipped` and `N passed, N failed`.
 *
 * Every step runs even when an earlier one failed, so that one run shows all errors. Each failed check counts as one
 * failure in the closing line. The output of `bun test` passes through as it comes, and the counts are read from its
 * summary. A run that ends without a summary, or whose exit code contradicts its summary, counts one failure more.
 *
 * On a small machine the files of `WAITING_FILES` run in a second `bun test`, whose output follows that of the first.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { buildExecutable } from "./build-executable.ts";
import { WAITING_FILES } from "./waiting-files.ts";

export const ROOT: string = join(import.meta.dir, "..");

/** Some files mostly wait and others compute, so two lanes pay off even on a small machine. */
const LANES_MIN = 2;
/** The lanes divide one range of ports (`test/e2e/node-process.ts`), and each needs enough of them for a cluster. */
const LANES_MAX = 8;

/** Of a test that names no other limit: a busy machine is no failure. What must be quick says so itself. */
const TIMEOUT_MS = 30_000;

/** Characters of the end of the output that are searched for the summary. */
const TAIL_LENGTH_MAX = 4096;

/** Scripts of `package.json`, with their arguments. */
const CHECKS: readonly (readonly [script: string, ...args: string[]])[] = [
  ["types"],
  ["format", "--check"],
  ["lint"],
];

export interface Summary {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** Reads the summary that `bun test` prints last; `undefined` where there is none. */
export function readSummary(output: string): Summary | undefined {
  // The colour codes that a terminal gets are not part of the text.
  const plain = output.replaceAll(/\u001b\[[0-9;]*m/g, "");
  const passed = [...plain.matchAll(/^\s*(\d+) pass$/gm)].at(-1);
  if (passed === undefined) return undefined;
  const rest = plain.slice(passed.index);
  const failed = /^\s*(\d+) fail$/m.exec(rest);
  if (failed === null) return undefined;
  const skipped = /^\s*(\d+) skip$/m.exec(rest)?.[1] ?? 0;
  return { passed: Number(passed[1]), failed: Number(failed[1]), skipped: Number(skipped) };
}

/** The counts to report, from the summary and the exit code of `bun test`. */
export function closing(summary: Summary | undefined, exitCode: number): Summary {
  const { passed, failed, skipped } = summary ?? { passed: 0, failed: 0, skipped: 0 };
  const isExplained = summary !== undefined && (exitCode === 0) === (failed === 0);
  return { passed, failed: isExplained ? failed : failed + 1, skipped };
}

/** The number of test files that run at once: half of the cores, because some files start whole clusters. */
export function laneCount(cores: number): number {
  return Math.min(LANES_MAX, Math.max(LANES_MIN, Math.floor(cores / 2)));
}

export interface TestRun {
  /** The project whose checks and tests run. */
  readonly directory: string;
  /** Paths or name filters for `bun test`; an empty list selects every file. */
  readonly filters: readonly string[];
  readonly isParallel: boolean;
  /** Paths of files that run one after another in an additional lane, and in no other lane. */
  readonly waitingFiles?: readonly string[];
  /** Builds the executable that tests start. Without it they start the program from its source. */
  readonly buildProgram?: () => Promise<string>;
}

/** Runs the checks and the tests, prints the closing lines, and returns the exit code for this process. */
export async function checkAndTest(run: TestRun): Promise<number> {
  const failedChecks = runChecks(run.directory);
  const summary = await runTests(run).catch((error: unknown) => {
    process.stderr.write(`${Bun.inspect(error)}\n`);
    return closing(undefined, 1);
  });
  const failed = summary.failed + failedChecks.length;
  for (const script of failedChecks)
    console.log(`The check "${script}" failed. Its output is at the start of this run.`);
  console.log(`${summary.skipped} skipped`);
  console.log(`${summary.passed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

/** Returns the names of the checks that failed. */
function runChecks(directory: string): string[] {
  const failed: string[] = [];
  for (const [script, ...args] of CHECKS) {
    const { success } = Bun.spawnSync([process.execPath, "run", "--silent", script, ...args], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1" },
      stdio: ["ignore", "inherit", "inherit"],
    });
    console.log(`${script}: ${success ? "ok" : "FAILED"}`);
    if (!success) failed.push(script);
  }
  return failed;
}

async function runTests(run: TestRun): Promise<Summary> {
  const { directory, waitingFiles = [] } = run;
  const program = await run.buildProgram?.();
  const lanes = laneCount(availableParallelism());
  // Parallel workers are numbered from 1, which leaves the ports of lane 0 to the waiting files.
  const environment = { BUN_BE_BUN: "1", TESTED_PROGRAM: program, TEST_LANES: `${lanes + 1}` };
  const options = { cwd: directory, env: { ...process.env, ...environment } };
  const parallel = run.isParallel ? [`--parallel=${lanes}`] : [];
  const ignored = waitingFiles.map((path) => `--path-ignore-patterns=${path}`);
  const main = runStreamed([...parallel, ...ignored, ...run.filters], options);
  if (waitingFiles.length === 0) return main;
  const paths = waitingFiles.map((path) => `./${path}`);
  const [first, second] = await Promise.all([
    main,
    runBeside(main, ["--isolate", ...paths], options),
  ]);
  return {
    passed: first.passed + second.passed,
    failed: first.failed + second.failed,
    skipped: first.skipped + second.skipped,
  };
}

interface SpawnOptions {
  readonly cwd: string;
  readonly env: Record<string, string | undefined>;
}

function testCommand(args: readonly string[]): string[] {
  return [process.execPath, "test", `--timeout=${TIMEOUT_MS}`, ...args];
}

/** Runs `bun test` and prints its output as it comes. */
async function runStreamed(args: readonly string[], options: SpawnOptions): Promise<Summary> {
  const child = Bun.spawn(testCommand(args), { ...options, stdio: ["ignore", "inherit", "pipe"] });
  const tail = await passThrough(child.stderr);
  return closing(readSummary(tail), await child.exited);
}

/** Starts `bun test` at once, and prints its output when `other` has ended, so that the two outputs do not mix. */
async function runBeside(
  other: Promise<unknown>,
  args: readonly string[],
  options: SpawnOptions,
): Promise<Summary> {
  const child = Bun.spawn(testCommand(args), { ...options, stdio: ["ignore", "pipe", "pipe"] });
  const texts = Promise.all([child.stdout.text(), child.stderr.text()]);
  await Promise.allSettled([other]);
  const [stdout, stderr] = await texts;
  process.stdout.write(stdout);
  process.stderr.write(stderr);
  return closing(readSummary(stderr), await child.exited);
}

/** Copies `source` to standard error as it comes and returns the end of its text. */
async function passThrough(source: ReadableStream<Uint8Array>): Promise<string> {
  const decoder = new TextDecoder();
  let tail = "";
  for await (const chunk of source) {
    process.stderr.write(chunk);
    tail = (tail + decoder.decode(chunk, { stream: true })).slice(-TAIL_LENGTH_MAX);
  }
  return tail;
}

if (import.meta.main) {
  const filters = process.argv.slice(2);
  const folder = mkdtempSync(join(tmpdir(), "hutch-tested-"));
  // Tests start the program thousands of times: as an executable it is there in half the time.
  const buildProgram = async (): Promise<string> => {
    const outfile = join(folder, "hutch");
    await buildExecutable({ outfile });
    return outfile;
  };
  try {
    const isParallel = filters.length === 0;
    // With more lanes the other files would end long before a single lane of waiting files.
    const isSmallMachine = laneCount(availableParallelism()) === LANES_MIN;
    const waitingFiles = isParallel && isSmallMachine ? WAITING_FILES : [];
    const run = { directory: ROOT, filters, isParallel, waitingFiles, buildProgram };
    process.exitCode = await checkAndTest(run);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
