/** Runs the unit test that a planted bug names: `foundBy` is its file below `test`, and `scenario` a part of its title. */
import { join } from "node:path";

export interface UnitTest {
  readonly path: string;
  readonly title: string;
}

const ROOT = join(import.meta.dir, "..", "..");
/** Of the output of a run that has tested nothing. */
const ERROR_CHARACTERS_MAX = 2000;

/** Returns `undefined` unless `run` is "FILE.test.ts: TITLE". */
export function unitTestOf(run: string): UnitTest | undefined {
  const [, file, title] = /^(\S+\.test\.ts): (.+)$/.exec(run) ?? [];
  return file && title ? { path: join(ROOT, "test", file), title } : undefined;
}

export interface UnitTestResult {
  /** The title of the first test that has failed, or "". */
  readonly failed: string;
  readonly output: string;
  readonly cpuSeconds: number;
}

/**
 * Throws if no test has run, so that neither a wrong title nor a file that cannot be loaded counts as a result.
 *
 * @param bug "" for none
 */
export async function runUnitTest({ path, title }: UnitTest, bug: string): Promise<UnitTestResult> {
  const preload = bug === "" ? [] : ["--preload", join(import.meta.dir, "plant.ts")];
  const child = Bun.spawn(
    [process.execPath, "test", ...preload, path, "-t", RegExp.escape(title)],
    {
      cwd: ROOT,
      env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1", HUTCH_PLANTED_BUG: bug },
      stdio: ["ignore", "ignore", "pipe"],
    },
  );
  const [output, exitCode] = await Promise.all([child.stderr.text(), child.exited]);
  const [, failed = ""] = /^\(fail\) (.+)$/m.exec(output) ?? [];
  const hasPassed = exitCode === 0 && /^ *[1-9]\d* pass$/m.test(output);
  if (failed === "" && !hasPassed)
    throw new Error(`Cannot run the test "${title}": ${output.slice(-ERROR_CHARACTERS_MAX)}`);
  return { failed, output, cpuSeconds: Number(child.resourceUsage()?.cpuTime.user ?? 0) / 1e6 };
}
