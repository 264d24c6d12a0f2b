/**
 * The minimal plans of `test/plans` that were shrunk from a run with a planted bug. Such a plan takes seconds, but a
 * change may make it miss its bug.
 */
import { join } from "node:path";

/** A plan is run again with other random choices at most this many times. */
const CHANCES = 24;

const pathOf = (bug: string): string => join(import.meta.dir, "..", "plans", `planted-${bug}.json`);

/** Returns the invariants that the plan of `bug` breaks with that bug. */
export async function brokenBySavedPlan(bug: string): Promise<string[]> {
  const preload = ["--preload", join(import.meta.dir, "plant.ts")];
  const run = [join(import.meta.dir, "run-plan.ts"), pathOf(bug), `--chances=${CHANCES}`];
  const child = Bun.spawn([process.execPath, ...preload, ...run], {
    env: { ...process.env, BUN_BE_BUN: "1", HUTCH_PLANTED_BUG: bug },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [text, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  if ((await child.exited) !== 0) throw new Error(errors);
  return JSON.parse(text) as string[];
}
