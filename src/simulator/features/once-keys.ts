/**
 * Ordinary keys that are written once, in the shared bucket and in a grouped one. Unlike the history's checkers, the
 * ledger needs no fixed replication factor.
 *
 * Invariant: a strict quorum read has every acknowledged write, also those of the other workloads, and no deleted key.
 */
import type { PlannedFeature } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { SHARED, strictBucket, type WorkloadRun } from "./workload-run.ts";

const GROUPED = strictBucket("owners:grouped");
const GROUPS = 3;

export function onceKeys(stage: Stage, part: PlannedFeature): WorkloadRun {
  const client = LedgerClient.of(stage, part, "written once");
  const { prng, findings } = client;
  const readAny = async (): Promise<void> => {
    if (stage.ledger.size > 0) await client.read(prng.pick([...stage.ledger.values()]));
  };
  return {
    buckets: [SHARED, GROUPED],
    findings,
    run: () =>
      Promise.all([
        stage.repeat(part, prng, 400, (round) => client.live(SHARED.name, `k${round}`)),
        stage.repeat(part, prng, 600, (round) =>
          client.live(GROUPED.name, `u${round % GROUPS}/${round}`),
        ),
        stage.repeat(part, prng, 200, readAny),
      ]),
    check: () => {
      client.checkAll();
      client.checkReturned();
    },
  };
}
