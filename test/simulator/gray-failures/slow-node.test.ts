/** One slow node of three, in virtual time (docs/internals/decisions/failures.md#slow-nodes). */
import { expect, spyOn, test } from "bun:test";
import type { NodeSummary } from "../../../src/administration/reports.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { clientBeside } from "../../support/client-beside.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { TROUBLES, runSlowNode } from "./slow-node.scenes.ts";
import { withOrdinary } from "../../support/sim-requests.ts";

test.each(freshSeeds(TROUBLES.length).map((seed, at) => [TROUBLES[at]!, seed] as const))(
  "%s: the p99 through the other nodes is at most twice the calm one, and counts stay exact: seed %d",
  (trouble, seed) => expect(runSlowNode(seed, trouble)).toBe(""),
);

function withSlowDisks(...slow: number[]) {
  const cluster = withOrdinary(new SimCluster(`slow disks ${slow}`, { nodes: 3 }).form(), "app");
  for (const index of slow)
    cluster.machines[index]!.disk.faults.syncDelayMs = { min: 80, max: 120 };
  const write = (node: number, at: number) =>
    cluster.request(node, "/redis/app", { method: "POST", body: `["INCR","k${at}"]` }).status;
  for (let at = 0; at < 120; at++) {
    expect(write(at % 3, at)).toBe(200);
    cluster.world.run(30);
  }
  const aside = [0, 1, 2].filter((index) =>
    cluster.clusterOf(index).local.cluster.aside.has(cluster.clusterOf(index).local.id),
  );
  return { cluster, write, aside };
}

test("a strong read that races with a write does not wait for the slow disk", () => {
  const { cluster, aside } = withSlowDisks(2);
  expect(aside).toEqual([2]);
  cluster.request(0, "/v1/buckets/strong", { method: "PUT", body: `{"strong":true}` });
  const timed = async (node: number, init: RequestInit, waitMs = 0) => {
    await cluster.sleep(waitMs);
    const startMs = cluster.nowMs;
    expect(await cluster.send(node, "/v1/kv/strong/k", init)).toHaveProperty("status");
    return cluster.nowMs - startMs;
  };
  cluster.world.run(500);
  cluster.world.runUntil(timed(0, { method: "PUT", body: "first" }));
  const readMs = Array.from({ length: 60 }, (_, at) => {
    const reads = [0, 1].map((node) => timed(node, {}, (at % 20) / 20));
    const write = timed(at % 2, { method: "PUT", body: `${at}` });
    return cluster.world.runUntil(Promise.all([write, ...reads])).slice(1);
  });
  expect(Math.max(...readMs.flat())).toBeLessThan(20);
});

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

test("where all replicas of a key stand aside, unknown to each other, the first one coordinates", () => {
  const cluster = new SimCluster("two aside", { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/pair", { method: "PUT", body: `{"n":2,"strong":false}` });
  cluster.world.run(1000);
  for (const index of [1, 2]) {
    const { id } = cluster.clusterOf(index).local;
    const { aside } = cluster.clusterOf(index).local.cluster;
    aside.set(id, { untilMs: Infinity });
  }
  for (let key = 0; key < 20; key++) {
    const counts = [0, 1, 2].map((node) =>
      JSON.parse(
        cluster.request(node, "/redis/pair", { method: "POST", body: `["INCR","k${key}"]` }).text,
      ),
    );
    expect(counts).toEqual([{ result: 1 }, { result: 2 }, { result: 3 }]);
  }
});

test("the lease of a node ends with its restart, in which it has forgotten it", () => {
  const { cluster } = withSlowDisks(2);
  const { id } = cluster.clusterOf(2).local;
  const holders = () =>
    [0, 1].filter((index) => cluster.clusterOf(index).local.cluster.aside.has(id));
  expect(holders()).toEqual([0, 1]);
  cluster.crash(2);
  cluster.machines[2]!.disk.faults.syncDelayMs = { min: 0.2, max: 2 };
  cluster.restart(2);
  cluster.waitFor("the restart", () => cluster.isStarted(2) && cluster.isServing(2), 5000);
  expect(holders()).toEqual([]);
});

test("a command that outlasts the drain of its node is coordinated by the next replica", () => {
  const cluster = withOrdinary(new SimCluster("late command", { nodes: 3 }).form(), "app");
  const first = cluster.ownersOf("app", "k")[0]!;
  const { id } = cluster.clusterOf(first).local;
  const { aside } = cluster.clusterOf(first).local.cluster;
  const { replica } = cluster.clusterOf(first).local.data;
  const mint = spyOn(replica, "mint");
  const sent = cluster.send(first, "/redis/app", { method: "POST", body: `["INCR","k"]` });
  // The command has begun once it asks what the other replicas hold.
  const { peers } = cluster.clusterOf(first).local;
  const send = peers.send.bind(peers);
  spyOn(peers, "send").mockImplementation((node, request, ...rest) => {
    if (request.kind === "read") aside.set(id, { untilMs: Infinity });
    return send(node, request, ...rest);
  });
  expect(JSON.parse((cluster.world.runUntil(sent) as Answer).text)).toEqual({ result: 1 });
  expect([aside.has(id), mint.mock.calls.length]).toEqual([true, 0]);
});

test("where all replicas stand aside, a PATCH with a key counts once", () => {
  const cluster = new SimCluster("spared", { nodes: 3 }).form();
  for (const index of [0, 1, 2]) {
    const { id, cluster: known } = cluster.clusterOf(index).local;
    known.aside.set(id, { untilMs: Infinity });
  }
  const init = { method: "PATCH", body: `{"increment":1}`, headers: { "Idempotency-Key": "once" } };
  const patch = (node: number) => cluster.request(node, "/v1/kv/counts/k", init);
  expect([0, 1, 2].map((node) => JSON.parse(patch(node).text))).toEqual([1, 1, 1]);
});

test("a node that stands aside coordinates the keys of which it is the only replica", () => {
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

test.each([
  ["PUT", "plain", 204],
  ["PATCH", '{"increment":1}', 504],
])(
  "a %s whose first coordinator is silent goes to a replica that stands aside only if it may be applied twice",
  (method, body, status) => {
    const cluster = new SimCluster("silent beside two aside", { nodes: 5 }).form();
    expect(cluster.request(0, "/v1/kv/b/other", { method, body }).status).toBeLessThan(300);
    const owners = cluster.ownersOf("b", "k");
    const [silent, ...others] = owners;
    for (const index of others) {
      const { id, clock } = cluster.clusterOf(index).local;
      const { aside } = cluster.clusterOf(index).local.cluster;
      aside.set(id, { untilMs: clock.monoMs() + 60_000 });
    }
    cluster.machines[silent].pause(5000);
    const through = cluster.present.find((index) => !owners.includes(index));
    expect(cluster.request(through, "/v1/kv/b/k", { method, body }).status).toBe(status);
  },
);

test.each([{}, { strict: true }, { strong: true }, { cache: { bytesMax: "1MiB" } }])(
  "while four disks of five are slow, every increment and update of two clients counts once: %j",
  (properties) => {
    const cluster = new SimCluster("four slow", { nodes: 5, flags: { preset: "lan" } }).form();
    cluster.request(0, "/v1/buckets/b", { method: "PUT", body: JSON.stringify(properties) });
    const buckets = [0, 1].map((node) => clientBeside(cluster, node).bucket<number>("b"));
    const setSyncs = (ms: number): void => {
      for (const { disk } of cluster.machines.slice(1))
        disk.faults.syncDelayMs = { min: ms, max: ms };
    };
    cluster.after(1000, () => setSyncs(100));
    cluster.after(6000, () => setSyncs(1));
    const calls = Array.from({ length: 300 }, async (_, at) => {
      const bucket = buckets[at % 2]!;
      await cluster.sleep(50 * at);
      await cluster.send(0, `/v1/kv/plain/k${at}`, { method: "PUT", body: "load" });
      if (at % 4 < 2) await bucket.patch(`k${at}`, { increment: 1 });
      else await bucket.update(`k${at}`, (count = 0) => count + 1);
      return bucket.get(`k${at}`);
    });
    const counts = Promise.all(calls.map((call) => call.catch(String)));
    cluster.world.run(8000);
    expect(cluster.clusterOf(0).local.cluster.aside.all).toHaveLength(4);
    expect(new Set(cluster.world.runUntil(counts))).toEqual(new Set([1]));
  },
);
