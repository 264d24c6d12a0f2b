/**
 * `bun run quick`: the checks of `bun run test` and its fast tests, in about a minute on two cores, without a build.
 *
 * A test file is fast when its folder mirrors a folder of `src`, it starts no process, and `SLOW` does not list it.
 * `test/tidy.test.ts` always runs. Folders such as `test/e2e`, which have no twin in `src`, never run.
 */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { checkAndTest, ROOT } from "./test.ts";

/** Folders and files that take more than about two seconds: seeded runs, long property tests and real waits. */
export const SLOW: readonly string[] = [
  "test/simulator/",
  "test/bun/redis-listener.test.ts",
  "test/causality/change-parts.test.ts",
  "test/causality/record.test.ts",
  "test/cli/cluster/cluster-control.test.ts",
  "test/cluster/anti-entropy/anti-entropy.test.ts",
  "test/cluster/anti-entropy/merkle-index-crash.test.ts",
  "test/cluster/cache/cache-run.test.ts",
  "test/cluster/links/deletions.test.ts",
  "test/cluster/links/ring.test.ts",
  "test/cluster/links/two-clusters.test.ts",
  "test/cluster/oversized.test.ts",
  "test/gossip/cluster.test.ts",
  "test/gossip/scale.test.ts",
  "test/http/long-answers.test.ts",
  "test/http/many-keys.test.ts",
  "test/http/raw-sockets.test.ts",
  "test/http/slow-transfers.test.ts",
  "test/http/text/json-text.test.ts",
  "test/kernels/bloom-filter.test.ts",
  "test/ports/transport-tls.test.ts",
  "test/records/read-rows.test.ts",
  "test/ring/assignment.test.ts",
  "test/ring/layout-state.test.ts",
  "test/storage/damage.test.ts",
  "test/storage/healing.test.ts",
  "test/storage/no-space.test.ts",
  "test/storage/power-loss.test.ts",
  "test/storage/store.test.ts",
  "test/storage/table/table.test.ts",
  // These start processes through other modules.
  "test/cli/cluster/crew.test.ts",
  "test/cli/scale/command-hand.test.ts",
  "test/ports/transport-floods.test.ts",
];

/** A call that starts a process, or an import of a helper that does. */
const STARTS_PROCESS =
  /\bBun\.(spawn|\$)|node:child_process|\b(NodeProcess|ClusterProcess|withNode|withCluster|startCommand|hutchProgram|hutchInShell)\b|\bhutch\(/;

/** The paths of the fast test files below `root`, relative to it and sorted. */
export function quickFiles(root: string): string[] {
  const paths = [...new Bun.Glob("test/*/**/*.test.{ts,tsx}").scanSync(root)];
  return ["test/tidy.test.ts", ...paths.filter((path) => isFast(root, path)).sort()];
}

function isFast(root: string, path: string): boolean {
  const [, folder = ""] = path.split("/");
  if (!existsSync(join(root, "src", folder))) return false;
  if (SLOW.some((slow) => path.startsWith(slow))) return false;
  return !STARTS_PROCESS.test(readFileSync(join(root, path), "utf8"));
}

if (import.meta.main) {
  // `bun test` reads a path without the leading dot as a name filter, which could match other files.
  const filters = quickFiles(ROOT).map((path) => `./${path}`);
  process.exitCode = await checkAndTest({ directory: ROOT, filters, isParallel: true });
}
