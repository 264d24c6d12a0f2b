/**
 * Runs one batch as a `bun test` process, and reads its results from the JUnit report.
 *
 * Invariant: every file of the batch has a passed, failed or skipped test in the result. A file that
 * defined no test, or that the process did not reach, counts as a failure.
 */
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Batch } from "./batches.ts";
import type { Timing } from "./timings.ts";

/** The limit of a test that names no other. A busy machine is no failure. */
const TEST_MS_MAX = 300_000;
/** A process that is still running after this time is killed, and its batch fails. */
const BATCH_MS_MAX = 30 * 60_000;
/** A virtual batch has the same result with any share of a core, so this only ends one that hangs. */
const VIRTUAL_MS_MAX = 2 * BATCH_MS_MAX;

/** A line of `meter.ts`. `file` is the one whose test has ended, or "" at the start. */
export interface Reading extends Timing {
  readonly file: string;
}

export interface Results {
  readonly passed: number;
  /** Each is the file and the title of a test. */
  readonly failed: readonly string[];
  readonly skipped: readonly string[];
  /** The standard output and error of the process. */
  readonly output: string;
  readonly timings: readonly (readonly [file: string, timing: Timing])[];
}

export interface BatchOptions {
  readonly directory: string;
  /** The start of the paths of this batch's scratch files. */
  readonly scratch: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly isMeasured: boolean;
}

export async function runBatch({ kind, files }: Batch, options: BatchOptions): Promise<Results> {
  const { directory, scratch, environment, isMeasured } = options;
  const isVirtual = kind === "virtual";
  const timeoutMs = isVirtual ? VIRTUAL_MS_MAX : TEST_MS_MAX;
  const [report, log, meter] = [`${scratch}.xml`, `${scratch}.log`, `${scratch}.meter`];
  const command = [
    ...[process.execPath, "test", `--timeout=${timeoutMs}`, "--only-failures"],
    ...["--reporter=junit", "--reporter-junit-suites=flat", `--reporter-outfile=${report}`],
    ...(isVirtual ? ["--preload", join(import.meta.dir, "traps.ts")] : []),
    ...(isMeasured ? ["--preload", join(import.meta.dir, "meter.ts")] : []),
    // Without the dot a path is a name filter, which could match other files.
    ...files.map((file) => `./${file}`),
  ];
  const descriptor = openSync(log, "w");
  const child = Bun.spawn(command, {
    cwd: directory,
    env: {
      ...process.env,
      ...environment,
      BUN_BE_BUN: "1",
      TEST_METER: meter,
      TEST_TIMEOUT_MS: `${timeoutMs}`,
    },
    stdio: ["ignore", descriptor, descriptor],
    timeout: isVirtual ? VIRTUAL_MS_MAX : BATCH_MS_MAX,
    killSignal: "SIGKILL",
  });
  closeSync(descriptor);
  await child.exited;
  const ending = child.signalCode ?? child.exitCode!;
  const counts = resultsIn(textOf(report), files, ending);
  return { ...counts, output: textOf(log), timings: timingsIn(textOf(meter), isVirtual) };
}

/** @param ending the exit code of the process, or the signal that ended it */
export function resultsIn(
  report: string,
  files: readonly string[],
  ending: number | string,
): Pick<Results, "passed" | "failed" | "skipped"> {
  if (report === "") {
    const failure = `${files.join(" ")}: the process ended with ${ending} before its report`;
    return { passed: 0, failed: [failure], skipped: [] };
  }
  const cases = [...report.matchAll(/<testcase ([^>]*?)(?:\/>|>\s*<(\w+))/g)].map(
    ([, attributes, outcome]) => {
      const [file, title] = ["file", "name"].map((name) => attributeIn(attributes!, name));
      return { file, outcome, name: `${file}: ${title}` };
    },
  );
  const skipped = cases.filter(({ outcome }) => outcome === "skipped").map(({ name }) => name);
  const failed = cases.filter(({ outcome }) => outcome === "failure").map(({ name }) => name);
  const passed = cases.length - skipped.length - failed.length;
  for (const file of files)
    if (!cases.some((one) => one.file === file)) failed.push(`${file}: the file ran no test`);
  if (failed.length === 0 && ending !== 0)
    failed.push(`${files.join(" ")}: the process ended with ${ending}, but no test failed`);
  return { passed, failed, skipped };
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

function attributeIn(attributes: string, name: string): string {
  const value = new RegExp(`(?:^| )${name}="([^"]*)"`).exec(attributes)?.[1] ?? "";
  return value.replace(/&(#?\w+);/g, (_, entity: string) => ENTITIES[entity] ?? " ");
}

function timingsIn(text: string, isVirtual: boolean): Results["timings"] {
  const readings: Reading[] = text
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line));
  const lastOnes = readings.filter(({ file }, index) => file !== readings[index + 1]?.file);
  return lastOnes.slice(1).map(({ file, seconds, cpuSeconds }, index) => {
    const before = lastOnes[index]!;
    // A virtual test waits for nothing but a core.
    const cpu = cpuSeconds - before.cpuSeconds;
    return [file, { seconds: isVirtual ? cpu : seconds - before.seconds, cpuSeconds: cpu }];
  });
}

function textOf(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}
