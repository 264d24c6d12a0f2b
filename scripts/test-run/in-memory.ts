/**
 * The tests that run whole nodes or their parts inside the test process, mostly in virtual time. They run thousands of
 * functions a few times each, so the JIT compiler takes up to a third of their CPU time (CONTRIBUTING.md).
 */
import { isEntryOf } from "./tiers.ts";

/** As the entries of a tier. */
export const IN_MEMORY: readonly string[] = [
  ...["simulator/", "planted/", "cluster/", "contract/kinds/", "released/data", "released/kinds"],
  ...["causality/", "checkers/", "gossip/", "large/", "merkle/", "quorum/", "records/", "ring/"],
  ...["storage/", "strong/"],
];

export function isInMemory(files: readonly string[]): boolean {
  return files.every((file) => IN_MEMORY.some((entry) => isEntryOf(entry, file)));
}
