/**
 * Which executable the tests of a file start (docs/internals/testing.md#the-two-builds).
 *
 * The system tests start thousands of processes, so they get the one that is compiled ahead of time. The default build
 * is what users get, so it runs the core and the files below.
 */
import type { Build } from "../../src/base/build.ts";
import { isEntryOf, type Tier } from "./tiers.ts";

/** As the entries of a tier. */
export const ON_THE_JIT: readonly string[] = [
  // The README's cluster, and the installations.
  ...["docs/readme", "docs/deploy", "e2e/install/", "ops/"],
  // A rolling upgrade, and a drill with kills.
  ...["released/rolling-jit", "e2e/cluster/cluster-faults"],
  // The JIT and its profiles take memory.
  ...["e2e/node/memory", "e2e/node/level-memory", "e2e/redis/redis-memory"],
];

/** @param wanted the variable `TESTED_BUILD`, which decides for all files */
export function buildOf(file: string, tier: Tier | undefined, wanted = ""): Build {
  if (wanted === "jit" || wanted === "aot") return wanted;
  if (wanted !== "") throw new Error(`Cannot use TESTED_BUILD=${wanted}: want jit or aot`);
  return tier === "system" && !ON_THE_JIT.some((entry) => isEntryOf(entry, file)) ? "aot" : "jit";
}
