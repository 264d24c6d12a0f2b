/**
 * The clients of a strong bucket (`strong-clients.ts`) as a workload.
 *
 * Invariant: each key is linearizable, and no two increments get the same number. That ends when a disk is rolled back
 * unnoticed, or when a majority may have lost its promises, so a later read may return any value that was written.
 */
import { utf8 } from "../../base/bytes.ts";
import { Prng } from "../../base/prng.ts";
import { addressOf, bucketPrefix, partitionBitsOf } from "../../ring/partition.ts";
import type { SimCluster } from "../cluster.ts";
import type { PlannedFeature } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { STRONG_BUCKET, StrongClients } from "./strong-clients.ts";
import { TrustedCopies } from "./trusted-copies.ts";
import { strictBucket, type WorkloadRun } from "./workload-run.ts";

const LAST_CALLS_MS_MAX = 600_000;

/** The partition of each key of the strong bucket. */
export function partitionsIn(cluster: SimCluster): (key: string) => number {
  const bucket = { prefix: bucketPrefix(STRONG_BUCKET) };
  const bits = partitionBitsOf(cluster.config.partitions);
  return (key) => addressOf(bucket, utf8(key), bits).partition;
}

export function strongKeys(stage: Stage, part: PlannedFeature): WorkloadRun {
  const { cluster, plan, changes } = stage;
  const { caller, prng, findings } = LedgerClient.of(stage, part, "linearizable");
  const clients = new StrongClients(caller, part.chance);
  clients.commandShare = prng.pick([0, 0.4]);
  clients.contextShare = 0.5;
  clients.clientCount = prng.between(2, 4);
  clients.callsMax = part.roundsMax;
  if (new Prng(`strong/crowd/${part.chance}`).chance(0.5)) clients.crowd(partitionsIn(cluster));
  const trusted = new TrustedCopies(cluster);
  return {
    buckets: [strictBucket(STRONG_BUCKET, { strong: true })],
    findings,
    run: () => clients.run(cluster.nowMs + plan.durationMs),
    check(): void {
      const unanswered = cluster.world.runUntil(clients.end(), LAST_CALLS_MS_MAX);
      if (unanswered !== "") findings.blame("rest", "", unanswered);
      for (const checker of [clients, trusted])
        findings.violations.push(...checker.violations(changes.losses.quorumsBrokenMs));
      findings.judgedCount += clients.figures.done + clients.figures.refused;
    },
  };
}
