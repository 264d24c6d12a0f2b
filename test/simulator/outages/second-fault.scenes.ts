/** Faults that need a second event, or a cluster of a certain shape. Each scenario throws what is wrong. */
import { utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { Effects } from "../../../src/gossip/effects.ts";
import { MemberStates } from "../../../src/gossip/member-states.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { hasAnythingDead } from "../../../src/simulator/contents.ts";
import { raiseFirewall } from "../../../src/simulator/firewall.ts";
import type { FirewallRule } from "../../../src/simulator/plan.ts";
import { ClockedCluster, DAY_MS, HOUR_MS, SESSION, ensure } from "../../support/clocked-cluster.ts";
import { listen } from "../../support/listen.ts";
import { GC_DELAY_MS, NOTICE_MS, OutageCluster } from "../../support/outage-cluster.ts";
import { CLUSTER_KEY } from "../time/wrong-clock-scenarios.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const ALL = { "X-Consistency": "ALL" };
const ONE = { "X-Consistency": "ONE" };

function firewall(sim: SimCluster, nodes: readonly number[], drops: readonly FirewallRule[]): void {
  const others = sim.names.filter((_, index) => !nodes.includes(index));
  for (const index of nodes) raiseFirewall(sim.world.network, sim.names[index]!, others, drops);
}

/** n3 is dead or accepts no connections, and then the event strikes n1. Returns the time until n1 is ready. */
export function readyBeside(
  seed: number,
  fault: "dead" | "uncallable",
  event: "restart" | "pause" | "clock step",
): number {
  const flags = { preset: "lan", partitions: "256" };
  const cluster = new ClockedCluster(`beside/${seed}`, { flags });
  const { sim } = cluster;
  const made = sim.request(0, "/v1/buckets/pairs", { method: "PUT", body: '{"n":2}' });
  ensure(made.status === 200, made.text);
  sim.quiesce();
  if (fault === "dead") sim.crash(2);
  else firewall(sim, [2], ["calls in"]);
  cluster.run(15_000);
  for (let i = 0; i < 20; i++) cluster.write(1, "plain", `k${i}`);
  const startMs = sim.nowMs;
  if (event === "restart") cluster.reboot([0], 0);
  else {
    if (event === "pause") sim.machines[0]!.pause(1200);
    else cluster.setClock(0, 20_000);
    cluster.run(1300);
    cluster.setClock(0, 0);
  }
  sim.waitFor("n1 is ready", () => cluster.isReady(0), 8000);
  const readyMs = sim.nowMs - startMs;
  cluster.run(1000);
  cluster.expectValues(1);
  return readyMs;
}

function restartBesideFaulty(seed: number): void {
  const extraMs = readyBeside(seed, "uncallable", "restart") - readyBeside(seed, "dead", "restart");
  ensure(extraMs <= 5000, `the restart takes ${extraMs} ms longer than beside a dead node`);
}

/** A process of another machine is dead, so the other nodes there have to cast its vote. */
function machineBootsBehind(seed: number): void {
  const options = { nodes: 15, nodesPerHost: 5, key: CLUSTER_KEY };
  const cluster = new ClockedCluster(`machine/${seed}`, options);
  const wrong = [10, 11, 12, 13, 14];
  cluster.sim.crash(5);
  cluster.reboot(wrong, -2 * HOUR_MS);
  cluster.run(8000);
  cluster.boot([5], 0);
  for (const via of wrong) {
    const { status, text } = cluster.attempt(via, "plain", `k${via}`, SESSION);
    ensure(text.includes("clock-skew"), `n${via + 1} responds with ${status} by a wrong clock`);
  }
  cluster.run(NOTICE_MS);
  for (let via = 0; via < 10; via++) cluster.write(via, "plain", `k${via}`, SESSION);
  for (const index of wrong) cluster.setClock(index, 0);
  cluster.sim.quiesce();
  cluster.expectValues(10);
}

function twoOfFourAreFaulty(seed: number): void {
  const cluster = new ClockedCluster(`four/${seed}`, { nodes: 6, nodesPerHost: 2 }, { n: 4 });
  cluster.sim.quiesce();
  firewall(cluster.sim, [4, 5], ["calls in"]);
  cluster.reboot([0], 0);
  cluster.sim.waitFor("n1 is ready", () => cluster.isReady(0), 8000);
}

function oneHostName(seed: number): void {
  const cluster = new ClockedCluster(`one host/${seed}`, { nodes: 4, racks: 2, nodesPerHost: 4 });
  cluster.reboot([2], -2 * HOUR_MS);
  cluster.run(NOTICE_MS);
  ensure(!cluster.isReady(2) && cluster.isReady(0), "the wrong clock is not outvoted");
}

/** The first of three machines is behind a firewall. All nodes keep taking writes. */
function faultyMachine(seed: number, drops: readonly FirewallRule[]): void {
  const sim = new SimCluster(`faulty machine/${seed}`, { nodes: 7, nodesPerHost: 3 }).form();
  sim.quiesce();
  const [faulty, healthy] = [
    [0, 1, 2],
    [3, 4, 5, 6],
  ];
  firewall(sim, faulty, drops);
  for (let step = 0; step < 1000; step++) {
    const init = { method: "PUT", body: "x", headers: ONE };
    if (step % 5 === 0) void sim.send(step % 7, `/v1/kv/plain/k${step}`, init);
    sim.world.run(10);
    const views = healthy.map((index) => sim.clusterOf(index).view);
    for (const view of views)
      for (const { self } of views)
        ensure(view.isServing(self), `${view.nameOf(self)} is out for ${view.nameOf(view.self)}`);
  }
}

function largeMachineIsUncallable(seed: number): void {
  const sim = new SimCluster(`large machine/${seed}`, { nodes: 6, nodesPerHost: 4 });
  sim.configs[5] = { ...sim.configs[5]!, host: "host3" };
  sim.form().quiesce();
  firewall(sim, [0, 1, 2, 3], ["calls in"]);
  for (let step = 0; step < 200; step++) {
    void sim.send(4 + (step % 2), `/v1/kv/plain/k${step}`, { method: "PUT", body: "x" });
    sim.world.run(100);
    ensure(sim.isServing(4) && sim.isServing(5), "a healthy node takes itself for the faulty one");
  }
}

function verdictsOfOneMachine(seed: number): void {
  const sim = new SimCluster(`verdicts/${seed}`, { nodes: 5, nodesPerHost: 2 }).form();
  const { members } = sim.clusterOf(0).view;
  const records = sim.present.map((index) => members.get(sim.clusterOf(index).local.id)!.record);
  const times = { intervalMs: 1000, nowMs: 0, wallMs: sim.machines[0]!.clock.wallMs() };
  const own = {
    self: records[0]!,
    clusterId: new Uint8Array(16),
    prng: new Prng(`${seed}`),
    left: [],
  };
  const [states, effects] = [new MemberStates({ ...own, ...times }), new Effects(0)];
  states.setNamed(records, effects);
  for (const record of records) states.hearRecord(record, false, effects);
  const { id, incarnation } = records[4]!;
  const seen = [2, 3, 1].map((index) => {
    states.hearOpinion({ kind: "down", id, incarnation, by: records[index]!.id }, effects);
    return states.table.get(id)!.liveness;
  });
  ensure(seen.join() === "suspect,suspect,down", `the accused node is ${seen.join()}`);
}

/** The disk of n3 returns to a state with keys whose tombstones have been collected. */
function revertedDisk(seed: number, beside: "wrong clock" | "no calls"): void {
  const run = new OutageCluster("reverted", 3, { seed, flags: { repairIntervalMs: "1s" } });
  const { cluster } = run;
  const machine = cluster.machines[2]!;
  // A replica vouches for a value only if it has held its partition for a while.
  cluster.world.run(NOTICE_MS);
  const places = Array.from({ length: 8 }, () => run.place("plain"));
  for (const place of places) run.put(0, place, "deleted", ALL);
  const image = machine.disk.image.copy();
  for (const place of places) run.delete(0, place, ALL);
  cluster.world.run(GC_DELAY_MS);
  cluster.waitFor("collection", () => !hasAnythingDead(cluster, 0), 3 * GC_DELAY_MS);
  cluster.crash(2);
  machine.replaceDisk(image);
  cluster.world.run(NOTICE_MS);
  const offsetMs = beside === "wrong clock" ? -2 * HOUR_MS : 0;
  if (beside === "no calls") firewall(cluster, [2], ["calls out"]);
  machine.clock.step(offsetMs);
  cluster.restart(2);
  cluster.waitFor("n3 starts", () => cluster.isStarted(2), NOTICE_MS);
  const { phase } = cluster.clusterOf(2).local.data.state;
  cluster.world.run(GC_DELAY_MS);
  machine.clock.step(-offsetMs);
  cluster.heal();
  cluster.quiesce();
  run.expectValues(0, "ALL");
  ensure(offsetMs === 0 || phase === "rebuilding", "the check has waited for the right time");
}

/** Returns a function for the text that the watch has delivered so far, or for its error. */
function watch(sim: SimCluster, index: number, query = ""): () => string {
  let told = "";
  const init = { headers: { Accept: "application/x-ndjson" } };
  const read = async (): Promise<void> => {
    for await (const text of listen(sim, index, `/v1/watch/plain${query}`, init)) told += text;
  };
  read().catch((thrown) => (told += String(thrown)));
  sim.world.run(1000);
  return () => told;
}

/** One watcher stays connected. Others resume from before the late write's arrival, once the horizon has passed it. */
function lateWriteIsWatched(seed: number): void {
  const run = new OutageCluster("watched", 5, { seed });
  const { cluster } = run;
  const majority = cluster.ownersOf("plain", "late");
  const minority = cluster.present.filter((index) => !majority.includes(index));
  const near = majority[0]!;
  cluster.world.run(GC_DELAY_MS);
  const connected = watch(cluster, near);
  run.cut(minority);
  cluster.world.run(NOTICE_MS);
  run.put(minority[0]!, "plain/late", "x");
  const { local } = cluster.clusterOf(near);
  const writtenMs = local.nowMs();
  cluster.world.run(2 * GC_DELAY_MS);
  cluster.heal();
  let sinceMs = local.nowMs();
  const { internalKey } = local.buckets.placeOf(local.buckets.get("plain"), utf8("late"));
  const hasArrived = (at: number) => cluster.node(at).inside.store.get(internalKey) !== undefined;
  const hasPassed = (): boolean => {
    if (!majority.some(hasArrived)) sinceMs = local.nowMs();
    return majority.every((at) => cluster.clusterOf(at).local.time.horizon.reachedMs > writtenMs);
  };
  cluster.waitFor("the horizon passes the write", hasPassed, 3 * GC_DELAY_MS);
  ensure(connected().includes('"late"'), "the connected watcher has missed the write");
  const lastId = [
    ...connected()
      .split('"late"')[0]
      .matchAll(/"id":"(.*?)"/g),
  ].at(-1)[1];
  for (const since of [sinceMs, lastId]) {
    const resumed = watch(cluster, near, `?since=${encodeURIComponent(since)}`)();
    ensure(
      /"late"|too-old/.test(resumed),
      `the watcher that resumes at ${since} has missed the write`,
    );
  }
}

/** n1 starts alone and three days ahead, and is corrected when the others have started. */
function startsFirstAhead(seed: number, isRestarted: boolean): void {
  const run = new OutageCluster("first", 3, { seed, flags: { scrubIntervalMs: "5s" } });
  const { cluster } = run;
  const { world } = cluster;
  const step = (byMs: number): void => cluster.machines[0]!.clock.step(byMs);
  for (const index of cluster.present) world.runUntil(cluster.stop(index));
  step(3 * DAY_MS);
  cluster.restart(0);
  world.run(NOTICE_MS);
  for (const key of ["a", "b"]) run.put(0, `latest/${key}`, "x", ONE);
  world.runUntil(cluster.node(0).inside.store.flush());
  world.run(61_000);
  for (const index of [1, 2]) cluster.restart(index);
  world.run(NOTICE_MS);
  if (isRestarted) world.runUntil(cluster.stop(0));
  step(-3 * DAY_MS);
  if (isRestarted) cluster.restart(0);
  cluster.quiesce();
  const { local } = cluster.clusterOf(0);
  const sinceMs = local.nowMs();
  run.put(1, "plain/after", "x");
  const told = watch(cluster, 0, `?since=${sinceMs - 1000}`)();
  ensure(told.includes('"after"'), `a watch on the corrected node gets ${told.slice(0, 200)}`);
  run.churn(1, "plain");
  world.run(GC_DELAY_MS);
  cluster.waitFor("collection", () => !hasAnythingDead(cluster, 0), 3 * GC_DELAY_MS);
  const { lastFullAt } = local.store.scrubProgress;
  ensure(lastFullAt > sinceMs && lastFullAt <= local.nowMs() + 1, "the scrub has ended no round");
}

/** A file that is written by a clock that is ahead is read again within the interval of the scrub. */
function tableDatedAhead(seed: number): void {
  const flags = { scrubIntervalMs: "1m" };
  const cluster = new ClockedCluster(`table/${seed}`, { flags });
  const { store } = cluster.sim.node(0).inside;
  cluster.setClock(0, 3 * DAY_MS);
  cluster.sim.world.runUntil(store.flush().then(() => store.compact()));
  cluster.setClock(0, 0);
  const ageMs = cluster.sim.machines[0]!.clock.wallMs() - store.scrubProgress.verifiedSince;
  ensure(ageMs > 30_000, "the table counts as just verified");
}

function clocksApart(seed: number): void {
  const cluster = new ClockedCluster(`apart/${seed}`);
  const findingAt = (offsetMs: number): string => {
    cluster.setClock(0, -offsetMs);
    cluster.setClock(2, offsetMs);
    cluster.run(NOTICE_MS);
    return cluster.findings(1, "clocks-apart");
  };
  ensure(findingAt(2000) === "", "clocks that are 4 s apart are reported");
  const finding = findingAt(9000);
  ensure(finding.includes("18.0 seconds"), `the finding is "${finding}"`);
}

export const SECOND_FAULT_SCENARIOS: readonly [string, (seed: number) => unknown][] = [
  ["a node restarts beside one that cannot be called", restartBesideFaulty],
  [
    "a node pauses beside one that cannot be called",
    (seed) => readyBeside(seed, "uncallable", "pause"),
  ],
  ["a clock steps beside a dead node", (seed) => readyBeside(seed, "dead", "clock step")],
  ["a machine with five nodes boots two hours behind", machineBootsBehind],
  ["nodes with one host name outvote a wrong clock", oneHostName],
  [
    "a machine with three nodes hears no datagrams",
    (seed) => faultyMachine(seed, ["datagrams in"]),
  ],
  ["a machine with most of the nodes cannot be called", largeMachineIsUncallable],
  ["a reverted disk boots two hours behind", (seed) => revertedDisk(seed, "wrong clock")],
  ["a reverted disk cannot ask for the horizon", (seed) => revertedDisk(seed, "no calls")],
  ["watchers hear of a write that arrives after gc-delay", lateWriteIsWatched],
  ["a node starts first and three days ahead", (seed) => startsFirstAhead(seed, false)],
  ["a node that started three days ahead restarts", (seed) => startsFirstAhead(seed, true)],
  ["a table that is dated ahead is due for the scrub", tableDatedAhead],
  ["clocks that are 9 s off in both directions are reported", clocksApart],
  [
    "a deaf machine cannot deliver its hints",
    (seed) => faultyMachine(seed, ["datagrams in", "calls out"]),
  ],
  ["the verdicts of one machine arrive before the refutation", verdictsOfOneMachine],
  ["a node restarts beside a faulty machine with two of four replicas", twoOfFourAreFaulty],
];

export const NAMED_SCENES: Scenes = {
  "second faults": scenariosOf(SECOND_FAULT_SCENARIOS),
};
