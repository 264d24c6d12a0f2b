import { describe, expect, spyOn, test } from "bun:test";
import { MeasuredCluster } from "../../harness/scale/measured-cluster.ts";
import { runScenario } from "../../harness/scale/scenario.ts";
import { Handover } from "../../../src/cluster/membership/layout/handover.ts";
import { SEEDS_ASKED_MAX } from "../../../src/cluster/membership/formation.ts";
import { LINK_IDLE_MS, LINKS_KEPT } from "../../../src/cluster/peers/peer-client.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import { ClusterView } from "../../../src/cluster/local/view/cluster-view.ts";

const NODES = LINKS_KEPT + 3;
const PARTITIONS = 256;

describe(`a cluster of ${NODES} whole nodes`, () => {
  let formed: MeasuredCluster | undefined;
  function measured(): MeasuredCluster {
    if (formed !== undefined) return formed;
    // A scheduled round of anti-entropy would reopen links at a random time.
    formed = new MeasuredCluster(NODES, PARTITIONS, { flags: { repairIntervalMs: "7d" } });
    formed.form();
    return formed;
  }

  test("closes idle links down to those that it keeps, and reopens them on demand", () => {
    const { cluster, traffic } = measured();
    const callAllFrom = (index: number) => {
      const { peers, view } = cluster.clusterOf(index).local;
      const calls = view.others.map((other) =>
        peers.call(other, { kind: "status" }, 500, "client"),
      );
      return cluster.world.runUntil(Promise.all(calls));
    };
    cluster.present.forEach(callAllFrom);
    expect(traffic.openLinks).toBe(NODES * (NODES - 1));
    const { local } = cluster.clusterOf(0);
    measured().idle(2 * LINK_IDLE_MS + 10_000);
    expect(traffic.openLinks).toBe(NODES * LINKS_KEPT);
    for (const other of local.view.others) expect(local.peers.versionsOf(other)).toBeDefined();

    traffic.take();
    expect(callAllFrom(0).map(({ kind }) => kind)).toEqual(local.view.others.map(() => "status"));
    expect(traffic.take().kinds.get("handshake")).toBe(NODES - 1 - LINKS_KEPT);
  });

  test("looks only at its own partitions when it is idle", () => {
    const seconds = 5;
    measured();
    using looks = spyOn(ClusterView.prototype, "preferredAt");
    measured().idle(seconds * 1000);
    // Each second, every partition is looked at by its first replica alone.
    expect(looks.mock.calls.length).toBeGreaterThan(0);
    expect(looks.mock.calls.length).toBeLessThanOrEqual((seconds + 1) * PARTITIONS);
  });

  test("compares trees without looking at the partitions of other nodes", () => {
    const { cluster } = measured();
    const { antiEntropy, view } = cluster.clusterOf(0);
    const holders = ClusterView.prototype.holders.bind(view);
    const held = [...Array(PARTITIONS).keys()].filter((each) =>
      holders(each, 3).includes(view.self),
    );
    using looks = spyOn(view, "holders");
    const { round, finished } = antiEntropy.runNow();
    cluster.world.runUntil(finished);
    expect(round).toMatchObject({ total: 2 * held.length, done: 2 * held.length, failed: 0 });
    expect(new Set(looks.mock.calls.map(([partition]) => partition))).toEqual(new Set(held));
  });

  test("scans no run of empty partitions when it drops those of other nodes", () => {
    const { cluster } = measured();
    const { local, antiEntropy } = cluster.clusterOf(0);
    using snapshots = spyOn(local.store, "snapshot");
    cluster.world.runUntil(new Handover(local, antiEntropy).dropForeign());
    expect(snapshots.mock.calls.length).toBeGreaterThan(0);
    expect(snapshots.mock.calls.length).toBeLessThan(4);
  });

  test("needs two requests between nodes for a PUT, and one for a GET", () => {
    // The first writes create the bucket, and a coordinator reads first until the cluster is steady again.
    measured().requests("PUT", 20);
    measured().idle(3 * STEADY_AFTER_MS);
    const { kinds } = measured().requests("PUT", 20);
    expect([kinds.get("merge"), kinds.get("read")]).toEqual([40, undefined]);
    expect(measured().requests("GET", 20).kinds.get("read")).toBe(20);
  });

  test("is found by a new node that asks only some of its seeds", () => {
    const { cluster, traffic } = measured();
    traffic.take();
    const index = cluster.add();
    cluster.waitFor("the node starts", () => cluster.isStarted(index), 5000);
    expect(traffic.take().kinds.get("knock")).toBe(SEEDS_ASKED_MAX);
  });
});

test("a small cluster holds all checkers in the scenario of the bench", () => {
  const stages: string[] = [];
  const { story, figures } = runScenario({ nodes: 3, down: 0, seed: 1 }, (stage) =>
    stages.push(stage),
  );
  expect(story).toBe("");
  expect(stages).toHaveLength(4);
  expect(figures.recoveries.kills).toBe(4);
  expect(figures.ok).toBeGreaterThan(200);
});
