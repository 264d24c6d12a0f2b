/**
 * Reads with a staleness bound, before and after the write, the delete and the expiry of their key.
 *
 * Invariant: the result is that of a read that began at most the bound earlier. A write through the same node is
 * visible at once, and no value is returned after its expiry.
 */
import type { PlannedFeature } from "../plan.ts";
import type { Entry } from "./ledger.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { SHARED, type WorkloadRun } from "./workload-run.ts";

const BOUNDS_MS = [200, 1000, 10_000];
/** Clocks drift by up to two thousandths. */
const DRIFT_FACTOR = 1.005;
const TTL_MS = 1000;
/** The wait for an expiry is left out if the clocks are too far apart. */
const EXPIRY_WAIT_MS_MAX = 3500;

export function boundedReads(stage: Stage, part: PlannedFeature): WorkloadRun {
  const client = LedgerClient.of(stage, { ...part, chance: `${part.chance}/bounded` }, "staleness");
  const loops = ["a", "b"].map(
    (name) => () =>
      stage.repeat(part, client.prng, 400, (round) => followKey(client, `s/${name}${round}`)),
  );
  return {
    buckets: [SHARED],
    findings: client.findings,
    run: () => Promise.all(loops.map((loop) => loop())),
    check: () => client.checkAll(),
  };
}

async function followKey(client: LedgerClient, key: string): Promise<void> {
  const { caller, prng } = client;
  const [near, far] = [caller.anyNode(), caller.anyNode()];
  const boundMs = prng.pick(BOUNDS_MS);
  // Beside a slow replica, a read at ALL outlasts a write that began after it.
  const headers = {
    "X-Max-Staleness": `${boundMs}ms`,
    "X-Consistency": prng.pick(["QUORUM", "ALL"]),
  };
  const read = (entry: Entry, node: number, isFresh: boolean): Promise<unknown> =>
    client.read(entry, { node, headers }, isFresh ? 0 : DRIFT_FACTOR * boundMs);
  const entry = client.begin(SHARED.name, key, 0);
  // The absence is cached, or is still being read during the write.
  const absent = Promise.all([read(entry, near, false), read(entry, far, false)]);
  await (prng.chance(0.5) ? absent : caller.sleep(0.1));
  const hasTtl = prng.chance(0.25);
  await Promise.all([
    client.store(entry, { node: near, ...(hasTtl && { ttlMs: TTL_MS }) }),
    absent,
  ]);
  await read(entry, near, true);
  const waitMs = entry.endedMs - caller.nowMs;
  if (hasTtl && waitMs > 0 && waitMs < EXPIRY_WAIT_MS_MAX) {
    await caller.sleep(waitMs);
    return void (await read(entry, near, true));
  }
  await caller.sleep(prng.between(0, Math.min(1.5 * boundMs, 1500)));
  // The second read leaves a whole response in the node's cache.
  for (let count = 0; count < 2; count++) await read(entry, far, false);
  if (hasTtl) return;
  const deleted = await client.delete(entry, { node: far });
  await read(entry, far, deleted?.status === 204);
  await caller.sleep(prng.between(0, Math.min(1.5 * boundMs, 1500)));
  await read(entry, near, false);
}
