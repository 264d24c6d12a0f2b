/**
 * Reads with a staleness bound, before, during and after the write, the delete and the expiry of their key.
 *
 * Invariant: the result is that of a read that began at most the bound earlier. A write through the same node is
 * visible at once, and no value is returned after its expiry.
 */
import type { PlannedFeature } from "../plan.ts";
import { type Caller, hasQuorum } from "./caller.ts";
import type { Entry } from "./ledger.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { SHARED, type WorkloadRun } from "./workload-run.ts";

const LONG_BOUND_MS = 10_000;
const BOUNDS_MS = [200, 1000, LONG_BOUND_MS];
/** Clocks drift by up to two thousandths. */
const DRIFT_FACTOR = 1.005;
const TTL_MS = 1000;
/** The wait for an expiry is left out if the clocks are too far apart. */
const EXPIRY_WAIT_MS_MAX = 3500;
const ALL = { "X-Consistency": "ALL" };

export function boundedReads(stage: Stage, part: PlannedFeature): WorkloadRun {
  const client = LedgerClient.of(stage, { ...part, chance: `${part.chance}/bounded` }, "staleness");
  const loops = Object.entries({ a: followKey, b: followKey, c: overtakeRead }).map(
    ([name, use]) =>
      () =>
        stage.repeat(part, client.prng, 400, (round) => use(client, `s/${name}${round}`)),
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

/**
 * A write ends while an earlier read of the absent key is still in flight. A quorum write seldom does, because it needs
 * a round trip and a sync. A write at ONE through its coordinator needs only the sync, which may be quicker.
 */
async function overtakeRead(client: LedgerClient, key: string): Promise<void> {
  const { caller } = client;
  const node = await coordinatorOf(caller, `${SHARED.name}/${key}`);
  if (node === undefined) return;
  const bounded = { node, headers: { ...ALL, "X-Max-Staleness": `${LONG_BOUND_MS}ms` } };
  const entry = client.begin(SHARED.name, key, 0);
  const absent = client.read(entry, bounded, DRIFT_FACTOR * LONG_BOUND_MS);
  await caller.sleep(0.01);
  const written = await client.store(entry, { node, headers: { "X-Consistency": "ONE" } });
  await absent;
  if (written.status !== 204) return;
  // A write at ONE may be lost. Once a read at ALL has shown it, a majority has it, as after a quorum write.
  const shown = await client.read(entry, { headers: ALL });
  if (shown.status !== 200 || !hasQuorum(shown)) return;
  entry.storedMs = Math.min(entry.storedMs, shown.endMs);
  await client.read(entry, bounded);
}

/** The first replica of the key, unless it gets no requests, or the node that is asked does not respond. */
async function coordinatorOf(caller: Caller, place: string): Promise<number | undefined> {
  const { status, text } = await caller.call("GET", `/v1/cluster/ring?key=${place}`);
  if (status !== 200) return undefined;
  const { owners } = JSON.parse(text) as { owners: string[] }; // by the OpenAPI document
  return caller.present.find((index) => caller.names[index] === owners[0]);
}
