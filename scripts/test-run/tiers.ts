/**
 * Which command runs which test file (docs/testing.md).
 *
 *   core     `bun run test`, the README's command; needs no privilege and no program but Node and npm
 *   system   `bun run test:system`, which `.ci/run` adds
 *
 * The nightly tier has no files of its own. It repeats the files that have further seeds or variants.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export type Tier = "core" | "system";

/** Folders and files below `test`, without their suffix. The longest entry that matches a file gives its tier. */
export const TIERS: Readonly<Record<Tier, readonly string[]>> = {
  core: [
    ...["adapters/", "attacks/", "base/", "bun/", "causality/", "checkers/", "cli/", "client/"],
    ...["cluster/", "config/", "contract/", "fuzz/", "gossip/", "http/", "kernels/", "large/"],
    ...["merkle/", "ports/", "quorum/", "records/", "redis/", "ring/", "simulated-world/"],
    ...["storage/", "strong/", "tidy", "tiers", "ui/"],
    // Saved plans, the stored data of the releases, the text of the pages, and one real cluster.
    ...["planted/plans", "simulator/runs/plans", "released/data", "released/kinds"],
    ...["docs/contributing", "docs/page-words", "docs/pages", "docs/reference"],
    "e2e/cluster/cluster-demonstration",
  ],
  system: [
    ...["backup/", "bench/", "docs/", "e2e/", "nemesis/", "ops/", "planted/", "released/"],
    ...["samples/", "simulator/"],
    // These need a compiler, OpenSSL, shells, HTTP clients or redis-server.
    ...["bun/durable-sync", "cli/cluster/certificates", "cli/completions/", "http/early-refusals"],
    "redis/differential",
    // It needs the permission to leave SCHED_IDLE.
    "bun/yielding-workers",
  ],
};

/** The paths of all test files, relative to `root` and sorted. */
export function testFiles(root: string): string[] {
  return [...new Bun.Glob("test/**/*.test.{ts,tsx}").scanSync(root)].sort();
}

export function isEntryOf(entry: string, file: string): boolean {
  const name = file.replace(/^test\/|\.test\.tsx?$/g, "");
  return entry.endsWith("/") ? name.startsWith(entry) : name === entry;
}

export function tierOf(file: string): Tier | undefined {
  const lengthIn = (tier: Tier): number =>
    Math.max(
      0,
      ...TIERS[tier].filter((entry) => isEntryOf(entry, file)).map(({ length }) => length),
    );
  const [core, system] = [lengthIn("core"), lengthIn("system")];
  return core === system ? undefined : core > system ? "core" : "system";
}

/** Does the file run more, or with other seeds, in the nightly tier? */
export function hasNightlyForm(root: string, file: string): boolean {
  return /\b(sliced|freshSeeds?)\(|"fast-check"/.test(readFileSync(join(root, file), "utf8"));
}
