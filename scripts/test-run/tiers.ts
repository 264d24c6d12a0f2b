/**
 * Which command runs which test file (docs/internals/testing.md).
 *
 *   core     `bun run test`, the README's command; needs no privilege and no program but Node and npm
 *   system   `bun run test:system`, which `.ci/run` adds
 *
 * The nightly tier has no files of its own. It repeats the files that have further seeds or variants.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Timings, UNMEASURED } from "./timings.ts";

export type Tier = "core" | "system";

/** A test of a module that takes longer is left to the system tier. */
const CORE_SECONDS_MAX = 2.75;

/** For the recorded times of a tier's files together: with more, CI would come too close to its 45 minutes. */
export const BUDGET_SECONDS: Readonly<Record<Tier, number>> = { core: 367, system: 4700 };

/** Folders and files below `test`, without their suffix. The longest entry that matches a file decides. */
export const TIERS: Readonly<Record<Tier | "byTime", readonly string[]>> = {
  core: [
    // The rules of the source, the stored data of the releases, and the text of the pages.
    ...["tidy", "tiers", "released/data", "released/kinds"],
    ...["docs/contributing", "docs/page-words", "docs/pages", "docs/reference"],
    ...["e2e/cluster/cluster-demonstration", "e2e/commands/sim-seeds"],
  ],
  byTime: [
    ...["adapters/", "attacks/", "base/", "bun/", "causality/", "checkers/", "cli/", "client/"],
    ...["cluster/", "config/", "contract/", "fuzz/", "gossip/", "http/", "kernels/", "large/"],
    ...["merkle/", "ports/", "quorum/", "records/", "redis/", "ring/", "simulated-world/"],
    ...["sidecar/batches", "storage/", "strong/", "ui/"],
  ],
  system: [
    ...["backup/", "bench/", "docs/", "e2e/", "nemesis/", "ops/", "planted/", "released/"],
    ...["samples/", "sidecar/", "simulator/"],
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

export function tierOf(file: string, timings: Timings): Tier | undefined {
  const lengthIn = (entries: readonly string[]): number =>
    Math.max(0, ...entries.filter((entry) => isEntryOf(entry, file)).map(({ length }) => length));
  const longest = Math.max(...Object.values(TIERS).map(lengthIn));
  if (longest === 0) return undefined;
  if (longest === lengthIn(TIERS.core)) return "core";
  if (longest === lengthIn(TIERS.system)) return "system";
  return (timings.get(file) ?? UNMEASURED).seconds <= CORE_SECONDS_MAX ? "core" : "system";
}

/** Does the file run more, or with other seeds, in the nightly tier? */
export function hasNightlyForm(root: string, file: string): boolean {
  return /\b(sliced|freshSeeds?)\(|"fast-check"/.test(readFileSync(join(root, file), "utf8"));
}
