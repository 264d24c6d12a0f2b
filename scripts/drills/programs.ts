/** Runs and installs the programs of the drills. */
import { dirname, join } from "node:path";
import { Installer } from "../prerequisites.ts";
import { lacking, type PrerequisiteName, required } from "../../test/harness/prerequisites.ts";

export const ROOT: string = join(import.meta.dir, "..", "..");
/** `EX_UNAVAILABLE`, which tells a drill that could not run from one that failed. */
const CANNOT_RUN = 69;
const RUN_MS_MAX = 20 * 60_000;

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** Ends the drill unless all of `names` are present. */
export function needs(...names: readonly PrerequisiteName[]): void {
  const missing = lacking(...names);
  if (missing !== undefined)
    cannotRun(`${missing}; run \`bun run prerequisites ${names.join(" ")}\``);
}

/** The nightly run compares `reason`, which is one line, with `test/harness/excuses.ts`. */
export function cannotRun(reason: string): never {
  process.stderr.write(`The drill is skipped: ${reason}\n`);
  process.exit(CANNOT_RUN);
}

/** Returns the standard output. Rejects with all output unless the exit code is 0. */
export async function run(words: readonly string[], options: RunOptions = {}): Promise<string> {
  const child = Bun.spawn([...words], {
    ...options,
    stdout: "pipe",
    stderr: "pipe",
    timeout: RUN_MS_MAX,
  });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  if ((await child.exited) === 0) return stdout;
  throw new Error(
    `${words.join(" ")} ended with ${child.exitCode ?? child.signalCode}:\n${stdout}${stderr}`,
  );
}

/** Installs a row of conda-forge into the user's cache unless it is there, and returns the folder of its programs. */
export function condaPrograms(name: PrerequisiteName): string {
  for (const failure of new Installer().install([name])) process.stderr.write(`${failure}\n`);
  needs(name);
  return dirname(required(name));
}
