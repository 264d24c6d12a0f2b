import { expect, test } from "bun:test";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { listen } from "../../support/listen.ts";

/** The least that the relation of gc-delay allows. */
const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  linkTimeoutMs: "1s",
  linkCheckMs: "1s",
};
const LINES = { headers: { Accept: "application/x-ndjson" } };

/** Keys that are told from now on, deleted ones with a minus. */
function watch(side: SimCluster): Set<string> {
  const told = new Set<string>();
  const follow = async (): Promise<void> => {
    for await (const text of listen(side, 0, `/v1/watch/${SHOP}`, LINES))
      for (const line of text.trim().split("\n")) {
        const { key, deleted } = JSON.parse(line) as { key?: string; deleted?: true };
        if (key !== undefined) told.add(deleted === true ? `-${key}` : key);
      }
  };
  void follow();
  return told;
}

test("what comes over a link that was down for longer than gc-delay is told", () => {
  const both = new LinkedClusters("watched", ["eu", "us"], FLAGS).link();
  const [eu, us] = both.sides as [SimCluster, SimCluster];
  both.put(eu, "old", "1");
  both.world.run(3000);
  const told = watch(us);
  both.world.run(3000);
  const heal = both.cut();
  both.put(eu, "new", "1");
  both.delete(eu, "old", both.get(eu, "old").headers.get("X-Causal-Context")!);
  both.world.run(20_000);
  expect([...told]).toEqual([]);
  heal();
  both.world.run(20_000);
  expect([...told].sort()).toEqual(["-old", "new"]);
});
