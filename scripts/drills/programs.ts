/** Runs and installs the programs of the drills. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

export const ROOT: string = join(import.meta.dir, "..", "..");
export const CACHE: string = join(
  process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"),
  "hutch",
);
/** `EX_UNAVAILABLE`, which tells a drill that could not run from one that failed. */
const CANNOT_RUN = 69;
const RUN_MS_MAX = 20 * 60_000;

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string | undefined>>;
}

export function cannotRun(reason: string): never {
  process.stderr.write(`The drill did not run: ${reason}\n`);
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

/** Installs packages of conda-forge into the user's cache unless `programs` are there, and returns their folder. */
export async function condaPrograms(
  name: string,
  packages: readonly string[],
  programs: readonly string[],
): Promise<string> {
  const prefix = join(CACHE, name);
  const folder = join(prefix, "bin");
  if (programs.every((program) => existsSync(join(folder, program)))) return folder;
  if (Bun.which("micromamba") === null)
    cannotRun(`it needs micromamba, to install ${packages.join(", ")} from conda-forge`);
  console.log(`installing ${packages.join(", ")} into ${prefix}`);
  await run(["micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge", ...packages]);
  return folder;
}
