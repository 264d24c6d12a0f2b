/** One node that is faulty in any way never takes a healthy majority out of service (healthy majority). */
import { expect, test } from "bun:test";
import type { FindingsReport } from "../../../src/administration/findings.ts";
import type { Heard } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { FirewallRule } from "../../../src/simulator/plan.ts";
import {
  FaultyNodeRun,
  runFirewall,
  runHalfOfReplicas,
  runIdleFirewall,
  runLateDns,
  runMoves,
  runRestartBeside,
} from "./faulty-node.scenes.ts";
import { sliced } from "../../support/long-run.ts";

const FIREWALLS: readonly [nodes: number, drops: readonly FirewallRule[]][] = [
  [3, ["datagrams in"]],
  [3, ["calls in"]],
  [3, ["calls out"]],
  [3, ["datagrams out"]],
  [5, ["datagrams in"]],
  [5, ["datagrams out"]],
  [5, ["calls in"]],
  [5, ["calls out"]],
  [5, ["calls in", "datagrams in"]],
];

test.each(sliced([true, false], [true]))(
  "a rolling restart with DNS 30 s late fails no request at the other nodes (writes: %p)",
  (isWriting) => expect(runLateDns(1, isWriting)).toBe(""),
);

test.each(sliced(FIREWALLS, FIREWALLS.slice(0, 3)))(
  "the other nodes serve while one of %d is behind a firewall that drops %p",
  (nodes, drops) => expect(runFirewall(1, nodes, drops)).toBe(""),
);

test("a node that can only call does not stay a cache primary by asking for its hints", () =>
  expect(runFirewall(17, 5, ["datagrams out", "calls in"])).toBe(""));

const HOLDER_FAULTS: readonly [drops: readonly FirewallRule[]][] = [
  [["calls in", "calls out"]],
  [["calls in"]],
  [["calls out"]],
  [["datagrams out"]],
];

test.each(sliced(HOLDER_FAULTS, HOLDER_FAULTS.slice(0, 2)))(
  "a node that restarts catches up without a node that holds its hints and loses %p",
  (drops) => expect(runRestartBeside(1, drops)).toBe(""),
);

test("an idle node that cannot call stops serving, and a restarted one does not wait for it", () =>
  expect(runIdleFirewall(1)).toBe(""));

test("a node catches up without a host that has two of four replicas", () =>
  expect(runHalfOfReplicas(1)).toBe(""));

test("nodes that move one after the other find each other", () =>
  expect(runMoves(1, 1000)).toBe(""));

test("nodes that have moved in two groups find each other, if one seed leads to the other group", () => {
  const cluster = new SimCluster("groups", { nodes: 4 }).form();
  const at = (index: number): string => `127.0.0.1:${7201 + index}`;
  for (const index of cluster.present) cluster.world.runUntil(cluster.stop(index));
  for (const [index, seeds] of [[1, 2], [0], [3], [2]].entries()) {
    cluster.restart(index, { peer: at(index), seeds: seeds.map(at).join() });
    if (index === 1) cluster.world.run(10_000);
  }
  cluster.quiesce(60_000);
  expect(cluster.isSettled()).toBe(true);
});

test("a node that cannot be called is not ready, and every node's findings and reports name it", () => {
  const run = new FaultyNodeRun("findings", 3);
  const { cluster } = run;
  const heal = run.firewall(2, ["calls in"]);
  cluster.world.run(12_000);
  expect(run.isReady(2)).toBe(false);
  for (const index of cluster.present) {
    const { findings } = cluster.json<FindingsReport>(index, "/v1/cluster/findings");
    expect(findings.filter(({ severity }) => severity === "problem")).toMatchObject([
      { code: "node-unreachable", nodes: ["n3"], message: expect.stringContaining(":7103") },
    ]);
  }
  expect(cluster.json(0, "/v1/admin/hints")).toMatchObject({ uncounted: ["n3"] });
  const { nodes } = cluster.json<{ nodes: { uncounted?: true }[] }>(0, "/v1/cluster/nodes");
  expect(nodes.map(({ uncounted }) => uncounted)).toEqual([undefined, undefined, true]);

  const missed = run.written.slice(-10);
  heal();
  run.untilReady(2);
  expect(run.missingAt(2, missed)).toEqual([]);
  expect(run.end()).toBe("");
});

test.each([{ strong: false }, { strong: true }, { cache: {} }])(
  "a write that is forwarded to a node while it shuts down succeeds, in a bucket with %j",
  (properties) => {
    const cluster = new SimCluster("shutdown", { nodes: 3, flags: { preset: "lan" } }).form();
    const { world } = cluster;
    cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
    world.run(1000);
    world.network.disturb({ delayMs: 50 });
    const sent: Promise<Heard>[] = [];
    const increment = (at: number): void =>
      void sent.push(cluster.send(0, "/redis/app", { method: "POST", body: `["INCR","k${at}"]` }));
    for (let at = 0; at < 200; at++) cluster.after(at * 5, () => increment(at));
    world.run(600);
    world.runUntil(cluster.stop(2));
    // The address of a deleted pod does not refuse connections, which would prove that its process is gone.
    world.network.isolate("n3", cluster.names);
    world.run(1000);
    const answers = world.runUntil(Promise.all(sent));
    const statuses = answers.map((heard) => (typeof heard === "string" ? 0 : heard.status));
    expect(statuses.filter((status) => status !== 200)).toEqual([]);
  },
);
