/** Disks that stay below their reserve: deletes work, and expired or deleted data lets writes resume by itself. */
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { recordsAt } from "../../../src/simulator/contents.ts";
import { checkFullDisks } from "../../../src/simulator/full-disks.ts";
import { SimRedis } from "../../support/sim-redis.ts";
import { FLAGS, GC_DELAY_MS, SmallDisks } from "../../support/small-disks.ts";
import { firstFailure } from "../../support/first-failure.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const ALL = { "X-Consistency": "ALL" };
const JSON_TYPE = { "Content-Type": "application/json" };
const EXPIRING = { "X-TTL": "5s" };
const ROOMY = 1000;
const BURST_WRITES_MAX = 20_000;

export function deletesOfEveryKind(seed: number): void {
  const redisBuckets = seed % 2 === 0 ? "lww" : "strong";
  const run = new SmallDisks(seed, 3, { redisBuckets });
  const buckets = ["plain", "lww", "strong"];
  for (const bucket of buckets)
    for (const key of ["one", "batch", "redis", "prefix1", "prefix2", "kept"])
      run.expect(204, `PUT kv/${bucket}/${key}`, {
        body: "1",
        headers: key === "kept" ? { "X-TTL": "28s" } : {},
      });
  run.expect(200, "PATCH kv/plain/counter", { body: '{"increment":1}', headers: JSON_TYPE });
  const { headers } = run.expect(204, "PUT kv/plain/twins", { body: "first" });
  run.send("PUT kv/plain/twins", { body: "second" });
  // The terms of the strong keys end meanwhile.
  run.cluster.world.run(GC_DELAY_MS / 2);
  run.shrink(() => 0.75);

  const redis = new SimRedis(run.cluster, run.anyNode);
  const [deleted, grown] = [...redis.ask("DEL redis"), ...redis.ask("APPEND kept more")];
  if (deleted !== 1) throw new Error(`DEL gets ${deleted}`);
  if (!String(grown).includes("below its reserve")) throw new Error(`APPEND gets ${grown}`);
  run.expect(204, "DELETE kv/plain/counter");
  const context = { "X-Causal-Context": headers.get("X-Causal-Context")! };
  run.expect(204, "DELETE kv/plain/twins", { headers: { ...ALL, ...context } });
  for (const bucket of buckets) {
    run.expect(507, `PUT kv/${bucket}/new`, { body: "v" });
    run.expect(204, `DELETE kv/${bucket}/one`, { headers: { "Idempotency-Key": "once" } });
    const body = JSON.stringify({ ops: [{ op: "delete", bucket, key: "batch" }] });
    run.expect(200, "POST batch", { body, headers: JSON_TYPE });
    run.expect(202, `POST deletions/${bucket}?prefix=prefix`);
    run.cluster.world.run(2000);
    for (const key of ["one", "batch", "prefix1", "prefix2", "new"])
      run.expect(404, `GET kv/${bucket}/${key}`);
    run.expect(200, `GET kv/${bucket}/kept`);
  }
  if (run.finding("writes-refused")?.nodes.length !== 3) throw new Error("doctor misses a node");

  run.shrink(() => 0.45);
  for (const bucket of buckets) run.expect(507, `DELETE kv/${bucket}/kept`);
  run.shrink(() => 0.6);
  for (const bucket of buckets) run.expect(204, `DELETE kv/${bucket}/kept`);
}

/** The delete reaches a replica that was down through a fallback node, or without hints by anti-entropy. */
export function missedDelete(seed: number): void {
  for (const hasHints of [true, false]) {
    const run = new SmallDisks(seed, 4, hasHints ? {} : { hintWindowMs: "0" });
    const { cluster } = run;
    const [absent, coordinator] = cluster.ownersOf("lww", "k") as [number, number];
    run.expect(204, "PUT kv/lww/k", { body: "v", headers: ALL });
    cluster.world.runUntil(cluster.stop(absent));
    run.shrink(() => 0.6);
    const headers = { "X-Consistency": hasHints ? "w=3" : "QUORUM" };
    run.expect(204, "DELETE kv/lww/k", { headers }, coordinator);
    cluster.restart(absent);
    cluster.quiesce(GC_DELAY_MS);
    if (new Set(cluster.stateOf(coordinator, "lww", "k")).size > 1)
      throw new Error("a replica lacks the tombstone");
  }
}

/** The first full node misses more than its reserve could hold, among it a few values that never expire. */
export function burstExpires(seed: number): void {
  const run = new SmallDisks(seed, 3 + (seed % 2));
  const { cluster, prng } = run;
  const bucket = prng.pick(["plain", "lww", "strong"]);
  const valueBytes = prng.pick([200, 2000, 4000]);
  const smallest = run.anyNode;
  run.shrink((index) => (index === smallest ? 2.2 : prng.between(33, 36) / 10));
  const lasting: string[] = [];
  for (let at = 0, refused = 0; refused < 20; at++) {
    if (at > BURST_WRITES_MAX) throw new Error("the disks do not fill");
    const isLasting = at % 50 === 0;
    const init = isLasting ? { body: "v" } : { body: run.value(valueBytes), headers: EXPIRING };
    const { status } = run.send(`PUT kv/${bucket}/k${at}`, init);
    refused = status === 204 ? 0 : refused + 1;
    if (status === 204 && isLasting) lasting.push(`k${at}`);
  }
  if (prng.chance(0.3)) {
    cluster.crash(smallest);
    cluster.restart(smallest);
    run.waitFor("the node starts", () => cluster.isStarted(smallest));
  }
  run.expectRecovery();
  for (const key of lasting) run.expect(200, `GET kv/${bucket}/${key}`);
}

/** The other disks have room, so the full node always lacks some values that are still alive. */
export function writesGoOnBesideFullNode(seed: number): void {
  const run = new SmallDisks(seed);
  let at = 0;
  const put = (bytes: number): unknown =>
    run.expect(204, `PUT kv/lww/k${at++}`, { body: run.value(bytes), headers: EXPIRING });
  // These values are too short to be trimmed, so only collection frees them.
  while (at < 350) put(900);
  run.cluster.world.run(500);
  run.shrink((index) => (index === seed % 3 ? 0.95 : ROOMY));
  run.expect(204, "PUT kv/lww/lasting", { body: "v" });
  run.waitFor("the node has room", () => (put(10), run.fullNodes.length === 0));
}

/** One key is always alive, and the full node has never stored it. The horizon passes once that node takes it. */
export function horizonPassesRenewedValue(seed: number): void {
  const run = new SmallDisks(seed);
  const [full, other] = run.cluster.ownersOf("lww", "k") as [number, number];
  run.shrink((index) => (index === full ? 0.95 : ROOMY));
  const local = run.local(other);
  const shrunkMs = local.nowMs();
  run.waitFor("the horizon passes", () => {
    run.expect(204, "PUT kv/lww/k", { body: "v", headers: EXPIRING }, other);
    run.cluster.world.run(1000);
    return local.time.horizon.reachedMs > shrunkMs + GC_DELAY_MS;
  });
  if (!run.fullNodes.includes(full)) throw new Error("the node has found room");
}

/** Collection goes on beside a node without any room, until that node lacks a write that a read could miss. */
export function horizonBesideFullNode(seed: number): void {
  // A hint of a live value stops the horizon too, which would hide the replica's own rule.
  for (const missed of ["nothing", "live value", "live value without a hint", "overwrite"]) {
    const run = new SmallDisks(seed, 4, missed.endsWith("hint") ? { hintWindowMs: "0" } : {});
    const { cluster } = run;
    const [full, other] = cluster.ownersOf("lww", "k") as [number, number];
    if (missed === "overwrite") run.expect(204, "PUT kv/lww/k", { body: "old", headers: ALL });
    run.shrink((index) => (index === full ? 0.4 : ROOMY));
    const headers = missed.startsWith("live value") ? {} : EXPIRING;
    run.expect(204, "PUT kv/lww/k", { body: "v", headers }, other);
    run.expect(200, "GET kv/lww/k", {}, full);
    const writtenMs = run.local(other).nowMs();
    cluster.world.run(2 * GC_DELAY_MS);
    const hasPassed = run.local(other).time.horizon.reachedMs > writtenMs;
    if (hasPassed !== (missed === "nothing"))
      throw cluster.broken(`the horizon ${hasPassed ? "has passed the" : "waits for"} ${missed}`);
  }
}

/** Two replicas are full, so the hints are all that makes the write durable on more than one node. */
export function hintsOfLiveValueStay(seed: number): void {
  const run = new SmallDisks(seed, 4);
  const [roomy, ...full] = run.cluster.ownersOf("lww", "k");
  run.shrink((index) => (full.includes(index) ? 0.4 : ROOMY));
  run.expect(204, "PUT kv/lww/k", { body: "v" }, roomy);
  run.cluster.world.run(GC_DELAY_MS);
  if (run.cluster.hintCount() === 0) throw new Error("an acknowledged write has one copy");
}

/** One replica is full, so the third copy of a write is a hint, although the other two are a majority. */
export function thirdCopyStays(seed: number): void {
  const run = new SmallDisks(seed, 4);
  const [roomy, , full] = run.cluster.ownersOf("lww", "k");
  run.shrink((index) => (index === full ? 0.4 : ROOMY));
  run.expect(204, "PUT kv/lww/k", { body: "v", headers: { "X-Consistency": "w=3" } }, roomy);
  run.cluster.world.run(GC_DELAY_MS);
  if (run.cluster.hintCount() === 0)
    throw new Error("a write with three acknowledgements has two copies");
}

/** A large value is few entries among many, and one replica has missed the chunks of another. */
export function largeValueIsDeleted(seed: number): void {
  const run = new SmallDisks(seed, 3, { diskReserveBytes: "1MiB" });
  for (let at = 0; at < 300; at++) run.expect(204, `PUT kv/lww/k${at}`, { body: "v" });
  const body = run.value(2 ** 21);
  run.expect(204, "PUT kv/large/first", { body });
  run.cluster.world.run(2000);
  run.shrink((index) => (index === 0 ? 3 : ROOMY));
  run.expect(204, "PUT kv/large/second", { body }, 1);
  run.cluster.world.run(2000);
  run.shrink(() => 3);
  for (const key of ["first", "second"]) run.expect(204, `DELETE kv/large/${key}`);
  run.expectRecovery();
}

/** The live data does not fit, and the full nodes hand a part of it over. */
export function nodesAreAdded(seed: number): void {
  const run = new SmallDisks(seed, 3 + (seed % 2));
  run.shrink((index) => (index === 0 ? 4 : 4.6 + index / 20));
  for (let at = 0; run.fullNodes.length < 3; at++) {
    if (at > BURST_WRITES_MAX) throw new Error("the disks do not fill");
    run.send(`PUT kv/lww/k${at}`, { body: run.value(4000) });
  }
  for (let count = 0; count < 3; count++) {
    run.cluster.add();
    run.cluster.quiesce();
  }
  run.expectRecovery();
}

function expectHeld([violation]: readonly { message: string }[]): void {
  if (violation !== undefined) throw new Error(violation.message);
}

/** Without the files of `SmallDisks`, which `checkFullDisks` adds itself. */
const roomyCluster = (seed: number) =>
  new SimCluster(`disks/${seed}`, { nodes: 3, flags: FLAGS }).form();

/** Two full nodes refuse the hints that they would wait for. */
export function fullNodesServeAgain(seed: number): void {
  const after = seed % 2 === 0 ? "restart" : "pause";
  expectHeld(checkFullDisks(roomyCluster(seed), { node: seed, valueBytes: 2000, after }));
}

/** The full node misses overwrites, so the horizon waits for it, and nothing is collected. */
export function smallValuesExpire(seed: number): void {
  const valueBytes = seed % 2 === 0 ? 300 : 900;
  expectHeld(checkFullDisks(roomyCluster(seed), { node: seed, valueBytes, after: "expiry" }));
}

/** The value is too small for the index by expiry, and too young for a collection. */
export function smallValueIsTrimmed(seed: number): void {
  const run = new SmallDisks(seed);
  const value = run.value(500);
  run.expect(204, "PUT kv/lww/k", { body: value, headers: { ...ALL, ...EXPIRING } });
  const hasValue = (): boolean =>
    [...recordsAt(run.cluster, 0)].some(([, record]) => record.length >= value.length);
  run.cluster.world.run(8000);
  if (!hasValue()) throw new Error("a node with room has trimmed a small value");
  run.shrink((index) => (index === 0 ? 0.75 : ROOMY));
  run.cluster.world.run(5000);
  if (hasValue()) throw new Error("a full node keeps a small value that has expired");
}

/** Two replicas are full. The third and a fallback node acknowledge a PUT that expires, and the third is lost. */
export function expiredHintReplacesValue(seed: number): void {
  const run = new SmallDisks(seed, 4);
  const { cluster } = run;
  const [roomy, ...full] = cluster.ownersOf("lww", "k") as [number, number, number];
  run.expect(204, "PUT kv/lww/k", { body: "old", headers: ALL });
  run.shrink((index) => (full.includes(index) ? 0.4 : ROOMY));
  run.expect(204, "PUT kv/lww/k", { body: "new", headers: EXPIRING }, roomy);
  cluster.world.run(3 * GC_DELAY_MS);
  cluster.powerLoss(roomy);
  cluster.machines[roomy]!.replaceDisk();
  run.shrink(() => ROOMY);
  cluster.restart(roomy, { replace: cluster.names[roomy]! });
  cluster.quiesce();
  run.expect(404, "GET kv/lww/k", { headers: ALL });
}

export const FULL_DISK_SCENARIOS = [
  deletesOfEveryKind,
  missedDelete,
  hintsOfLiveValueStay,
  thirdCopyStays,
  horizonBesideFullNode,
  largeValueIsDeleted,
  writesGoOnBesideFullNode,
  horizonPassesRenewedValue,
  nodesAreAdded,
  burstExpires,
  fullNodesServeAgain,
  smallValuesExpire,
  smallValueIsTrimmed,
  expiredHintReplacesValue,
];

/** Returns what is wrong, "" for nothing. */
export const runFullDisks = (seed: number): string => firstFailure(FULL_DISK_SCENARIOS, seed);

export const NAMED_SCENES: Scenes = {
  "full disks": (seed) => runFullDisks(seed),
  "full nodes": scenariosOf(FULL_DISK_SCENARIOS),
};
