import { expect, spyOn, test } from "bun:test";
import { STEADY_AFTER_MS } from "../../src/cluster/local/node/steadiness.ts";
import { utf8Text } from "../../src/base/bytes.ts";
import { LIVES } from "../../src/cluster/membership/member-lives.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { Table } from "../../src/storage/table/table.ts";
import { runColdPaths, runColdRaces } from "./cold-reads.scenes.ts";
import { freshSeed } from "../support/fresh-seeds.ts";

test.each([1, 4] as const)("no request to %d nodes blocks on a cold disk", (nodes) => {
  expect(runColdPaths(1, nodes)).toBe("");
});

test("a node that meets a new member looks up no entry about it, which would block on a cold disk", () => {
  const cluster = new SimCluster("new member", { nodes: 1 }).form();
  using lookups = spyOn(cluster.clusterOf(0).local.store, "get");
  cluster.add();
  cluster.quiesce();
  expect(cluster.clusterOf(0).view.planned.size).toBe(2);
  expect(lookups.mock.calls.filter(([key]) => LIVES.has(key))).toEqual([]);
});

test.each([1, freshSeed()])(
  "no write is lost or reordered while others wait for the disk, seed %d",
  (seed) => {
    expect(runColdRaces(seed)).toBe("");
  },
);

test.each([
  [1, "GET"],
  [1, "PUT"],
  [3, "GET"],
  [3, "PUT"],
])("each of %d probing replicas looks a warm key up once for a %s", (nodes, method) => {
  const cold = { fetchMs: { min: 1, max: 1 } };
  const flags = { memtableBytes: "1MiB", memtableAgeMs: "1h" };
  const cluster = new SimCluster("one-lookup", { nodes, flags, cold }).form();
  const headers = { "X-Consistency": "ALL" };
  const send = (method: string) =>
    cluster.request(0, "/v1/kv/b/wanted", { method, headers, body: method === "PUT" ? "v" : null });
  send("PUT");
  for (const index of cluster.present) {
    const flush = () => cluster.node(index).inside.store.flush();
    cluster.world.runUntil(cluster.machines[index]!.clock.sleep(0).then(flush));
  }
  // A coordinator that has just started would read a quorum first.
  cluster.world.run(STEADY_AFTER_MS + 1000);
  using lookups = spyOn(Table.prototype, "get");
  expect(send(method).status).toBeLessThan(300);
  const ofKey = lookups.mock.calls.filter(([key]) => utf8Text(key.subarray(-6)) === "wanted");
  expect(ofKey.map((call) => call[6] !== undefined)).toEqual(Array(nodes).fill(true));
});
