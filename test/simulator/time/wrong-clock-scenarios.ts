/** Clusters in which some clocks are wrong. Each scenario throws what it finds. */
import { EMPTY_BYTES, base64url, fromBase64url } from "../../../src/base/bytes.ts";
import { HLC_STEPS_PER_MS } from "../../../src/causality/hlc.ts";
import { raiseFirewall } from "../../../src/simulator/firewall.ts";
import { POSITIONS } from "../../../src/cluster/whole-buckets/points/point-messages.ts";
import {
  ClockedCluster,
  DAY_MS,
  HOUR_MS,
  SESSION,
  SMALL_KINDS,
  ensure,
} from "../../support/clocked-cluster.ts";
import { LinkedClusters } from "../../support/linked-clusters.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";

export const CLUSTER_KEY = new Uint8Array(32).fill(7);
/** A verdict follows a step within this time, and gossip has spread it. */
export const NOTICED_MS = 3000;
const LEASE = { "If-None-Match": "*", ...SESSION };
const ALL = [0, 1, 2];

function expectOutOfService(cluster: ClockedCluster, index: number, offset: string): void {
  const readiness = cluster.sim.request(index, "/readyz");
  const isExplained = readiness.status === 503 && readiness.text.includes(offset);
  ensure(isExplained, `a node with a wrong clock reports ${readiness.text}`);
  const { status, text } = cluster.read(index, "plain/any");
  ensure(status === 503 && text.includes("clock-skew"), `it responds to a read with ${status}`);
  ensure(cluster.metric(index, "hutch_clock_wrong") === 1, "its metric shows nothing");
  ensure(!cluster.sim.isServing(index), "it announces that it serves");
}

function expectNoLead(cluster: ClockedCluster, index: number): void {
  const leadMs = cluster.leadMs(index);
  ensure(leadMs < 30_000, `the hybrid clock of n${index + 1} is ${leadMs} ms ahead`);
}

function expectInService(cluster: ClockedCluster): void {
  cluster.rest();
  for (const index of cluster.sim.present) {
    ensure(cluster.isReady(index), `n${index + 1} is not ready`);
    cluster.expectValues(index);
  }
}

/** Sessions and leases are written through a healthy node, while another one has booted with a wrong clock. */
function bootsWrong(offsetMs: number, offset: string, key?: Uint8Array): void {
  const cluster = new ClockedCluster("boot", { ...(key && { key }) });
  cluster.writeAll(0, "before", SESSION, 4);
  cluster.reboot([2], offsetMs);
  const early = cluster.read(2, "plain/before0").status;
  ensure(early === 503, `the first read after the boot gets ${early}`);
  cluster.run(key === undefined ? NOTICED_MS : 35_000);
  cluster.writeAll(0, "session", SESSION);
  for (let i = 0; i < 3; i++) cluster.write(0, "large", `film${i}`, SESSION);
  for (let i = 0; i < 8; i++) {
    cluster.write(0, "strong", `lease${i}`, LEASE);
    const { status } = cluster.attempt(1, "strong", `lease${i}`, LEASE);
    ensure(status === 412, `a second client gets ${status} for a lease that is held`);
  }
  cluster.expectValues(1);
  expectOutOfService(cluster, 2, offset);
  const skewMs = 1000 * cluster.metric(2, "hutch_clock_skew_seconds");
  ensure(Math.abs(skewMs - offsetMs) < 1000, `the metric shows an offset of ${skewMs} ms`);
  const finding = cluster.findings(0, "clock-wrong");
  ensure(finding.includes(`n3 is ${offset}`), `the finding is "${finding}"`);
  // A compaction must not drop the values that the wrong clock takes for expired.
  const { store } = cluster.sim.node(2).inside;
  cluster.sim.world.runUntil(store.flush().then(() => store.compact()));

  cluster.setClock(2, 0);
  expectInService(cluster);
  ensure(cluster.findings(0, "clock-wrong") === "", "the finding stays");
  ensure(!cluster.logged(2, "hybrid_clock_set_back"), "the wrong clock has given a timestamp");
  const { text } = cluster.read(2, "plain/before0", { "X-Consistency": "ONE" });
  ensure(text === cluster.values.get("plain/before0"), "the node has dropped a live value");
  cluster.writeAll(2, "after");
}

/** Of four nodes, one is down. A member whose leave the booting node has missed is just as silent. */
function bootsWrongBesideDeadNode(): void {
  for (const offsetMs of [2 * HOUR_MS, -2 * HOUR_MS])
    for (const options of [{}, { key: CLUSTER_KEY }]) {
      const cluster = new ClockedCluster("half", { nodes: 4, ...options });
      cluster.writeAll(0, "before", SESSION, 4);
      cluster.sim.crash(3);
      cluster.reboot([2], offsetMs);
      cluster.run(NOTICED_MS);
      expectOutOfService(cluster, 2, offsetMs > 0 ? "ahead" : "behind");
      ensure(cluster.isReady(0) && cluster.isReady(1), "a node with a right clock is not ready");
      cluster.setClock(2, 0);
      cluster.sim.restart(3);
      expectInService(cluster);
    }
}

function twoAgainstTwo(): void {
  const cluster = new ClockedCluster("tie", { nodes: 4 });
  for (const index of [2, 3]) cluster.setClock(index, -2 * HOUR_MS);
  cluster.run(NOTICED_MS);
  for (const index of cluster.sim.present)
    ensure(!cluster.logged(index, "clock_wrong"), `n${index + 1} is outvoted in a tie`);
}

/** The two wrong clocks are half of the nodes, and outvote a right one for as long as the other is down. */
function tieReturns(): void {
  for (const offsetMs of [2 * HOUR_MS, -2 * HOUR_MS]) {
    const cluster = new ClockedCluster("tie returns", { nodes: 4 });
    cluster.sim.crash(0);
    for (const index of [2, 3]) cluster.setClock(index, offsetMs);
    cluster.run(35_000);
    ensure(cluster.logged(1, "clock_wrong"), "the right node is not outvoted");
    cluster.sim.restart(0);
    cluster.run(3 * NOTICED_MS);
    ensure(cluster.isReady(1), "the right node stays out of service");
    for (const index of [2, 3]) cluster.setClock(index, 0);
    cluster.rest();
    for (const via of cluster.sim.present) cluster.writeAll(via, "k");
    expectInService(cluster);
  }
}

function correctedByRestart(): void {
  const cluster = new ClockedCluster("restart");
  cluster.reboot([2], 2 * HOUR_MS);
  cluster.run(NOTICED_MS);
  for (const kind of SMALL_KINDS) cluster.attempt(2, kind, "direct");
  cluster.writeAll(0, "k");
  cluster.write(0, "large", "film");
  cluster.reboot([2], 0);
  cluster.rest();
  for (const via of ALL) cluster.writeAll(via, "k");
  cluster.write(2, "large", "film");
  expectInService(cluster);
  expectNoLead(cluster, 2);
}

function stepsWhileRunning(offsetMs: number, offset: string): void {
  const cluster = new ClockedCluster("step");
  cluster.writeAll(0, "before", SESSION, 4);
  cluster.setClock(2, offsetMs);
  cluster.run(NOTICED_MS);
  expectOutOfService(cluster, 2, offset);
  // Without a majority, a step forward is accepted after a minute.
  cluster.run(70_000);
  expectOutOfService(cluster, 2, offset);
  cluster.writeAll(0, "during", SESSION);
  cluster.setClock(2, 0);
  expectInService(cluster);
  expectNoLead(cluster, 2);
}

/** A hint that was dated ahead would not hold back the horizon, and one that was dated behind would expire at once. */
function hintsOnWrongNode(): void {
  const cluster = new ClockedCluster("hints", { nodes: 5 });
  const { sim } = cluster;
  cluster.reboot([2], 3 * DAY_MS);
  sim.crash(4);
  cluster.run(10_000);
  for (let i = 0; i < 40; i++) cluster.write(0, "plain", `k${i}`);
  const oldest = sim.clusterOf(2).local.data.hints.oldest();
  ensure(oldest !== undefined, "the node with the wrong clock holds no hint");
  const aheadMs = oldest!.storedAtMs - sim.machines[0]!.clock.wallMs();
  ensure(aheadMs < 1000, `a hint is dated ${aheadMs} ms ahead`);
}

function allStepForward(): void {
  const cluster = new ClockedCluster("all forward");
  for (const index of ALL) cluster.setClock(index, 2 * HOUR_MS);
  cluster.run(NOTICED_MS);
  cluster.rest();
  for (const via of ALL) cluster.writeAll(via, "k", {}, 4);
}

function driftsAway(): void {
  const cluster = new ClockedCluster("drift", { flags: { driftMaxMs: "1s" } });
  cluster.sim.machines[2]!.clock.setDrift(-20_000);
  cluster.run(100_000);
  expectOutOfService(cluster, 2, "seconds behind");
}

/** The messages of a paused node wait for seconds, and those of a far one for most of a second. */
function delaysAreNoSkew(): void {
  const cluster = new ClockedCluster("delay", { flags: { driftMaxMs: "100ms" } });
  const { machines, world } = cluster.sim;
  const delay = (delayMs: number): void => {
    for (const other of ["n1", "n2"]) world.network.path(other, "n3").faults = { delayMs };
  };
  delay(400);
  cluster.reboot([2], 0);
  cluster.run(35_000);
  for (let beforeMs = 0; beforeMs < 700; beforeMs += 100) {
    // A small step prompts a comparison, during which the process is paused.
    cluster.setClock(2, beforeMs % 200 === 0 ? 60 : 0);
    cluster.run(beforeMs);
    machines[2]!.pause(5000);
    cluster.run(10_000);
  }
  for (const index of ALL) ensure(!cluster.logged(index, "clock_wrong"), "a delay counts as skew");
}

function noMajority(): void {
  const cluster = new ClockedCluster("two", { nodes: 2 });
  cluster.reboot([1], -2 * HOUR_MS);
  cluster.run(NOTICED_MS);
  for (const index of [0, 1]) {
    ensure(cluster.isReady(index), `n${index + 1} of two nodes is out of service`);
    ensure(cluster.logged(index, "clocks_differ"), `n${index + 1} does not warn`);
    ensure(cluster.metric(index, "hutch_clock_skew_seconds") !== 0, "no metric shows the skew");
  }
  const finding = cluster.findings(0, "clocks-differ");
  ensure(finding.includes("n2 is 2.0 hours behind that of n1"), `the finding is "${finding}"`);
}

/** The node already serves when the third one returns, so no catch-up compares the clocks. */
function decidingNodeReturns(): void {
  const cluster = new ClockedCluster("returns");
  const { sim } = cluster;
  const deciding = sim.clusterOf(1).local.id;
  cluster.write(0, "plain", "brief", { "X-TTL": "1" });
  const heal = sim.cutOff([1]);
  cluster.run(10_000);
  cluster.reboot([2], -HOUR_MS);
  const { local } = sim.clusterOf(2);
  const servesWithout = (): boolean => sim.isServing(2) && !local.view.isUp(deciding);
  sim.waitFor("the node serves without the third", servesWithout, 30_000);
  ensure(!local.time.trusted.isOutvoted, "one of two peers has outvoted the node");
  heal();
  for (let waitedMs = 0; waitedMs < 10_000 && !local.view.isUp(deciding); waitedMs++)
    cluster.run(1);
  const { status } = cluster.read(2, "plain/brief");
  ensure(status === 503, `a node that hears all others responds with ${status}`);
  cluster.run(NOTICED_MS);
  expectOutOfService(cluster, 2, "behind");
}

/** The comparison at the start reaches one of two peers. */
function hearsDecidingNodeLate(): void {
  const cluster = new ClockedCluster("late");
  const { sim } = cluster;
  cluster.write(0, "plain", "brief", { "X-TTL": "1" });
  cluster.run(5000);
  const heal = sim.world.network.partition(["n2"], ["n3"]);
  sim.after(900, heal);
  cluster.reboot([2], -HOUR_MS);
  ensure(cluster.logged(2, "clocks_differ"), "the comparison at the start has a verdict");
  cluster.run(20);
  for (let step = 0; step < 100; step++) {
    const { status } = cluster.read(2, "plain/brief");
    ensure(status === 503, `a node that hears all others responds with ${status}`);
    cluster.run(10);
  }
  expectOutOfService(cluster, 2, "behind");
}

/** Gossip shows the deciding node all the time, and the catch-up is the first to reach it with a call. */
function callsDecidingNodeLate(): void {
  const cluster = new ClockedCluster("called late");
  const { sim } = cluster;
  sim.world.runUntil(sim.stop(2));
  const heal = raiseFirewall(sim.world.network, "n3", ["n2"], ["calls in", "calls out"]);
  cluster.boot([2], 2 * HOUR_MS);
  cluster.run(300);
  ensure(cluster.logged(2, "clocks_differ"), "the comparison at the start has a verdict");
  heal();
  for (let waitedMs = 0; waitedMs < 10_000 && !cluster.logged(2, "clock_wrong"); waitedMs += 5) {
    ensure(!sim.isServing(2), "a node that has reached all others serves with a wrong clock");
    cluster.run(5);
  }
  expectOutOfService(cluster, 2, "ahead");
}

/** A read is admitted just before the deciding node is heard. */
function disputeBeginsDuringRead(): void {
  const cluster = new ClockedCluster("during");
  cluster.write(0, "plain", "brief", { "X-TTL": "100" });
  cluster.write(0, "plain", "lasting");
  const { trusted } = cluster.sim.clusterOf(2).local.time;
  const admit = trusted.expectNotOutvoted.bind(trusted);
  trusted.expectNotOutvoted = () => {
    admit();
    trusted.awaitsVerdict = true;
  };
  const expected = { "plain/brief": 503, "plain?prefix=brief": 503, "plain/lasting": 200 };
  for (const [path, wanted] of Object.entries(expected)) {
    const { status } = cluster.read(2, path);
    ensure(status === wanted, `a read of ${path} gets ${status}`);
    trusted.awaitsVerdict = false;
  }
}

/** A time that goes forward leaves the export right, as of its start. */
function outvotedDuringExport(): void {
  for (const [correctionMs, wanted] of [
    [HOUR_MS, "whole"],
    [-HOUR_MS, "clock-skew"],
  ] as const) {
    const cluster = new ClockedCluster("export");
    cluster.write(0, "plain", "session", SESSION);
    const { local, clients } = cluster.sim.clusterOf(2);
    const keys = clients.listings.export("plain", EMPTY_BYTES)[Symbol.asyncIterator]();
    ensure(!cluster.sim.world.runUntil(keys.next()).done, "the export is empty");
    local.time.trusted.overrule(local.nowMs() + correctionMs);
    const rest = keys.next().then(
      ({ done }) => (done ? "whole" : "too long"),
      ({ code }) => code,
    );
    const outcome = cluster.sim.world.runUntil(rest);
    ensure(
      outcome === wanted,
      `after a correction of ${correctionMs} ms, the export is ${outcome}`,
    );
  }
}

/** The marker keeps the time of the point's beginning, also after that clock was corrected. */
function outvotedDuringPoint(): void {
  for (const [aheadMs, wanted] of [
    [0, "1 live"],
    [DAY_MS, "clock-skew"],
  ] as const) {
    const cluster = new ClockedCluster("point");
    const { world } = cluster.sim;
    const { local, clients } = cluster.sim.clusterOf(2);
    const previous = world.runUntil(clients.points.begin("")).marker;
    cluster.write(0, "plain", "session", SESSION);
    const begun = world.runUntil(clients.points.begin(previous)).marker;
    const positions = POSITIONS.decode(fromBase64url(begun)!);
    const marker = base64url(POSITIONS.encode({ ...positions, beganMs: local.nowMs() + aheadMs }));
    for (const index of [2, 0]) {
      const page = cluster.sim.clusterOf(index).clients.points.page("plain", marker, EMPTY_BYTES);
      const outcome = world.runUntil(
        page.then(
          ({ head }) => `${head.keys} live`,
          ({ code }) => code,
        ),
      );
      ensure(outcome === wanted, `a point that began ${aheadMs} ms ahead gives ${outcome}`);
    }
  }
}

/** The node acknowledges writes with a clock that is ahead, while it hears no peer. */
function ceilingInTheFuture(isRestarted: boolean): void {
  const cluster = new ClockedCluster("ceiling");
  const kinds = ["plain", "lww", "crdt"] as const;
  for (const kind of kinds) cluster.write(0, kind, "old");
  cluster.run(1000);
  const heal = cluster.sim.world.network.partition(["n1", "n2"], ["n3"]);
  cluster.reboot([2], 3 * DAY_MS);
  cluster.run(15_000);
  ensure(cluster.isReady(2), "a node that hears no peer is not available");
  for (const kind of kinds)
    for (const key of ["old", "new0", "new1", "new2", "new3"])
      cluster.write(2, kind, key, { "X-Consistency": "ONE" });
  if (isRestarted) cluster.reboot([2], 0);
  heal();
  cluster.run(10_000);
  if (!isRestarted) expectOutOfService(cluster, 2, "3.0 days ahead of");
  cluster.setClock(2, 0);
  expectInService(cluster);
  for (const via of ALL) {
    cluster.writeAll(via, "new");
    for (const kind of kinds) cluster.write(via, kind, "old");
  }
  expectInService(cluster);
  for (const index of ALL) expectNoLead(cluster, index);
}

/** All nodes run on one machine, whose clock was ahead. Some of them have missed the last writes. */
function allSetBack(isRestarted: boolean): void {
  const nodes = 5;
  const cluster = new ClockedCluster("laptop", { nodes });
  const all = cluster.sim.present;
  const setAll = (offsetMs: number): void => {
    if (isRestarted) cluster.reboot(all, offsetMs);
    else for (const index of all) cluster.setClock(index, offsetMs);
    cluster.run(NOTICED_MS);
    cluster.rest();
  };
  setAll(2 * HOUR_MS);
  cluster.writeAll(0, "k");
  cluster.run(60_000);
  cluster.write(0, "lww", "last");
  setAll(0);
  for (const via of all) cluster.writeAll(via, "k");
  for (const via of all) cluster.write(via, "lww", "last");
  cluster.write(1, "large", "film");
  cluster.write(0, "plain", "short", { "X-TTL": "2s" });
  cluster.values.delete("plain/short");
  const leadMs = cluster.leadMs(0);
  const startMs = cluster.sim.nowMs;
  for (let second = 0; second < 60; second++) {
    cluster.write(second % nodes, "lww", `k${second % 8}`);
    cluster.run(1000);
  }
  ensure(cluster.read(0, "plain/short").status === 404, "a value does not expire");
  const speed = 1 + (cluster.leadMs(0) - leadMs) / (cluster.sim.nowMs - startMs);
  ensure(speed > 0.4 && speed < 0.6, `the hybrid clock runs at ${speed} times the real time`);
  // A change of a bucket has to win over its creation, which lies in the future.
  const init = { method: "PATCH", body: '{"ttl":600}' };
  ensure(cluster.sim.request(1, "/v1/buckets/lww", init).status === 200, "a bucket cannot change");
  expectInService(cluster);
}

/** Each state is within drift-max of the one before it, as two nodes would send them to push each other forward. */
function noLadder(): void {
  const cluster = new ClockedCluster("ladder");
  const [one, other] = [0, 1].map((index) => cluster.sim.clusterOf(index).local.data.replica);
  const stepHlc = 4000 * HLC_STEPS_PER_MS;
  for (let step = 0; step < 100; step++) {
    one!.observe(other!.clock.last + stepHlc);
    other!.observe(one!.clock.last + stepHlc);
  }
  expectNoLead(cluster, 0);
}

/** Two of eighteen nodes are wrong, and each node compares with only eight. */
function largeCluster(): void {
  const cluster = new ClockedCluster("eighteen", { nodes: 18 });
  cluster.reboot([3, 7], -DAY_MS * 2);
  cluster.run(NOTICED_MS);
  for (const index of cluster.sim.present)
    if (index === 3 || index === 7) expectOutOfService(cluster, index, "2.0 days behind");
    else ensure(cluster.isReady(index), `n${index + 1} is out of service`);
}

function linked(offsetMs: number): void {
  const clusters = new LinkedClusters("clocks/linked").link();
  const [eu, us] = [clusters.sides[0]!, clusters.sides[1]!];
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  const exchange = (round: string): void => {
    for (const [from, to] of [
      [eu, us],
      [us, eu],
    ] as const) {
      const value = `${round} ${from.names[0]}`;
      for (const key of keys)
        ensure(clusters.put(from, key, value, SESSION).status === 204, `a write of ${key} fails`);
      const hasArrived = (): boolean => keys.every((key) => clusters.get(to, key).text === value);
      to.waitFor(`the writes of ${value} arrive`, hasArrived, 60_000);
    }
  };
  for (const stepMs of [offsetMs, -offsetMs]) {
    clusters.world.runUntil(eu.stop(2));
    eu.machines[2]!.clock.step(stepMs);
    eu.restart(2);
    clusters.world.run(NOTICED_MS);
    exchange(`${stepMs}`);
  }
}

/** The skew is within drift-max. Once, the other nodes restart after the response, and must not forget the job's time. */
function deletionOnNodeAhead(): void {
  const offsetMs = 3000;
  const cluster = new ClockedCluster("deletion");
  cluster.setClock(0, offsetMs);
  cluster.run(NOTICED_MS);
  for (const kind of [...SMALL_KINDS, "large"] as const) {
    const keys = Array.from({ length: kind === "large" ? 2 : 8 }, (_, i) => i);
    for (const i of keys) cluster.write(1, kind, `job/before${i}`);
    // The hybrid clocks run apart again after the last message.
    cluster.run(5000);
    const path = `/v1/deletions/${kind}?prefix=job/`;
    const job = cluster.sim.request(0, path, { method: "POST" }).headers.get("Location")!;
    // The job must not list the keys before the later ones are there.
    cluster.sim.crash(0);
    if (kind === "lww") cluster.reboot([1, 2], 0);
    cluster.run(1000);
    for (const i of keys) {
      cluster.values.delete(`${kind}/job/before${i}`);
      const isWritten = (): boolean => cluster.attempt(1, kind, `job/after${i}`).status < 300;
      cluster.sim.waitFor("a write succeeds", isWritten, 10_000);
    }
    cluster.boot([0], offsetMs);
    const isDone = (): boolean => cluster.sim.request(0, job).text.includes('"state":"done"');
    cluster.sim.waitFor("the deletion is done", isDone, 60_000);
    for (const i of keys)
      ensure(cluster.read(1, `${kind}/job/before${i}`).status === 404, `${kind}: a key survives`);
    cluster.expectValues(1);
  }
}

/** With one replica, the node of the job has seen none of the timestamps of most keys. */
function deletionOnNodeBehind(): void {
  const cluster = new ClockedCluster("unseen", {}, { n: 1 });
  cluster.setClock(0, -3000);
  for (const kind of [...SMALL_KINDS, "large"] as const) {
    cluster.run(5000);
    const keys = Array.from({ length: kind === "large" ? 3 : 8 }, (_, i) => `job/${i}`);
    for (const key of keys) cluster.write(1, kind, key);
    cluster.sim.request(0, `/v1/deletions/${kind}?prefix=job/`, { method: "POST" });
    cluster.run(5000);
    for (const key of keys)
      ensure(cluster.read(1, `${kind}/${key}`).status === 404, `${kind}/${key} survives`);
  }
}

/** The read is admitted, and the dispute begins as it asks another replica for a value with an expiry. */
function disputeDuringRead(): void {
  const cluster = new ScriptedCluster(3);
  const [{ index, local }] = cluster.walk("k");
  const init = { method: "PUT", body: "v", headers: { "X-TTL": "60", "X-Consistency": "ALL" } };
  cluster.sim.request(index, "/v1/kv/demo/k", init);
  cluster.intercept = ({ request }) => {
    if (request.kind === "read" && !local.time.trusted.awaitsVerdict)
      Object.defineProperty(local.time.trusted, "awaitsVerdict", {
        get: () => true,
        set() {},
      });
    return undefined;
  };
  const { status, text } = cluster.sim.request(index, "/v1/kv/demo/k");
  if (!text.includes("clock-skew")) throw new Error(`the read gets HTTP ${status}: ${text}`);
}

export const WRONG_CLOCK_SCENARIOS: Readonly<Record<string, () => void>> = {
  "a node boots two hours behind": () => bootsWrong(-2 * HOUR_MS, "2.0 hours behind"),
  "a node boots three days ahead": () => bootsWrong(3 * DAY_MS, "3.0 days ahead of"),
  "a node with a cluster key boots two hours ahead": () =>
    bootsWrong(2 * HOUR_MS, "2.0 hours ahead of", CLUSTER_KEY),
  "a node that was two hours ahead is corrected and restarted": correctedByRestart,
  "two of four nodes outvote a third while the fourth is down": bootsWrongBesideDeadNode,
  "two of four nodes do not outvote the other two": twoAgainstTwo,
  "a clock steps forward and back": () => stepsWhileRunning(2 * HOUR_MS, "2.0 hours ahead of"),
  "a clock steps back and forward": () => stepsWhileRunning(-2 * HOUR_MS, "2.0 hours behind"),
  "all clocks step forward, and writes do not wait a minute": allStepForward,
  "a clock drifts away": driftsAway,
  "delays and pauses are no skew": delaysAreNoSkew,
  "two nodes that disagree go on and warn": noMajority,
  "a node with a ceiling in the future restarts": () => ceilingInTheFuture(true),
  "a node with a ceiling in the future meets the majority": () => ceilingInTheFuture(false),
  "all clocks are set back between two starts": () => allSetBack(true),
  "all clocks are set back while the nodes run": () => allSetBack(false),
  "nodes cannot push each other's clocks forward": noLadder,
  "a sample stands for the majority of eighteen": largeCluster,
  "a node of a linked cluster boots two hours behind": () => linked(-2 * HOUR_MS),
  "a node of a linked cluster boots two hours ahead": () => linked(2 * HOUR_MS),
  "the node of a deletion by prefix is 3 s ahead": deletionOnNodeAhead,
  "the node of a deletion by prefix is 3 s behind": deletionOnNodeBehind,
  "a node with a wrong clock dates its hints by the majority's time": hintsOnWrongNode,
  "a node that half of the nodes have outvoted serves again in a tie": tieReturns,
  "a node boots an hour behind, and hears the deciding node late": hearsDecidingNodeLate,
  "a node boots two hours ahead, and its catch-up reaches the deciding node": callsDecidingNodeLate,
  "a dispute about the clock begins during a read": disputeBeginsDuringRead,
  "a node is outvoted during an export": outvotedDuringExport,
  "a node serves an hour behind, and the deciding node returns": decidingNodeReturns,
  "a dispute begins while a read runs": disputeDuringRead,
  "a recovery point has begun with a clock that was ahead": outvotedDuringPoint,
};
