/** A cause that meets many keys is logged once, and not for each of them. */
import { expect, test } from "bun:test";
import type { SimCluster } from "../../src/simulator/cluster.ts";
import { formed, put } from "../support/sim-requests.ts";

function linesOf(cluster: SimCluster, wanted: string) {
  return cluster.world.log.filter(({ event }) => event === wanted);
}

test("keys with many siblings", () => {
  const cluster = formed("many siblings", { nodes: 1 });
  cluster.request(0, "/v1/buckets/b", { method: "PUT", body: `{"blindPut":"sibling"}` });
  for (let at = 0; at < 50; at++) expect(put(cluster, 0, `${at % 5}`, `${at}`).status).toBe(204);
  expect(linesOf(cluster, "many_siblings").length).toBe(1);
});

test("writes of a node whose clock is ahead", () => {
  const cluster = formed("clock drift", { flags: { driftMaxMs: "2s", gcDelayMs: "1h" } });
  cluster.machines[0].clock.step(900);
  const all = { "X-Consistency": "ALL" };
  for (let at = 0; at < 10; at++) expect(put(cluster, 0, `${at}`, "v", all).status).toBe(204);
  expect(linesOf(cluster, "clock_drift").length).toBe(2);
});
