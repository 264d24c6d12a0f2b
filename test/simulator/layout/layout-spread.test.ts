import { expect, test } from "bun:test";
import { Traffic } from "../../harness/scale/traffic.ts";
import { runSpread, SpreadCluster } from "./layout-spread.scenes.ts";

function bytesOfJoinPerNode(nodes: number): number {
  const traffic = new Traffic();
  const run = new SpreadCluster(1, nodes, traffic.wrap);
  traffic.take();
  run.join(1);
  return traffic.take().bytes / nodes;
}

test("a join costs each of 20 nodes no more than each of 10", () => {
  expect(bytesOfJoinPerNode(20)).toBeLessThan(1.1 * bytesOfJoinPerNode(10));
});

test("ten nodes join in one version and one vote, and changes outlive failures", () => {
  expect(runSpread(1, 10)).toBe("");
});

test("two nodes join in one version and one vote, and changes outlive failures", () => {
  expect(runSpread(1)).toBe("");
});
