/**
 * The program of a release, taken out of the repository's history: its source, with the dependencies of this checkout.
 * A copy without that history, as an archive or a shallow clone is, cannot run it.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { buildExecutable } from "../../scripts/builds/build-executable.ts";
import { THRESHOLD_VARIABLE } from "../../src/cli/console/threshold-factor.ts";
import { ROOT } from "../harness/pages.ts";
import { executableIn } from "../harness/program.ts";
import type { WhyNot } from "../harness/skips.ts";

/** The releases whose WebAssembly kernels have to be built. Later ones have them in `src`. */
const BUILDS_KERNELS: readonly string[] = ["97ae4f1", "1f0a7ed", "27fe801"];

/**
 * 0.13.0 and 0.14.0, which a test run starts dozens of times. An executable starts with less than half of the CPU time,
 * and its build takes as much as five starts save.
 */
const COMPILED: readonly string[] = ["5e5bf1c", "04587a6"];

type Constant = readonly [file: string, name: string];

const THRESHOLDS: readonly Constant[] = [
  ["membership/pause-guard.ts", "PAUSE_MS"],
  ["peers/health/aside-verdict.ts", "SLOW_MS"],
  ["interface/admin/cluster-report.ts", "STATUS_TIMEOUT_MS"],
  ["interface/admin/strain.ts", "ANSWER_TIMEOUT_MS"],
  ["local/node/bucket-exchange.ts", "SPREAD_TIMEOUT_MS"],
];

/**
 * 0.13.0 and 0.14.0 form clusters in CI, but do not know the variable that stretches the thresholds of a starved node
 * (`test/harness/timeouts.ts`). Their checkouts multiply these constants, below `src/cluster`, by that variable.
 */
const STRETCHED: Readonly<Record<string, readonly Constant[]>> = {
  "5e5bf1c": THRESHOLDS,
  "04587a6": [...THRESHOLDS, ["membership/pause-guard.ts", "STALL_MS"]],
};

export function lackingHistory(commit: string, root = ROOT): WhyNot {
  const { success } = Bun.spawnSync(["git", "-C", root, "cat-file", "-e", `${commit}^{commit}`]);
  return success ? undefined : `needs commit ${commit}; fetch all history`;
}

/**
 * Returns a checkout from which `hutch` can run. All files of a test run share one, so no test may write
 * to it. Without the runner, the checkout is made in `directory`, and runs from its source.
 */
export async function checkOut(commit: string, directory: string): Promise<string> {
  const builds = process.env["TEST_BUILDS"];
  if (!builds) return extract(commit, directory);
  const shared = join(builds, `release-${commit}`);
  if (existsSync(shared)) return shared;
  const unfinished = mkdtempSync(`${shared}-`);
  try {
    const checkout = await extract(commit, unfinished);
    if (COMPILED.includes(commit))
      await buildExecutable({ checkout, outfile: executableIn(checkout) });
    renameSync(checkout, shared);
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true });
    // Another process may have finished first.
    if (!existsSync(shared)) throw error;
  }
  return shared;
}

async function extract(commit: string, directory: string): Promise<string> {
  mkdirSync(directory, { recursive: true });
  const hasBuildStep = BUILDS_KERNELS.includes(commit);
  const paths = ["src", "package.json", ...(hasBuildStep ? ["wasm", "scripts/build-wasm.ts"] : [])];
  const archive = Bun.spawn(["git", "-C", ROOT, "archive", commit, ...paths], { stdout: "pipe" });
  const { exited } = Bun.spawn(["tar", "-x", "-C", directory], { stdin: archive.stdout });
  if ((await archive.exited) !== 0 || (await exited) !== 0)
    throw new Error(`Cannot check out ${commit}`);
  symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
  stretch(directory, STRETCHED[commit] ?? []);
  if (!hasBuildStep) return directory;
  const build = Bun.spawn([process.execPath, "scripts/build-wasm.ts"], { cwd: directory });
  if ((await build.exited) !== 0) throw new Error(`Cannot build the kernels of ${commit}`);
  return directory;
}

function stretch(checkout: string, constants: readonly Constant[]): void {
  for (const [file, name] of constants) {
    const path = join(checkout, "src", "cluster", file);
    const [source, declaration] = [readFileSync(path, "utf8"), `const ${name} = `];
    if (!source.includes(declaration)) throw new Error(`Cannot find ${name} in ${path}`);
    const factor = `Number(process.env.${THRESHOLD_VARIABLE} ?? 1)`;
    writeFileSync(path, source.replace(declaration, `${declaration}${factor} * `));
  }
}
