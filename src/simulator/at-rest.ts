/**
 * The checks that every run ends with, whatever its workloads.
 *
 *   converged   equal replicas, trees that match their records, no record on a node that is no replica, no garbage
 *   whole       one ring, no hint, no damage and no quarantine without a cause, no node that runs after it has left
 *   idle        no waiter in a queue, no open watch, no pinned snapshot, no running job
 *   lean        tables and blobs are within their bound (docs/reference/sizing.md#dead-bytes)
 */
import { checkQuarantine } from "../checkers/amnesty.ts";
import { checkNoHints, checkOneRing } from "../checkers/calm.ts";
import type { Violation } from "../checkers/history.ts";
import { filesOf } from "../storage/file-names.ts";
import type { Changes } from "./changes.ts";
import type { SimCluster } from "./cluster.ts";
import { differencesIn, hasAnythingDead, hasLosses } from "./contents.ts";
import { quarantinedDots, ringsOf } from "./run-parts.ts";

const EQUAL_MS_MAX = 60_000;
/** A deletion by prefix retries a key for a minute and a half. */
const IDLE_MS_MAX = 120_000;
const LOOK_EVERY_MS = 1000;
/** These gauges are 0 on an idle node. */
const BUSY = [
  "admission_waiting",
  "admission_in_flight",
  "heavy_calls_waiting",
  "scans_waiting",
  "watches_open",
].map((name) => new RegExp(`^hutch_${name} (?!0$).*`, "m"));
const USED_FACTOR_MAX = 1.3;
/** The rest of the bound, and the time for the rewrite. */
const RECLAIM_MS_MAX = 45_000;
/** A node whose own estimate is below this share has nothing more to reclaim. */
const DEAD_SHARE_MAX = 0.12;

const violation = (invariant: string, message: string): Violation => ({
  invariant,
  message,
  key: "",
});

/** Waits for the replicas to converge. If they never do, it reports all known differences. */
export function checkConverged(cluster: SimCluster): Violation[] {
  const hasGarbage = (): boolean => hasAnythingDead(cluster, cluster.config.gcDelayMs);
  const areEqual = (): boolean =>
    !hasLosses(cluster) && differencesIn(cluster).length === 0 && !hasGarbage();
  try {
    cluster.waitFor("all replicas are equal, and no garbage is left", areEqual, EQUAL_MS_MAX);
    return [];
  } catch (thrown) {
    if (cluster.isFailed) throw thrown;
    const garbage = "tombstones or expired values are not garbage-collected";
    return [
      ...differencesIn(cluster),
      ...(hasLosses(cluster) ? [violation("healing", "damage is not healed")] : []),
      ...(hasGarbage() ? [violation("L6", garbage)] : []),
    ];
  }
}

export function checkWhole(cluster: SimCluster, { losses, outages }: Changes): Violation[] {
  const { names, foundDamaged, gone } = cluster;
  return [
    ...checkQuarantine(quarantinedDots(cluster), losses.all),
    ...checkOneRing(ringsOf(cluster)),
    ...checkNoHints(cluster.hintsAt(cluster.present[0]!)),
    // No start finds a missing SSTable or holes in the write-ahead log, unless they were made on purpose.
    ...[...foundDamaged.difference(losses.damaged)].map((i) =>
      violation("S9", `${names[i]} found damage that no fault caused`),
    ),
    ...[...gone]
      .filter((i) => cluster.isUp(i))
      .map((i) => violation("no ghosts", `${names[i]} is gone and runs`)),
    ...outages.violations,
  ];
}

/** Call this when all clients have gone. */
export function checkIdle(cluster: SimCluster): Violation[] {
  const endMs = cluster.nowMs + IDLE_MS_MAX;
  for (let busy = cluster.present; ; cluster.world.run(LOOK_EVERY_MS)) {
    const work = busy.map((index) => workAt(cluster, index));
    const complaints = busy.flatMap((index, at) =>
      work[at]!.map((what) => violation("idle", `${cluster.names[index]} still has ${what}`)),
    );
    if (complaints.length === 0 || cluster.nowMs >= endMs) return complaints;
    busy = busy.filter((_, at) => work[at]!.length > 0);
  }
}

function workAt(cluster: SimCluster, index: number): string[] {
  // This comes first, because a scrape begins a count of the buckets.
  if (cluster.node(index).inside.store.stats().pinnedViews > 0) return ["a pinned snapshot"];
  const { text } = cluster.request(index, "/metrics");
  const { jobs } = cluster.json<{ jobs: { state: string }[] }>(index, "/v1/admin/jobs");
  return [
    ...BUSY.flatMap((pattern) => pattern.exec(text)?.[0] ?? []),
    ...jobs.filter(({ state }) => state === "running").map((job) => JSON.stringify(job)),
  ];
}

/** The live bytes come from a full compaction. The nodes' own estimates only end the wait early. */
export function checkLean(cluster: SimCluster): Violation[] {
  const { tableBytes } = cluster.config;
  const usedAt = (index: number): number => {
    const { disk } = cluster.machines[index]!;
    const files = [...filesOf(disk, "table"), ...filesOf(disk, "blob")];
    return files.reduce((sum, { name }) => sum + disk.sizeOf(name), 0);
  };
  const isAtRest = (index: number): boolean => {
    const { store } = cluster.node(index).inside;
    const deadBytes = cluster.world.runUntil(store.estimateDeadBytes());
    // The inputs of a compaction stay beside its outputs until it has ended, and until their last reader has.
    const { isCompacting, pinnedViews } = store.stats();
    if (isCompacting || pinnedViews > 0) return false;
    return deadBytes <= DEAD_SHARE_MAX * usedAt(index) + tableBytes / 2;
  };
  const large = cluster.present.filter((index) => usedAt(index) > tableBytes);
  const endMs = cluster.nowMs + RECLAIM_MS_MAX;
  return large.flatMap((index) => {
    while (!isAtRest(index) && cluster.nowMs < endMs) cluster.world.run(LOOK_EVERY_MS);
    const usedBytes = usedAt(index);
    cluster.world.runUntil(cluster.node(index).inside.store.compact());
    cluster.world.run(100);
    const liveBytes = usedAt(index);
    if (usedBytes <= USED_FACTOR_MAX * liveBytes + tableBytes) return [];
    const message = `${cluster.names[index]} takes ${usedBytes} bytes for ${liveBytes} live ones`;
    return [violation("disk space", message)];
  });
}
