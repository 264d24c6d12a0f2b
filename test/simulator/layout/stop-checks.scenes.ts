/** `GET /v1/cluster/can-stop` in simulated clusters. Each scenario throws if a verdict is wrong. */
import { deepStrictEqual, ok } from "node:assert";
import type { FindingsReport } from "../../../src/administration/findings.ts";
import type { StopVerdict, TransferSummary } from "../../../src/administration/reports.ts";
import { messageOf } from "../../../src/base/errors.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const WAIT_MS = 120_000;

export function sendJson(cluster: SimCluster, method: string, path: string, body: object) {
  const headers = { "Content-Type": "application/json" };
  return cluster.request(0, path, { method, headers, body: JSON.stringify(body) });
}

function setBucket(cluster: SimCluster, name: string, properties: object): void {
  const { status, text } = sendJson(cluster, "PUT", `/v1/buckets/${name}`, properties);
  ok(status < 300, text);
  cluster.quiesce();
}

function verdictOn(cluster: SimCluster, nodes: string): StopVerdict {
  return cluster.json(0, `/v1/cluster/can-stop?nodes=${nodes}`);
}

function expectWait(cluster: SimCluster, nodes: string, wanted: readonly string[]): void {
  const { canStop, waitingFor } = verdictOn(cluster, nodes);
  deepStrictEqual({ canStop, waitingFor }, { canStop: wanted.length === 0, waitingFor: wanted });
}

/** The summary and the findings agree that the replicas of these nodes are missing. */
function expectMissing(cluster: SimCluster, nodes: readonly string[]): TransferSummary {
  const { findings } = cluster.json<FindingsReport>(0, "/v1/cluster/findings");
  deepStrictEqual(findings.find(({ code }) => code === "replicas-missing")?.nodes ?? [], nodes);
  const summary = cluster.json<TransferSummary>(0, "/v1/cluster/transfer");
  deepStrictEqual(summary.incompletePartitions > 0, nodes.length > 0);
  return summary;
}

/** Adds a node, and keeps n2 from finishing its handover until `meanwhile` has run. */
function whileAdding(cluster: SimCluster, replace: string, meanwhile: () => void): void {
  const { handover } = cluster.clusterOf(1).ring;
  const run = handover.run.bind(handover);
  handover.run = async () => false;
  cluster.add({ replace });
  cluster.waitFor("the change", () => cluster.clusterOf(0).view.isChanging, WAIT_MS);
  pass(cluster, 10_000);
  meanwhile();
  handover.run = run;
  cluster.quiesce();
}

function pass(cluster: SimCluster, ms: number): void {
  const endMs = cluster.nowMs + ms;
  cluster.waitFor("some time", () => cluster.nowMs >= endMs, WAIT_MS);
}

export const STOP_SCENARIOS: Readonly<Record<string, (cluster: SimCluster) => void>> = {
  "a stopped node does not count, even before gossip knows"(cluster) {
    expectWait(cluster, "n1", []);
    ok(!verdictOn(cluster, "n1,n2").canStop);
    cluster.powerLoss(2);
    expectWait(cluster, "n1", ["n3"]);
    pass(cluster, 30_000);
    expectWait(cluster, "n2", ["n3"]);
    expectWait(cluster, "n3", []);
  },

  "the only node that reaches both others has to stay"(cluster) {
    const { network } = cluster.world;
    for (const cut of [() => network.partition(["n2"], ["n3"]), () => network.block("n3", "n2")]) {
      const heal = cut();
      for (const waitMs of [0, 20_000]) {
        pass(cluster, waitMs);
        const { canStop, disconnected } = verdictOn(cluster, "n1");
        deepStrictEqual({ canStop, disconnected }, { canStop: false, disconnected: ["n2", "n3"] });
        expectWait(cluster, "n2", []);
      }
      heal();
      pass(cluster, 20_000);
      expectWait(cluster, "n1", []);
    }
  },

  "a draining node does not count"(cluster) {
    cluster.request(1, "/v1/admin/drain", { method: "POST" });
    expectWait(cluster, "n1", ["n2"]);
    expectWait(cluster, "n2", []);
  },

  "a replacement counts only after the handover"(cluster) {
    cluster.destroy(2);
    whileAdding(cluster, "n3", () => {
      deepStrictEqual(cluster.request(3, "/readyz").status, 200);
      expectWait(cluster, "n1", ["n3"]);
      expectWait(cluster, "n4", []);
      ok(expectMissing(cluster, ["n3"]).handover);
    });
    expectWait(cluster, "n1", []);
    ok(!expectMissing(cluster, []).handover);
  },

  "a healthy join holds up no stop, but the new layout needs its quorums too"(cluster) {
    whileAdding(cluster, "", () => {
      expectWait(cluster, "n1", []);
      ok(expectMissing(cluster, []).handover);
      cluster.crash(3);
      expectWait(cluster, "n1", ["n4"]);
      cluster.restart(3);
    });
  },

  "a node that catches up does not count, and shows its progress"(cluster) {
    const { antiEntropy, local } = cluster.clusterOf(2);
    const catchUp = antiEntropy.catchUp.bind(antiEntropy);
    const trees = (antiEntropy.catchingUp = { done: 0, total: 100 });
    antiEntropy.catchUp = async () => false;
    local.data.state.lost("unsynced-crash");
    for (; trees.done < 20; trees.done++) pass(cluster, 1000);
    expectWait(cluster, "n1", ["n3"]);
    const { node, secondsLeft = 0 } = expectMissing(cluster, ["n3"]).catchUps[0]!;
    ok(node === "n3" && secondsLeft > 60 && secondsLeft < 110, `${node}: ${secondsLeft} s`);
    antiEntropy.catchUp = catchUp;
    cluster.quiesce();
    expectWait(cluster, "n1", []);
  },

  "buckets without a spare replica are named, and hold up nothing"(cluster) {
    const buckets = {
      all: { consistency: "ALL" },
      cache: { cache: { bytesMax: "1MiB" } },
      large: { valueBytesMax: "64MiB" },
      lww: { conflicts: "lww" },
      pair: { n: 2 },
      relaxed: { n: 2, consistency: "ONE" },
      single: { n: 1 },
      strong: { strong: true },
    };
    for (const [name, properties] of Object.entries(buckets)) setBucket(cluster, name, properties);
    expectWait(cluster, "n1", []);
    deepStrictEqual(verdictOn(cluster, "n1").bucketsWithoutSpare, [
      "all",
      "cache",
      "pair",
      "single",
    ]);
  },

  "a replica that may not vote does not count for strong buckets"(cluster) {
    const { terms } = cluster.clusterOf(2).local.data;
    terms.isSilent = true;
    expectWait(cluster, "n1", []);
    terms.isSilent = false;
    setBucket(cluster, "strong", { strong: true });
    terms.isSilent = true;
    expectWait(cluster, "n1", ["n3"]);
  },
};

/** Returns the first failure, or "". */
export function runStopChecks(seed: number): string {
  for (const [name, scenario] of Object.entries(STOP_SCENARIOS))
    try {
      scenario(new SimCluster(seed, { nodes: 3 }).form());
    } catch (thrown) {
      return `${name}: ${messageOf(thrown)}`;
    }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "stop checks": (seed) => runStopChecks(seed),
};
