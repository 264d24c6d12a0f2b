/**
 * The checks of disk space while nothing is written.
 *
 *   each node    Its SSTables and blobs take at most 1.3 times its live bytes plus `table-bytes`, and 1.15 times its
 *                live bytes after `hutch maintain compact`.
 *   all nodes    Their live bytes are those of the application's values. Without this check, a node that kept expired
 *                values or a former partition would pass, because a compaction keeps them too.
 */
import type { GrowingCluster } from "../growing-cluster.ts";
import type { ExpectedBytes } from "./application.ts";
import { type DiskUse, diskUseOf, stateOf, unlessGone, usedBytesIn } from "./disk-use.ts";

const MIB = 1024 * 1024;
export const TABLE_BYTES = MIB;
/** The layouts, bucket properties and other system entries of one node. */
const SYSTEM_BYTES_MAX = 256 * 1024;
const LOOK_EVERY_MS = 1000;

/** A node may use `factor` times its live bytes, plus `extraBytes`. */
export interface Bound {
  readonly state: string;
  readonly factor: number;
  readonly extraBytes: number;
}

export const AT_REST: Bound = { state: "at rest", factor: 1.3, extraBytes: TABLE_BYTES };
export const COMPACTED: Bound = { state: "compacted", factor: 1.15, extraBytes: 0 };

export interface NodeUse extends DiskUse {
  readonly name: string;
}

export interface Rest {
  readonly uses: readonly NodeUse[];
  readonly violations: readonly string[];
  readonly tookMs: number;
}

/**
 * Measures until the bounds hold. The last measurement begins after `waitMs`, however slow the earlier ones were.
 * A measurement compacts a copy of each node, so the first waits until the sizes of the files could be within the bounds.
 */
export async function untilReclaimed(
  cluster: GrowingCluster,
  expected: ExpectedBytes,
  bound: Bound,
  waitMs: number,
): Promise<Rest> {
  const startMs = performance.now();
  const dataDirs = cluster.names.map((name) => cluster.dataDir(name));
  const usedBytesMax =
    bound.factor * liveBytesMaxOf(expected, dataDirs.length) + dataDirs.length * bound.extraBytes;
  const usedBytes = (): number =>
    dataDirs.reduce((sum, dataDir) => sum + (unlessGone(() => usedBytesIn(dataDir)) ?? 0), 0);
  while (usedBytes() > usedBytesMax && performance.now() - startMs < waitMs)
    await Bun.sleep(LOOK_EVERY_MS);
  const measured = new Map<string, NodeUse & { readonly state: string }>();
  for (;;) {
    const tookMs = performance.now() - startMs;
    for (const name of cluster.names) {
      const dataDir = cluster.dataDir(name);
      const state = stateOf(dataDir);
      if (measured.get(name)?.state !== state)
        measured.set(name, { name, state, ...(await diskUseOf(dataDir)) });
    }
    const uses = [...measured.values()];
    const violations = violationsOf(uses, expected, bound);
    if (violations.length === 0 || tookMs >= waitMs) return { uses, violations, tookMs };
    await Bun.sleep(LOOK_EVERY_MS);
  }
}

export function violationsOf(
  uses: readonly NodeUse[],
  expected: ExpectedBytes,
  { factor, extraBytes }: Bound,
): string[] {
  const violations = uses
    .filter(({ usedBytes, liveBytes }) => usedBytes > factor * liveBytes + extraBytes)
    .map(
      ({ name, usedBytes, liveBytes }) =>
        `${name} takes ${mib(usedBytes)} MiB, above ${factor} times its ${mib(liveBytes)} live MiB plus ${mib(extraBytes)}`,
    );
  const liveBytes = uses.reduce((sum, use) => sum + use.liveBytes, 0);
  const liveBytesMax = liveBytesMaxOf(expected, uses.length);
  if (liveBytes < expected.min || liveBytes > liveBytesMax)
    violations.push(
      `the nodes keep ${mib(liveBytes)} live MiB instead of ${mib(expected.min)} to ${mib(liveBytesMax)}`,
    );
  return violations;
}

const liveBytesMaxOf = (expected: ExpectedBytes, nodeCount: number): number =>
  expected.max + nodeCount * SYSTEM_BYTES_MAX;

export const mib = (bytes: number): string => (bytes / MIB).toFixed(1);
