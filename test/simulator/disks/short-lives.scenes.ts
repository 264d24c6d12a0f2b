/** A cluster with the default timings that runs for half a minute a day, as on a laptop. */
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { firstFailure } from "../../support/first-failure.ts";
import { expectStatus } from "../../cluster/whole-buckets/sizes/quota.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NIGHT_MS = 25 * 3_600_000;
const LIFE_MS = 30_000;
const CLOCK = { offsetMs: 0, driftPpm: 0 };

function laptop(seed: number): SimCluster {
  return new SimCluster(`lives/${seed}`, { nodes: 3, clocks: [CLOCK, CLOCK, CLOCK] }).form();
}

function nextDay(cluster: SimCluster, started = cluster.present): void {
  cluster.world.runUntil(Promise.all(cluster.present.map((index) => cluster.stop(index))));
  cluster.world.run(NIGHT_MS);
  for (const index of started) cluster.restart(index);
  cluster.world.run(LIFE_MS);
}

function metric(cluster: SimCluster, index: number, name: string): number {
  const lines = cluster.request(index, "/metrics").text.split("\n");
  return Number(lines.find((line) => line.startsWith(name))?.split(" ")[1]);
}

export function horizonAdvances(seed: number): void {
  const cluster = laptop(seed);
  for (let day = 0; day < 2; day++) {
    const eveningMs = cluster.clusterOf(0).local.nowMs();
    nextDay(cluster);
    for (const index of cluster.present)
      if (cluster.clusterOf(index).local.time.horizon.reachedMs < eveningMs)
        throw cluster.broken("the horizon has not passed the day before");
  }
}

export function chunksAreFreed(seed: number): void {
  const cluster = laptop(seed);
  expectStatus(cluster, 0, "PUT buckets/large", 200, '{"valueBytesMax":"1GiB"}');
  expectStatus(cluster, 0, "PUT kv/large/k", 200, "v".repeat(2 ** 21));
  expectStatus(cluster, 0, "DELETE kv/large/k", 200);
  nextDay(cluster);
  nextDay(cluster);
  if (!cluster.present.some((at) => cluster.clusterOf(at).clients.sweep.counters.freed > 0))
    throw cluster.broken("the chunks are not freed");
}

export function restartHidesNoDelay(seed: number): void {
  const cluster = laptop(seed);
  nextDay(cluster, [0, 1]);
  const ageSeconds = metric(cluster, 0, "hutch_horizon_age_seconds");
  if (!(ageSeconds > 24 * 3600 && metric(cluster, 0, "hutch_collection_held_up_seconds") > 0))
    throw new Error(`no round has run for a day, and the horizon's age is ${ageSeconds} s`);
}

export function tombstonesAreCollected(seed: number): void {
  const cluster = laptop(seed);
  expectStatus(cluster, 0, "PUT kv/plain/k", 200, "v");
  expectStatus(cluster, 0, "DELETE kv/plain/k", 200);
  // A first sweep comes within a minute, and may come before the horizon or the other replicas.
  for (let day = 0; day < 5; day++) {
    nextDay(cluster);
    cluster.world.run(LIFE_MS + 5000);
    if (cluster.present.some((at) => metric(cluster, at, "hutch_collect_collected_total") > 0))
      return;
  }
  throw cluster.broken("the tombstone is not collected");
}

export const SHORT_LIFE_SCENARIOS = [
  horizonAdvances,
  chunksAreFreed,
  restartHidesNoDelay,
  tombstonesAreCollected,
];

/** Returns what is wrong, "" for nothing. */
export const runShortLives = (seed: number): string => firstFailure(SHORT_LIFE_SCENARIOS, seed);

export const NAMED_SCENES: Scenes = {
  "short lives": (seed) => runShortLives(seed),
};
