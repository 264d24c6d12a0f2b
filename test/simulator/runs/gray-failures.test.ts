/** The faults that leave every node alive: each has its effect, and the check of recovery can fail. */
import { expect, test } from "bun:test";
import type { NodeSummary } from "../../../src/administration/reports.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { Nemesis } from "../../../src/simulator/nemesis.ts";
import { type Fault, GRAY_KINDS } from "../../../src/simulator/plan.ts";
import { checkRecovered } from "../../../src/simulator/recovery.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { faultOf } from "../../support/models/arbitrary-plan.ts";
import { fill } from "../../support/sim-requests.ts";
import { runStrongBesideSlowLeader } from "../../strong/strong.scenes.ts";

function struckBy(fault: Pick<Fault, "kind" | "forMs" | "delayMs">): SimCluster {
  const cluster = new SimCluster(fault.kind, { nodes: 3 }).form();
  const nemesis = new Nemesis(cluster, { downAtOnceMax: 1 });
  nemesis.schedule([{ ...fault, when: { atMs: 0 }, nodes: [2, 1], chance: "" }]);
  return cluster;
}

const thirdNodeOf = (cluster: SimCluster): NodeSummary =>
  cluster.json<{ nodes: NodeSummary[] }>(0, "/v1/cluster/nodes").nodes[2]!;

test("a node that stutters stands aside, and has not recovered while that lasts", () => {
  const cluster = struckBy({ kind: "stutter", forMs: 60_000, delayMs: 200 });
  for (let at = 0; at < 80; at++) {
    cluster.request(0, `/v1/kv/app/k${at}`, { method: "PUT", body: "x" });
    cluster.world.run(50);
  }
  expect(thirdNodeOf(cluster).slow).toBe(true);
  expect(checkRecovered(cluster)).toMatchObject([{ message: "n3 still stands aside" }]);
});

test("a flood makes its node refuse requests, and the node recovers", () => {
  const cluster = struckBy({ kind: "flood", forMs: 3000, delayMs: 10 });
  cluster.world.run(8000);
  expect(thirdNodeOf(cluster).refusedLastMinute).toBeGreaterThan(0);
  expect(checkRecovered(cluster)).toEqual([]);
});

test("a flood disturbs its node until the work that it has charged has ended", () => {
  const cluster = new SimCluster("long flood", { nodes: 3 }).form();
  const nemesis = new Nemesis(cluster, { downAtOnceMax: 1 });
  nemesis.schedule([faultOf({ kind: "flood", when: { atMs: 0 }, forMs: 200, delayMs: 1000 })]);
  cluster.world.run(500);
  const stalledMs = cluster.nowMs;
  cluster.world.run(3000);
  const wasDisturbed = (sinceMs: number) => nemesis.troubles.wasDisturbed(0, sinceMs);
  expect([stalledMs, cluster.nowMs].map(wasDisturbed)).toEqual([true, false]);
});

test("a power loss at a later call of the disk does not come once the faults have ended", () => {
  const cluster = new SimCluster("late power loss", { nodes: 3 }).form();
  const nemesis = new Nemesis(cluster, { downAtOnceMax: 1 });
  nemesis.schedule([faultOf({ kind: "torn", when: { atMs: 0 }, calls: 20 })]);
  cluster.world.run(1);
  expect([...nemesis.troubles.held]).toEqual([0]);
  nemesis.end();
  fill(cluster, 30);
  cluster.world.run(500);
  expect([cluster.isUp(0), nemesis.troubles.held.size]).toEqual([true, 0]);
});

test("a cut link parts two nodes, and no others", () => {
  const cluster = struckBy({ kind: "cut link", forMs: 60_000 });
  cluster.world.run(100);
  const readAll = (node: number): number =>
    cluster.request(node, "/v1/kv/app/k", { headers: { "X-Consistency": "ALL" } }).status;
  const hasRelayed = (node: number) => cluster.clusterOf(node).local.cluster.relay.sentCount > 0;
  expect([0, 1, 2].map(readAll)).toEqual([404, 404, 404]);
  expect([0, 1, 2].map(hasRelayed)).toEqual([false, true, true]);
});

test.each(freshSeeds(1))("safety, progress and recovery hold under all of them: seed %d", (seed) =>
  expect(
    runPlan(drawPlan(seed, { features: ["keys"], faults: GRAY_KINDS, changes: [] })).story,
  ).toBe(""),
);

test.each(freshSeeds(1))(
  "strong keys and Redis commands stay linearizable while a leader stands aside: seed %d",
  (seed) => expect(runStrongBesideSlowLeader(seed)).toBe(""),
);
