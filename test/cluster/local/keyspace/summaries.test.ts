/** Collection, anti-entropy and watches read the blocks that they are about, and miss nothing by that. */
import { expect, spyOn, test } from "bun:test";
import { Table } from "../../../../src/storage/table/table.ts";
import { CollectingCluster, GC_DELAY_MS } from "../../../support/collecting-cluster.ts";
import { freshSeed } from "../../../support/fresh-seeds.ts";
import { HOUR_MS, Q } from "../../../support/scripted-cluster.ts";
import { linesOf, runSummaries, scanChanges, scanLeaves } from "./summary.scenes.ts";

test.each([1, 2, freshSeed()])("scans by summaries find what whole scans find, seed %d", (seed) => {
  expect(runSummaries(seed)).toBe("");
});

test("a few keys among many cost less than a tenth of the blocks", () => {
  const cluster = new CollectingCluster(1);
  const [node] = cluster.nodes;
  const { store } = node.local;
  const keyCount = 1500;
  const writes = Array.from({ length: keyCount }, (_, at) =>
    node.begin.put(`k${at}`, "v".repeat(200), { level: "ONE" }),
  );
  cluster.run(Promise.all(writes));
  const since = store.lastSequence;
  const deleted = ["k5", "k500", "k1000"];
  for (const key of deleted) node.delete(key, { level: "ONE" });
  cluster.run(store.compact());
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  using loads = spyOn(Table.prototype, "loadKeys");
  const costing = (work) => {
    loads.mockClear();
    const result = cluster.run(work());
    expect(loads.mock.calls.length).toBeGreaterThan(0);
    expect(loads.mock.calls.length).toBeLessThan(keyCount / 10);
    return result;
  };
  const isNewer = ({ sequence }) => sequence > since;
  expect(costing(() => linesOf(scanChanges(node.local, since), isNewer))).toHaveLength(3);
  const inLeaf = costing(async () => {
    const lines = [];
    for (let partition = 0; partition < Q; partition++)
      lines.push(...(await linesOf(scanLeaves(node.local, partition, [7]), (at) => at.isWanted)));
    return lines;
  });
  expect(inLeaf.length).toBeGreaterThan(0);
  expect(costing(() => cluster.collectAll())).toEqual({ collected: 3, postponed: 0 });
});
