/**
 * Which command runs which test file (docs/internals/testing.md).
 *
 *   bun run test:virtual   the files that need no real time
 *   bun run test:real      those that declare `REAL_TIME`
 *   bun run test           the quick ones of both, which need no privilege and no program but Node and npm
 *
 * The nightly run has no files of its own. It repeats the files that have further seeds or variants.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Timings, UNMEASURED } from "./timings.ts";

export type TestClock = "virtual" | "real";

/** The line of a file that uses a timer, a socket or another process. */
export const REAL_TIME = "// Needs real time.";

const QUICK_SECONDS_MAX = 2.75;

/** Folders and files below `test`, without their suffix, that are quick whatever their time. */
export const ALWAYS_QUICK: readonly string[] = [
  // The rules of the source, the stored data of the releases, and the text of the pages.
  ...["tidy", "tidy-tools", "tiers", "released/data", "released/kinds"],
  ...["docs/contributing", "docs/page-words", "docs/pages", "docs/reference"],
  ...["e2e/cluster/cluster-demonstration", "e2e/commands/sim-seeds"],
];

export const NEVER_QUICK: readonly string[] = [
  ...["backup/", "bench/", "docs/", "e2e/", "nemesis/", "ops/", "planted/", "released/"],
  ...["samples/", "sidecar/", "simulator/"],
  // These need a compiler, OpenSSL, shells, HTTP clients or redis-server.
  ...["bun/durable-sync", "cli/cluster/certificates", "cli/completions/", "http/early-refusals"],
  "redis/differential",
  // It needs the permission to leave SCHED_IDLE.
  "bun/yielding-workers",
];

/** The paths of all test files, relative to `root` and sorted. */
export function testFiles(root: string): string[] {
  return [...new Bun.Glob("test/**/*.test.{ts,tsx}").scanSync(root)].sort();
}

export function isListed(entries: readonly string[], file: string): boolean {
  const name = file.replace(/^test\/|\.test\.tsx?$/g, "");
  return entries.some((entry) => (entry.endsWith("/") ? name.startsWith(entry) : name === entry));
}

export function clockOf(root: string, file: string): TestClock {
  const lines = readFileSync(join(root, file), "utf8").split("\n");
  return lines.includes(REAL_TIME) ? "real" : "virtual";
}

export function isQuick(file: string, timings: Timings): boolean {
  if (isListed(ALWAYS_QUICK, file)) return true;
  const { seconds } = timings.get(file) ?? UNMEASURED;
  return !isListed(NEVER_QUICK, file) && seconds <= QUICK_SECONDS_MAX;
}

/** Does the file run more, or with other seeds, in the nightly run? */
export function hasNightlyForm(root: string, file: string): boolean {
  return /\b(sliced|freshSeeds?)\(|"fast-check"/.test(readFileSync(join(root, file), "utf8"));
}
