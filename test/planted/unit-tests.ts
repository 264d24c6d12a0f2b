/** Runs tests of `bun test` with a planted bug, until the first one fails. */
import { join } from "node:path";
import { RUNTIME_SETTINGS } from "../../src/cli/serve/runtime-settings.ts";
import { VIRTUAL_SETTINGS } from "../harness/virtual-settings.ts";
import { withCpuLimit } from "./cpu-limit.ts";

export interface TestSelection {
  readonly paths: readonly string[];
  /** A test runs if its title contains one of these. With none, all run. */
  readonly titles: readonly string[];
}

const ROOT = join(import.meta.dir, "..", "..");
/** Of the output of a run that has tested nothing. */
const ERROR_CHARACTERS_MAX = 2000;
/** A test that does not end fails in CI too. */
const CPU_SECONDS_MAX = 400;
/** A test that is merely starved must not count as a find. */
const TEST_MS_MAX = 3_600_000;

/** Returns `undefined` unless `run` is "FILE.test.ts: TITLE", with a file below `test` and a part of a title. */
export function unitTestOf(run: string): TestSelection | undefined {
  const [, file, title] = /^(\S+\.test\.ts): (.+)$/.exec(run) ?? [];
  return file && title ? { paths: [join(ROOT, "test", file)], titles: [title] } : undefined;
}

export interface TestResult {
  /** The title of the first test that has failed, or "". */
  readonly failed: string;
  /** False if no title has matched. */
  readonly hasRun: boolean;
  readonly output: string;
  readonly cpuSeconds: number;
}

/**
 * Throws if a file cannot be loaded, so that a bug which is no valid code does not count as found.
 *
 * @param bug "" for none
 */
export async function runTests({ paths, titles }: TestSelection, bug: string): Promise<TestResult> {
  const command = [
    ...[process.execPath, "test", "--bail", `--timeout=${TEST_MS_MAX}`],
    ...(bug === "" ? [] : ["--preload", join(import.meta.dir, "plant.ts")]),
    ...(titles.length === 0 ? [] : ["-t", titles.map(RegExp.escape).join("|")]),
    ...paths,
  ];
  const variables = { NO_COLOR: "1", HUTCH_PLANTED_BUG: bug, TEST_TIMEOUT_MS: `${TEST_MS_MAX}` };
  const child = Bun.spawn(withCpuLimit(CPU_SECONDS_MAX, command), {
    cwd: ROOT,
    env: {
      ...RUNTIME_SETTINGS,
      ...VIRTUAL_SETTINGS,
      ...process.env,
      ...variables,
      BUN_BE_BUN: "1",
    },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const [output, exitCode] = await Promise.all([child.stderr.text(), child.exited]);
  const cpuSeconds = Number(child.resourceUsage()?.cpuTime.total ?? 0) / 1e6;
  const endless = cpuSeconds > CPU_SECONDS_MAX - 1 ? "a test does not end" : "";
  const [, failed = endless] = /^\(fail\) (.+?)(?: \[[\d.]+m?s\])?$/m.exec(output) ?? [];
  const hasRun = failed !== "" || (exitCode === 0 && /^ *[1-9]\d* pass$/m.test(output));
  if (!hasRun && !/matched 0 tests/.test(output))
    throw new Error(`Cannot run the tests of ${paths[0]}: ${output.slice(-ERROR_CHARACTERS_MAX)}`);
  return { failed, hasRun, output, cpuSeconds };
}
