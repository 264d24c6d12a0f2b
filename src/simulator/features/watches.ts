/** Watchers of the shared bucket (`mirror.ts`), and a writer whose bursts are longer than a round of a watch. */
import type { PlannedFeature } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import { Mirror } from "./mirror.ts";
import type { Stage } from "./stage.ts";
import { SHARED, type WorkloadRun } from "./workload-run.ts";

/** Watchers with different prefixes share the feed of their node. */
const PREFIXES = ["", "w0/", "w1/"];
const BURSTS = [1, 1, 3, 30];

export function watches(stage: Stage, part: PlannedFeature): WorkloadRun {
  const client = LedgerClient.of(stage, part, "written once");
  const { prng, findings } = client;
  const mirrors = PREFIXES.map((prefix, at) => new Mirror(client, `${at}`, prefix));
  const writeBurst = (round: number): Promise<unknown> =>
    Promise.all(
      Array.from({ length: prng.pick(BURSTS) }, (_, at) =>
        client.live(SHARED.name, `w${prng.below(2)}/${round}.${at}`),
      ),
    );
  return {
    buckets: [SHARED],
    findings,
    run(): Promise<unknown> {
      for (const mirror of mirrors) mirror.start();
      return stage.repeat(part, prng, 1200, writeBurst);
    },
    check(): void {
      for (const mirror of mirrors) mirror.check();
      client.checkAll();
    },
  };
}
