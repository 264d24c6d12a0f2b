/** Losses that need a cluster of their own: on a single node, on all nodes beside a dead one, and in an idle cluster. */
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { LOST_STATE } from "../../../src/cluster/whole-buckets/deletion/deletion-table.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { damageTable, tablesOf } from "../../../src/simulator/damage.ts";
import { NOTICE_MS, expectStatus } from "../../support/outage-cluster.ts";
import { firstFailure } from "../../support/first-failure.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { NodeOnSim } from "../../support/sim-node.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import { UNFLUSHED, startFrom, takeSnapshot } from "./causes.ts";
import { ALL, LIMIT_MS, ONE, demand } from "./stage.ts";
import { stallDeletions } from "./stalled-deletions.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const COUNTER = `{"increment":1}`;
const KEYS = Array.from({ length: 40 }, (_, i) => `/v1/kv/b/k${i}`);
const DEAD = 2;
const AHEAD_MS = 30 * 86_400_000;
/** An abstaining member needs two rounds of five seconds. */
const ABSTENTION_MS = 11_000;
const SHORT_GC = { requestTimeoutMaxMs: "2s", hintTtlMs: "3s", gcDelayMs: "20s" };

interface SingleNode {
  request(path: string, init?: RequestInit): Answer;
  run(ms: number): void;
  /** Restores the snapshot `then`, and returns when the node has started. */
  restore(): void;
}

/** A restored node does not resume a cancelled deletion, and serves its strong buckets at once. */
function restoreSingle({ request, run, restore }: SingleNode): void {
  const send = (method: string, path: string, body: string | null = null) =>
    request(path, { method, body, headers: { "X-Timeout": "1s" } });
  const count = () => KEYS.filter((path) => request(path).status === 200).length;
  send("PUT", "/v1/buckets/s", `{"strong":true}`);
  expectStatus(send("PUT", "/v1/kv/s/k", "1"), 204, "a strong write");
  for (const path of KEYS) send("PATCH", path, COUNTER);
  const stalled = new Set(["b"]);
  using _stall = stallDeletions(stalled);
  const job = send("POST", "/v1/deletions/b?all=1").headers.get("Location")!;
  expectStatus(send("POST", "/v1/admin/snapshot", `{"name":"then"}`), 202, "the snapshot");
  run(1000);
  send("DELETE", job);
  const spared = count();
  demand(spared > 0, "the deletion was over before its cancellation");
  restore();
  expectStatus(send("PUT", "/v1/kv/s/k", "2"), 204, "a strong write after the restore");
  stalled.clear();
  run(5000);
  demand(count() === spared, `${count()} of ${spared} keys outlive a cancelled deletion`);
  demand(request(job).text.includes(LOST_STATE), `the deletion is ${request(job).text}`);
}

function standaloneNode(seed: number): void {
  const sim = new NodeOnSim(`recovery/standalone/${seed}`);
  restoreSingle({
    request: (path, init) => sim.request(path, init),
    run: (ms) => sim.world.run(ms),
    restore() {
      const image = copyOfSnapshot(sim.machine.disk.image, "then");
      sim.machine.powerLoss();
      sim.machine.replaceDisk(image);
      sim.machine.restart();
      sim.start();
    },
  });
}

function clusterOfOne(seed: number): void {
  const cluster = new SimCluster(`recovery/one/${seed}`, { nodes: 1 }).form();
  restoreSingle({
    request: (path, init) => cluster.request(0, path, init),
    run: (ms) => cluster.world.run(ms),
    restore() {
      startFrom(cluster, 0, copyOfSnapshot(cluster.machines[0]!.disk.image, "then"));
      cluster.waitFor("the node starts", () => cluster.isStarted(0), LIMIT_MS);
    },
  });
}

const living = (cluster: SimCluster) => cluster.present.filter((node) => node !== DEAD);

/** Nodes with keys on all their disks, of which one has died. */
function besideDeadNode(name: string, nodes: number, flags = {}): SimCluster {
  const cluster = new SimCluster(`recovery/${name}`, { nodes, flags }).form();
  for (const path of KEYS) cluster.request(0, path, { method: "PUT", body: "v", headers: ALL });
  for (const node of living(cluster))
    cluster.world.runUntil(cluster.node(node).inside.store.flush());
  cluster.powerLoss(DEAD);
  cluster.world.run(NOTICE_MS);
  return cluster;
}

function expectServing(cluster: SimCluster): void {
  const serves = (node: number) => cluster.isStarted(node) && cluster.isServing(node);
  cluster.waitFor("the living nodes serve", () => living(cluster).every(serves), LIMIT_MS);
  cluster.world.run(NOTICE_MS);
  for (const path of KEYS) expectStatus(cluster.request(1, path), 200, path);
  expectStatus(cluster.request(0, KEYS[0]!, { method: "PUT", body: "w" }), 204, "a write");
}

/** All voters abstain, and the removal needs no force. A cluster of three needs a replacement for it. */
function expectRemoval(cluster: SimCluster): void {
  cluster.world.run(ABSTENTION_MS);
  const init = { method: "POST", body: "{}" };
  cluster.goes(DEAD);
  if (cluster.names.length === 3) cluster.add({ replace: "n3" });
  else expectStatus(cluster.request(0, "/v1/cluster/nodes/n3/remove", init), 202, "the removal");
  cluster.quiesce(LIMIT_MS);
}

function allLosePower(seed: number): void {
  const cluster = besideDeadNode(`power/${seed}`, 3, { ...UNFLUSHED, fsync: "os" });
  for (const node of living(cluster)) cluster.powerLoss(node);
  for (const node of living(cluster)) cluster.restart(node);
  expectServing(cluster);
  expectRemoval(cluster);
}

function allClocksStep(seed: number): void {
  const cluster = besideDeadNode(`clocks/${seed}`, 4);
  for (const node of living(cluster)) cluster.machines[node]!.clock.step(3_600_000);
  cluster.world.run(NOTICE_MS);
  expectServing(cluster);
  expectRemoval(cluster);
}

/** A rebuild needs the dead node, so the nodes serve only after its removal. */
function allRestored(seed: number): void {
  const cluster = besideDeadNode(`restored/${seed}`, 3);
  const images = living(cluster).map((node) => takeSnapshot(cluster, node));
  for (const node of living(cluster)) cluster.powerLoss(node);
  for (const node of living(cluster)) startFrom(cluster, node, images[node]!);
  expectRemoval(cluster);
  expectServing(cluster);
}

/** The generation of the backup is below the one that the other nodes have seen, even after the clock is corrected. */
function restoredAfterWrongClock(seed: number): void {
  const cluster = besideDeadNode(`generation/${seed}`, 3);
  const { clock } = cluster.machines[DEAD]!;
  cluster.restart(DEAD);
  cluster.quiesce(LIMIT_MS);
  const image = takeSnapshot(cluster, DEAD);
  cluster.crash(DEAD);
  clock.step(AHEAD_MS);
  cluster.restart(DEAD);
  cluster.world.run(NOTICE_MS);
  cluster.crash(DEAD);
  clock.step(-AHEAD_MS);
  cluster.restart(DEAD);
  cluster.quiesce(LIMIT_MS);
  cluster.mayEnd.add(DEAD);
  startFrom(cluster, DEAD, image);
  cluster.waitFor("the first start ends", () => cluster.endings.has(DEAD), LIMIT_MS);
  const ending = String(cluster.endings.get(DEAD));
  demand(ending.includes("start the node again"), ending);
  cluster.restart(DEAD);
  cluster.quiesce(LIMIT_MS);
  for (const path of KEYS) expectStatus(cluster.request(DEAD, path, { headers: ALL }), 200, path);
}

/** In the matrix, lost hints make the victim compare its data anyway. Here nothing else does. */
function oneLosesPower(seed: number): void {
  const flags = { ...UNFLUSHED, fsync: "os" };
  const cluster = new SimCluster(`recovery/idle/${seed}`, { nodes: 3, flags }).form();
  cluster.world.runUntil(cluster.node(0).inside.store.flush());
  for (const path of KEYS) cluster.request(0, path, { method: "PUT", body: "v", headers: ALL });
  cluster.powerLoss(0);
  cluster.restart(0);
  cluster.waitFor("it serves", () => cluster.isStarted(0) && cluster.isServing(0), LIMIT_MS);
  for (const path of KEYS) expectStatus(cluster.request(0, path, { headers: ONE }), 200, path);
}

/** The proposer has committed and is cut off. The restored voter must not make the third node abort. */
function lostVoteOnKind(seed: number): void {
  const cluster = new SimCluster(`recovery/kind/${seed}`, { nodes: 3 }).form();
  const image = takeSnapshot(cluster, 0);
  const voter = cluster.clusterOf(1).clients.voter;
  const { announce } = voter;
  voter.announce = (...args) => {
    cluster.cutOff([1]);
    cluster.powerLoss(0);
    return announce.apply(voter, args);
  };
  const change = cluster.request(1, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  expectStatus(change, 200, "the change of kind");
  startFrom(cluster, 0, image);
  cluster.world.run(ABSTENTION_MS);
  const { fences } = cluster.clusterOf(2).local.buckets;
  demand(fences.has("s"), "a voter has aborted a committed change");
  voter.announce = announce;
  cluster.heal();
  cluster.waitFor("the voter learns the outcome", () => !fences.has("s"), LIMIT_MS);
  demand(
    cluster.clusterOf(2).clients.buckets.properties("s").strong,
    "the voter keeps the old kind",
  );
}

function lostLeaseOfFallbackActors(seed: number): void {
  const cluster = new SimCluster(`recovery/lease/${seed}`, { nodes: 3 }).form();
  const take = () => {
    const { fallbackActor } = cluster.clusterOf(0).clients.replicated;
    cluster.world.runUntil(fallbackActor.prepare() ?? Promise.resolve());
    return JSON.stringify(fallbackActor.take());
  };
  const image = takeSnapshot(cluster, 0);
  const lost = take();
  startFrom(cluster, 0, image);
  cluster.quiesce(LIMIT_MS);
  demand(take() !== lost, "a fallback actor is used twice");
}

/** The SSTable with the cancellation is destroyed, and the one with the running job is not. */
function damagedCancellation(seed: number): void {
  const cluster = new SimCluster(`recovery/damage/${seed}`, { nodes: 3, flags: UNFLUSHED }).form();
  const send = (method: string, path: string, body: string | null = null) =>
    cluster.request(0, path, { method, body });
  const flush = () => cluster.world.runUntil(cluster.node(0).inside.store.flush());
  const count = () => KEYS.filter((path) => cluster.request(1, path).status === 200).length;
  for (const path of KEYS) send("PATCH", path, COUNTER);
  const stalled = new Set(["b"]);
  using _stall = stallDeletions(stalled);
  const job = send("POST", "/v1/deletions/b?all=1").headers.get("Location")!;
  flush();
  const older = tablesOf(cluster, 0);
  send("DELETE", job);
  stalled.clear();
  flush();
  const spared = count();
  demand(spared > 0, "the deletion was over before its cancellation");
  for (const path of tablesOf(cluster, 0))
    if (!older.includes(path)) damageTable(cluster, 0, path, "footer", new Prng(path));
  for (let restarts = 0; restarts < 2; restarts++) {
    cluster.crash(0);
    cluster.restart(0);
    cluster.quiesce(LIMIT_MS);
  }
  demand(count() === spared, `${count()} of ${spared} keys outlive a cancelled deletion`);
}

/** A reverted machine holds a value whose tombstone is collected, and its questions about that value fail for a while. */
function revertedNodeAwaitsVerdict(): void {
  const cluster = new ScriptedCluster(3, { flags: SHORT_GC });
  const [reverted, other] = cluster.walk("k");
  other.put("k", "old", { level: "ALL" });
  const old = reverted.recordOf("k");
  other.delete("k", { level: "ALL" });
  const isCollected = () => cluster.nodes.every((node) => node.recordOf("k").length === 0);
  cluster.until("the tombstone is collected", isCollected, LIMIT_MS);
  cluster.intercept = ({ request }) => (request.topic === "held" ? "full" : undefined);
  const { buckets, data } = reverted.local;
  const place = buckets.placeOf(buckets.get("demo"), utf8("k"));
  cluster.run(data.replica.merge(place, old, { isVerified: true }));
  data.state.lost("clock-step");
  cluster.pass(5000);
  demand(data.state.phase !== "serving", "the node serves before its old value is judged");
  cluster.intercept = undefined;
  cluster.serving(reverted);
  demand(reverted.stored("k").length === 0, "the node serves with a deleted value");
}

export const OWN_CLUSTERS = [
  standaloneNode,
  clusterOfOne,
  lostVoteOnKind,
  lostLeaseOfFallbackActors,
  damagedCancellation,
  oneLosesPower,
  allLosePower,
  allClocksStep,
  allRestored,
  restoredAfterWrongClock,
  revertedNodeAwaitsVerdict,
];

export const runOwnClusters = (seed: number): string => firstFailure(OWN_CLUSTERS, seed);

export const NAMED_SCENES: Scenes = {
  "recovery apart": (seed) => runOwnClusters(seed),
  "own clusters": scenariosOf(OWN_CLUSTERS),
};
