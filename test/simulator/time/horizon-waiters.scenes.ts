/** Situations in which a mechanism must wait for the horizon, or must not. Each scenario throws what is wrong. */
import { hlcOfWallMs } from "../../../src/causality/hlc.ts";
import { type Record, decodeRecord } from "../../../src/causality/record.ts";
import { merge, valueCount } from "../../../src/causality/siblings.ts";
import { partitionName } from "../../../src/cluster/local/keyspace/own-table.ts";
import { encodeState } from "../../../src/cluster/local/replica/join-states.ts";
import { Sessions } from "../../../src/cluster/keys/request/sessions.ts";
import { FACTS } from "../../../src/cluster/repair/tombstones/partition-facts.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { withoutHorizon } from "../../support/without-horizon.ts";
import { firstFailure } from "../../support/first-failure.ts";
import { GC_DELAY_MS, HorizonRun, ROUNDS_MS } from "./horizon.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** A tombstone that waits for nothing else is collected within this time. */
const COLLECTED_MS = GC_DELAY_MS + 4000;

const copyAt = (run: HorizonRun, index: number): Record =>
  decodeRecord(encodeState(run.recordAt(index)));

/** Every replica hears of a floor that covers the present. */
function claimFloor(run: HorizonRun): void {
  for (const index of run.replicas) {
    const local = run.local(index);
    const { facts } = run.cluster.clusterOf(index).tombstones;
    facts.learnFloor(local.buckets.locate(run.internalKey).partition, hlcOfWallMs(local.nowMs()));
    run.cluster.world.runUntil(facts.saved());
  }
}

function deliverFrom(run: HorizonRun, holder: number, target: number): void {
  run.cluster.restart(holder);
  run.run(3000);
  run.fetchHints(target);
  run.expectAdvance();
}

/** A member that is down has a hint of the deleted value. The hint meets the tombstone, so nothing is quarantined. */
function tombstoneWaitsForHint(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  run.write(target, "PUT", "ALL");
  run.cluster.world.runUntil(run.addHint(holder, target, copyAt(run, target)));
  run.cluster.crash(holder);
  run.write(target, "DELETE", "ALL");
  run.run(COLLECTED_MS);
  if (run.replicas.some((index) => run.recordAt(index).length === 0))
    throw new Error("the tombstone is collected while a hint holds the deleted value");
  deliverFrom(run, holder, target);
}

/** A floor that is too high is capped at the horizon, so a write that is still in a hint is not suspect. */
function floorStaysBehind(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  run.expectAdvance();
  run.cluster.world.runUntil(run.addHint(holder, target, run.newValue(holder)));
  run.cluster.crash(holder);
  run.run(ROUNDS_MS);
  claimFloor(run);
  deliverFrom(run, holder, target);
  if (run.replicas.some((index) => run.recordAt(index).length === 0))
    throw new Error("the write has not reached all replicas");
}

/** An import of an old version is refused where only fallback nodes could acknowledge it. */
function importNeedsReplicas(seed: number): void {
  const run = new HorizonRun(seed, 5);
  const { cluster, replicas, fallbacks } = run;
  run.write(replicas[0]!, "PUT", "ALL");
  const body = cluster.request(replicas[0]!, "/v1/export/plain").text;
  for (const index of replicas.slice(1)) cluster.crash(index);
  cluster.world.run(3000);
  const init = { method: "POST", body, headers: { "Content-Type": "application/x-ndjson" } };
  const { text } = cluster.request(fallbacks[0]!, "/v1/import/plain?mode=merge", init);
  if (!text.includes('"unavailable"')) throw new Error(`the import is not refused: ${text}`);
  if (fallbacks.some((index) => cluster.hintsAt(index).length > 0))
    throw new Error("the import has left a hint");
}

/** A restored disk brings an old update in a hint. The update is quarantined, and the value that it replaced stays. */
function rejectedUpdateKeepsValue(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const { cluster } = run;
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  run.write(target, "PUT", "ALL");
  const context = copyAt(run, target).map((entry) => ({ ...entry, values: [] }));
  const update = merge(context, run.newValue(holder));
  run.run(ROUNDS_MS);
  claimFloor(run);
  cluster.world.runUntil(run.addHint(holder, target, update));
  run.fetchHints(target);
  cluster.quiesce();
  if (cluster.clusterOf(target).tombstones.suspects.quarantine.held.count === 0)
    throw new Error("the update is not quarantined");
  if (valueCount(run.recordAt(target)) === 0) throw new Error("the replaced value is gone");
}

function requestInSession(run: HorizonRun, index: number, method: string, token: string) {
  const init = { method, headers: { "X-Session": token }, body: method === "PUT" ? "v" : null };
  const { status, headers } = run.cluster.request(index, "/v1/kv/plain/k", init);
  return { status, token: headers.get("X-Session") ?? "" };
}

/** All members serve and none knows a horizon, while the only copy of a session's old write is a hint. */
function sessionWaitsForOldWrite(
  seed: number,
  beforeCrash?: (run: HorizonRun, index: number) => void,
): void {
  const run = new HorizonRun(seed, 4);
  const [holder, target] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  const near = run.replicas[(seed + 1) % 3]!;
  const [local, value] = [run.local(holder), run.newValue(holder)];
  const token = new Sessions(local).afterWrite("new", local.buckets.locate(run.internalKey), value);
  run.cluster.world.runUntil(run.addHint(holder, target, value));
  beforeCrash?.(run, near);
  run.cluster.crash(near);
  run.run(COLLECTED_MS);
  run.cluster.restart(near);
  run.run(2000);
  const { view } = run.local(near);
  const { horizon } = run.local(near).time;
  if (horizon.reachedMs > 0 || view.others.some((id) => !view.isServing(id)))
    throw new Error("the situation has not come about");
  if (requestInSession(run, near, "GET", token).status === 404)
    throw new Error("the session has missed its own write");
}

/** The same on a node that cannot read the facts of a partition, and assumes its floor by age. */
function sessionIgnoresAssumedFloor(seed: number): void {
  sessionWaitsForOldWrite(seed, (run, index) => {
    const local = run.local(index);
    const other = (local.buckets.locate(run.internalKey).partition + 1) % local.identity.q;
    const batch = new WriteBatch().put(FACTS.key(partitionName(other)), Uint8Array.of(0));
    run.cluster.world.runUntil(local.store.apply(batch));
  });
}

/** A session's key was collected by one of the first releases. The session reads it before the first horizon after the upgrade. */
function sessionOutlivesUpgrade(seed: number): void {
  const run = new HorizonRun(seed, 4);
  const [older, near] = [run.fallbacks[0]!, run.replicas[seed % 3]!];
  const upgrade = withoutHorizon(run.cluster);
  run.cluster.crash(older);
  const { token } = requestInSession(run, near, "PUT", "new");
  run.write(near, "DELETE", "ALL");
  run.run(COLLECTED_MS);
  upgrade();
  run.cluster.restart(older);
  run.cluster.crash(near);
  run.cluster.restart(near);
  run.run(1000);
  if (run.local(near).time.horizon.reachedMs > 0 || run.recordAt(near).length > 0)
    throw new Error("the situation has not come about");
  const { status } = requestInSession(run, near, "GET", token);
  if (status !== 404) throw new Error(`the session gets ${status} for a collected key`);
}

export const HORIZON_WAITER_SCENARIOS = [
  tombstoneWaitsForHint,
  floorStaysBehind,
  importNeedsReplicas,
  rejectedUpdateKeepsValue,
  sessionWaitsForOldWrite,
  sessionIgnoresAssumedFloor,
  sessionOutlivesUpgrade,
];

/** Returns what is wrong, "" for nothing. */
export const runHorizonWaiters = (seed: number): string =>
  firstFailure(HORIZON_WAITER_SCENARIOS, seed);

export const NAMED_SCENES: Scenes = {
  "horizon waiters": (seed) => runHorizonWaiters(seed),
};
