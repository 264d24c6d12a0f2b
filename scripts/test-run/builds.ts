/**
 * Which executable the tests of a file start (docs/internals/testing.md#the-two-builds).
 *
 * The real tests start thousands of processes, so most get the one that is compiled ahead of time. The default build
 * is what users get, so it runs the quick files and those below.
 */
import type { Build } from "../../src/base/build.ts";
import { isListed } from "./tiers.ts";

/** Folders and files below `test`, without their suffix. */
export const ON_THE_JIT: readonly string[] = [
  // The README's cluster, and the installations.
  ...["docs/readme", "docs/deploy", "e2e/install/", "ops/"],
  // A rolling upgrade, and a drill with kills.
  ...["released/rolling-jit", "e2e/cluster/cluster-faults"],
  // The JIT and its profiles take memory.
  ...["e2e/node/memory", "e2e/node/level-memory", "e2e/redis/redis-memory"],
];

/** @param wanted the variable `TESTED_BUILD`, which decides for all files */
export function buildOf(file: string, isQuick: boolean, wanted = ""): Build {
  if (wanted === "jit" || wanted === "aot") return wanted;
  if (wanted !== "") throw new Error(`Cannot use TESTED_BUILD=${wanted}: want jit or aot`);
  return isQuick || isListed(ON_THE_JIT, file) ? "jit" : "aot";
}
