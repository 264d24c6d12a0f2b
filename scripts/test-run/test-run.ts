/**
 * Runs checks and batches of tests side by side, prints a line for each that ends, and closes with what
 * was skipped, what failed, and the line `N passed, N failed, N skipped`.
 *
 * A lane runs one process after the other, with ports of its own (`test/harness/free-port.ts`). The lanes take the
 * virtual batches, and then the real ones that compute. One more lane takes those that mostly wait. A batch that runs
 * alone follows the lanes and the checks. Every step runs even if another has failed, so that one run shows all errors.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Results, runBatch } from "./batch-run.ts";
import type { Batch } from "./batches.ts";
import type { Timing } from "./timings.ts";
import { isExcused, refusal, type SkipPolicy } from "../../test/harness/excuses.ts";

const LANES_MIN = 2;
/** The lanes divide one range of ports, and each needs enough of them for a cluster. */
const LANES_MAX = 8;
/** A virtual batch mostly takes 1 to 2 GiB, and up to 4. */
const LANE_BYTES = 3 * 1024 ** 3;
/** For each batch. */
const ERROR_LINES_MAX = 6;

/** Scripts of `package.json`, with their arguments. */
const CHECKS: readonly (readonly string[])[] = [["types"], ["format", "--check"], ["lint"]];
const NOTHING: Results = { passed: 0, failed: [], skipped: [], output: "", timings: [] };

export interface TestRun {
  /** The project whose checks and tests run. */
  readonly directory: string;
  readonly batches: readonly Batch[];
  readonly hasChecks: boolean;
  readonly isMeasured: boolean;
  /** The batches that compute at once. */
  readonly lanes: number;
  /** A skip that this does not accept counts as a failure. */
  readonly skips: SkipPolicy;
  /** Builds what the tests share into `folder`. Virtual batches need none of it, and begin meanwhile. */
  readonly prepare?: (folder: string) => Promise<void>;
  readonly variablesOf?: (batch: Batch, folder: string) => Readonly<Record<string, string>>;
  /** Printed before the closing line. */
  readonly remark?: string;
}

export interface Outcome {
  readonly exitCode: number;
  readonly timings: ReadonlyMap<string, Timing>;
}

/** A virtual batch takes one core. A real one may start a whole cluster, which takes two. */
export function laneCount(cores: number, memoryBytes: number, batches: readonly Batch[]): number {
  const fitting = Math.max(LANES_MIN, Math.floor(memoryBytes / LANE_BYTES));
  if (batches.every(({ kind }) => kind === "virtual")) return Math.min(fitting, cores);
  return Math.min(fitting, LANES_MAX, Math.max(LANES_MIN, Math.floor(cores / 2)));
}

export async function runTests(run: TestRun): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), "hutch-tested-"));
  const progress = new Progress(run.batches);
  try {
    const checks = runChecks(run, progress);
    await Promise.all([checks, runBatches(run, folder, progress, checks)]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  return progress.close(run.remark);
}

async function runChecks({ directory, hasChecks }: TestRun, progress: Progress): Promise<void> {
  for (const words of hasChecks ? CHECKS : []) {
    const child = Bun.spawn([process.execPath, "run", "--silent", ...words], {
      cwd: directory,
      env: { ...process.env, BUN_BE_BUN: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("");
    const failed = (await child.exited) === 0 ? [] : [`bun run ${words.join(" ")}`];
    progress.add(words[0]!, { ...NOTHING, failed, output });
  }
}

async function runBatches(
  run: TestRun,
  folder: string,
  progress: Progress,
  checks: Promise<void>,
): Promise<void> {
  const { directory, batches, isMeasured, variablesOf, lanes } = run;
  const fail = (failure: string, output = ""): void =>
    progress.add("tests", { ...NOTHING, failed: [failure], output });
  if (batches.length === 0) return fail("no test file was selected");
  const isBuilt = Promise.resolve(run.prepare?.(folder)).then(
    () => true,
    (thrown) => (fail("the build of the program that the tests start", Bun.inspect(thrown)), false),
  );
  const runLane = async (lane: number, ...queues: readonly Batch[][]): Promise<void> => {
    for (const queue of queues)
      for (let batch = queue.shift(); batch !== undefined; batch = queue.shift()) {
        if (batch.kind !== "virtual" && !(await isBuilt)) return;
        const environment = {
          ...variablesOf?.(batch, folder),
          TEST_LANE: `${lane}`,
          TEST_LANES: `${lanes + 1}`,
        };
        const scratch = join(folder, `batch-${batches.indexOf(batch)}`);
        const results = await runBatch(batch, { directory, scratch, environment, isMeasured });
        progress.add(nameOf(batch), judged(results, run.skips), batch.seconds);
      }
  };
  const byKind = Object.groupBy(batches, ({ kind }) => kind);
  const { virtual = [], computing = [], waiting = [], alone = [] } = byKind;
  const busy = Array.from({ length: lanes }, (_, at) => runLane(at, virtual, computing, waiting));
  await Promise.all([checks, isBuilt, ...busy, runLane(lanes, waiting)]);
  await runLane(0, alone);
}

function judged(results: Results, policy: SkipPolicy): Results {
  const skipped = results.skipped.filter((name) => isExcused(name, policy));
  const refused = results.skipped
    .filter((name) => !isExcused(name, policy))
    .map((name) => `${name}: ${refusal(policy)}`);
  return { ...results, skipped, failed: [...results.failed, ...refused] };
}

/** The summary repeats them, because the log of a CI service may show only its end. */
function errorsOf({ failed, output }: Results): string[] {
  const lines = failed.length === 0 ? [] : output.match(/^(?:\w*[eE]rror|Received):.{0,300}/gm);
  return [...new Set(lines)].slice(0, ERROR_LINES_MAX);
}

function nameOf({ files }: Batch): string {
  const short = (file: string): string => file.replace(/^test\/|\.test\.tsx?$/g, "");
  if (files.length === 1) return short(files[0]!);
  return `${files.length} files, ${short(files[0]!)} to ${short(files.at(-1)!)}`;
}

class Progress {
  readonly #results: Results[] = [];
  readonly #totalSeconds: number;
  readonly #startMs = performance.now();
  #doneSeconds = 0;

  constructor(batches: readonly Batch[]) {
    this.#totalSeconds = batches.reduce((sum, { seconds }) => sum + seconds, 0);
  }

  /** Prints one line, and the step's own output if it has failed. */
  add(name: string, results: Results, expectedSeconds = 0): void {
    this.#results.push(results);
    this.#doneSeconds += expectedSeconds;
    const isOk = results.failed.length === 0;
    if (!isOk) console.log(results.output.trimEnd());
    const percent = Math.round((100 * this.#doneSeconds) / (this.#totalSeconds || 1));
    const place = `${this.#elapsed().padStart(5)} ${`${percent}`.padStart(3)} %`;
    console.log(`${place}  ${isOk ? "ok    " : "FAILED"}  ${name}`);
  }

  close(remark?: string): Outcome {
    const passed = this.#results.reduce((sum, results) => sum + results.passed, 0);
    const skipped = this.#results.flatMap((results) => results.skipped).sort();
    const failed = this.#results.flatMap((results) => results.failed).sort();
    if (passed === 0 && failed.length === 0) failed.push("every test was skipped");
    const errors = this.#results.flatMap(errorsOf);
    for (const [heading, names] of Object.entries({
      Errors: errors,
      Skipped: skipped,
      Failed: failed,
    }))
      if (names.length > 0)
        console.log(`\n${heading}:\n${names.map((name) => `  ${name}`).join("\n")}`);
    console.log(`\nThe run took ${this.#elapsed()}.`);
    if (remark !== undefined) console.log(remark);
    console.log(`${passed} passed, ${failed.length} failed, ${skipped.length} skipped`);
    const timings = new Map(this.#results.flatMap((results) => results.timings));
    return { exitCode: failed.length === 0 ? 0 : 1, timings };
  }

  #elapsed(): string {
    const seconds = Math.round((performance.now() - this.#startMs) / 1000);
    return `${Math.floor(seconds / 60)}:${`${seconds % 60}`.padStart(2, "0")}`;
  }
}
