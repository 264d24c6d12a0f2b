import { expect, test } from "bun:test";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";

const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);
const LEAVER = 2;
/** A step of the ring takes seconds then, and several checks come in between. */
const SLOW_MS = 400;
const CHANGE_MS_MAX = 120_000;

test("what only a node had that could not reach the other cluster, and has left, comes there", () => {
  const both = new LinkedClusters("ring", ["eu", "us"], { linkCheckMs: "100ms" }, 4);
  const [eu, us] = both.sides as [SimCluster, SimCluster];
  both.link({ n: 1 });
  both.world.run(5000);
  both.world.network.partition([eu.names[LEAVER]!], us.names);
  both.world.run(8000);
  for (const key of KEYS) both.put(eu, key, "x", {}, LEAVER);
  both.world.run(3000);
  const missing = (): number => KEYS.filter((key) => both.get(us, key).status !== 200).length;
  expect(missing()).toBeGreaterThan(0);

  const setDelay = (delayMs: number): void => {
    for (const from of eu.names)
      for (const to of eu.names)
        if (from !== to) both.world.network.path(from, to).faults = { delayMs };
  };
  setDelay(SLOW_MS);
  eu.mayEnd.add(LEAVER);
  const path = `/v1/cluster/nodes/${eu.names[LEAVER]}/leave`;
  expect(eu.request(0, path, { method: "POST", body: "{}" }).status).toBe(202);
  const endMs = eu.nowMs + CHANGE_MS_MAX;
  for (let i = 0; eu.present.includes(LEAVER) && eu.nowMs < endMs; i++) {
    void eu.send(0, `/v1/kv/${SHOP}/other${i}`, { method: "PUT", body: "x" });
    both.world.run(100);
  }
  setDelay(1);
  both.world.run(20_000);
  expect([eu.present, missing()]).toEqual([[0, 1, 3], 0]);
});
