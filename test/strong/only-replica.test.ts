/** What a node spares itself where it is a key's only replica, or has promised already, and what it still waits for. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const STRONG = { consistency: levelConsistency("STRONG", 1, true), timeoutMs: 1000, session: "" };

function alone() {
  const cluster = new SimCluster("only replica", { nodes: 1 }).form();
  const redis = (...commands) => new SimRedis(cluster, 0).ask(...commands);
  expect(redis("SET k old")).toEqual(["OK"]);
  const parts = () => cluster.clusterOf(0);
  const slowDisk = () => void (cluster.machines[0]!.disk.faults.syncDelayMs = { min: 50, max: 50 });
  const read = () => parts().clients.keys.read("app", utf8("k"), STRONG);
  return { cluster, redis, parts, slowDisk, read };
}

test("a read responds at once, unless its value is not on disk or has expired", () => {
  const { cluster, redis, slowDisk, read } = alone();
  expect(read()).not.toBeInstanceOf(Promise);
  slowDisk();
  void new SimRedis(cluster, 0).send("SET k new PX 500");
  cluster.world.run(5);
  const startMs = cluster.nowMs;
  expect(redis("GET k")).toEqual(["new"]);
  expect(cluster.nowMs - startMs).toBeGreaterThan(40);
  cluster.world.run(500);
  expect(read()).toBeInstanceOf(Promise);
  expect(redis("GET k")).toEqual([null]);
});

test("a key of an earlier term is written again only if the cluster has had another member", () => {
  const { cluster, redis, parts } = alone();
  const confirmationsAfterRestart = () => {
    cluster.crash(0);
    cluster.restart(0);
    cluster.quiesce();
    const { local, clients } = parts();
    const place = local.buckets.placeOf(local.buckets.get("app"), utf8("k"));
    const neighbour = Array.from({ length: 5000 }, (_, at) => `n${at}`).find(
      (key) => local.buckets.placeOf(place.bucket, utf8(key)).partition === place.partition,
    );
    expect(redis(`SET ${neighbour} begins-a-term`)).toEqual(["OK"]);
    expect(redis("GET k")).toEqual(["old"]);
    return clients.strong.leader.counters.confirmations;
  };
  expect(confirmationsAfterRestart()).toBe(0);
  const added = cluster.add();
  cluster.quiesce();
  cluster.mayEnd.add(added);
  cluster.request(0, "/v1/cluster/nodes/n2/leave?force=1", { method: "POST" });
  cluster.waitFor("it has left", () => parts().view.state.members.size === 1, 60_000);
  expect(confirmationsAfterRestart()).toBe(1);
});

test("the delete of an absent key writes nothing, and is refused as any other", () => {
  const { cluster, redis, parts } = alone();
  expect(redis("DEL k")).toEqual([1]);
  const { lastSequence } = parts().local.store;
  expect([redis("DEL k"), parts().local.store.lastSequence]).toEqual([[0], lastSequence]);
  expect(redis("DEL k", "SET k new", "UNLINK k", "GET k")).toEqual([0, "OK", 1, null]);
  cluster.request(0, "/v1/buckets/app", { method: "PATCH", body: '{"readOnly":true}' });
  expect(String(redis("DEL k"))).toContain("NOPERM");
});

test("a promise that is renewed waits for its own sync, and for no other", () => {
  const { cluster, parts, slowDisk } = alone();
  const { local, clients } = parts();
  const { copies } = clients.strong.reads;
  const place = local.buckets.placeOf(local.buckets.get("app"), utf8("k"));
  const term = local.data.terms.of(copies.groupOf(place)).term + 1;
  const renewalMs = () => {
    const startMs = cluster.nowMs;
    expect(cluster.world.runUntil(copies.promise(place, term, local.id)).isYes).toBe(true);
    return cluster.nowMs - startMs;
  };
  slowDisk();
  void copies.promise(place, term, local.id);
  expect(renewalMs()).toBeGreaterThan(40);
  void cluster.send(0, "/v1/kv/other/k", { method: "PUT", body: "v" });
  cluster.world.run(5);
  expect(renewalMs()).toBeLessThan(5);
});
