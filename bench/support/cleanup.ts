/**
 * What a bench leaves behind is nothing: processes and directories are registered, and removed when the bench ends, however it ends (SIGKILL of the bench
 * itself excepted). Removal is synchronous, so that it also works in the last moments of the process.
 */
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const children = new Set<Bun.Subprocess>();
const directories = new Set<string>();
let isArmed = false;

function arm(): void {
  if (isArmed) return;
  isArmed = true;
  process.on("exit", removeAll);
  for (const [signal, code] of [
    ["SIGINT", 130],
    ["SIGTERM", 143],
    ["SIGHUP", 129],
  ] as const)
    process.on(signal, () => process.exit(code));
}

function removeAll(): void {
  for (const child of children) child.kill("SIGKILL");
  // A killed process may still hold its files for a moment: removing them is repeated.
  for (const directory of directories)
    rmSync(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
}

/** @param parent another one than the system's, for hard links to the files of its file system */
export function temporaryDirectory(name: string, parent: string = tmpdir()): string {
  arm();
  const directory = mkdtempSync(join(parent, `hutch-bench-${name}-`));
  directories.add(directory);
  return directory;
}

export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
  directories.delete(directory);
}

/** A child process that does not outlive this one. Its output goes to a file. */
export function spawnServer(command: readonly string[], logFile: string): Bun.Subprocess {
  // With a descriptor each, the two streams would overwrite each other.
  const log = openSync(logFile, "w");
  const child = Bun.spawn([...command], {
    stdin: "ignore",
    stdout: log,
    stderr: log,
    env: { ...process.env, BUN_BE_BUN: "1" },
    // Its own process group: a Ctrl-C is for the bench, which then ends its children.
    detached: true,
  });
  closeSync(log);
  killAtExit(child);
  return child;
}

/** Runs a program to its end, and throws with its standard error if it fails. */
export async function runProgram(command: readonly string[]): Promise<void> {
  const child = Bun.spawn([...command], {
    stdio: ["ignore", "ignore", "pipe"],
    env: { ...process.env, BUN_BE_BUN: "1" },
  });
  killAtExit(child);
  const [errors, exitCode] = await Promise.all([child.stderr.text(), child.exited]);
  if (exitCode !== 0) throw new Error(`Cannot run "${command.join(" ")}": ${errors}`);
}

export function killAtExit(child: Bun.Subprocess): void {
  arm();
  children.add(child);
  void child.exited.then(() => children.delete(child));
}
