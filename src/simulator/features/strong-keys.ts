/**
 * The clients of a strong bucket (`strong-clients.ts`) as a workload.
 *
 * Invariant: each key is linearizable, and no two increments get the same number. That ends when a disk is rolled back
 * unnoticed, or when a majority may have lost its promises, so a later read may return any value that was written.
 */
import type { PlannedFeature } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { STRONG_BUCKET, StrongClients } from "./strong-clients.ts";
import { strictBucket, type WorkloadRun } from "./workload-run.ts";

const LAST_CALLS_MS_MAX = 600_000;

export function strongKeys(stage: Stage, part: PlannedFeature): WorkloadRun {
  const { cluster, plan, changes } = stage;
  const { caller, prng, findings } = LedgerClient.of(stage, part, "linearizable");
  const clients = new StrongClients(caller, part.chance);
  clients.commandShare = prng.pick([0, 0.4]);
  clients.contextShare = 0.5;
  clients.clientCount = prng.between(2, 4);
  clients.callsMax = part.roundsMax;
  return {
    buckets: [strictBucket(STRONG_BUCKET, { strong: true })],
    findings,
    run: () => clients.run(cluster.nowMs + plan.durationMs),
    check(): void {
      const unanswered = cluster.world.runUntil(clients.end(), LAST_CALLS_MS_MAX);
      if (unanswered !== "") findings.blame("rest", "", unanswered);
      findings.violations.push(...clients.violations(changes.losses.quorumsBrokenMs));
      findings.judgedCount += clients.figures.done + clients.figures.refused;
    },
  };
}
