/** One slow node of three, in virtual time (docs/decisions/slow-nodes.md). */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { NodeSummary } from "../../src/quorum/administration.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { TROUBLES, runSlowNode } from "../support/slow-node-run.ts";

setDefaultTimeout(120_000);

test.each(freshSeeds(TROUBLES.length).map((seed, at) => [TROUBLES[at]!, seed] as const))(
  "%s: the p99 through the other nodes is at most twice the calm one, and counts stay exact: seed %d",
  (trouble, seed) => expect(runSlowNode(seed, trouble)).toBe(""),
);

function withSlowDisks(...slow: number[]) {
  const cluster = new SimCluster(`slow disks ${slow}`, { nodes: 3 }).form();
  for (const index of slow)
    cluster.machines[index]!.disk.faults.syncDelayMs = { min: 80, max: 120 };
  const write = (node: number, at: number) =>
    cluster.request(node, "/redis/app", { method: "POST", body: `["INCR","k${at}"]` }).status;
  for (let at = 0; at < 120; at++) {
    expect(write(at % 3, at)).toBe(200);
    cluster.world.run(30);
  }
  const aside = [0, 1, 2].filter((index) =>
    cluster.clusterOf(index).local.aside.has(cluster.clusterOf(index).local.id),
  );
  return { cluster, write, aside };
}

test("where all nodes are slow, none stands aside", () => {
  expect(withSlowDisks(0, 1, 2).aside).toEqual([]);
});

test("every node names the slow one, also while that does not answer, and until it has recovered", () => {
  const { cluster } = withSlowDisks(2);
  const slowAt = (node: number) =>
    cluster
      .json<{ nodes: NodeSummary[] }>(node, "/v1/cluster/nodes")
      .nodes.filter((own) => own.slow);
  for (const node of [0, 1, 2]) {
    expect(slowAt(node)).toMatchObject([{ id: "n3", state: "up" }]);
    expect(slowAt(node)[0]!.delayMs).toBeGreaterThanOrEqual(80);
  }
  cluster.machines[2]!.pause(400);
  expect(slowAt(0).map(({ id, delayMs }) => [id, delayMs])).toEqual([["n3", undefined]]);
  cluster.machines[2]!.disk.faults.syncDelayMs = { min: 0.2, max: 2 };
  cluster.world.run(28_000);
  expect([0, 1, 2].flatMap(slowAt)).toEqual([]);
});

test("a node that stands aside mints the keys of which it is the only replica", () => {
  const { cluster, write, aside } = withSlowDisks(2);
  expect(aside).toEqual([2]);
  cluster.request(0, "/v1/buckets/single", { method: "PUT", body: `{"n":1}` });
  for (let at = 0; at < 12; at++)
    expect(
      cluster.request(at % 3, `/v1/kv/single/k${at}`, { method: "PUT", body: "x" }).status,
    ).toBe(204);
  cluster.crash(0);
  cluster.world.run(3000);
  for (let at = 0; at < 12; at++) expect(write(1 + (at % 2), at)).toBe(200);
});
