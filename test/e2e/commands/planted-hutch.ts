/** Runs `hutch` from the source, with a module that changes it. */
import { join } from "node:path";
import type { Finished } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";

/** With a bug in the source of the nodes (test/planted). */
export async function hutchWith(
  bug: string,
  args: readonly string[],
  { plant = join(ROOT, "test", "planted", "plant.ts"), cwd = ROOT } = {},
): Promise<Finished> {
  const main = join(ROOT, "src", "cli", "main.ts");
  const child = Bun.spawn([process.execPath, "--preload", plant, main, ...args], {
    env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1", HUTCH_PLANTED_BUG: bug },
    cwd,
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const [stdout, stderr, exitCode] = await Promise.all([
    child.stdout.text(),
    child.stderr.text(),
    child.exited,
  ]);
  return { exitCode, stdout, stderr };
}
