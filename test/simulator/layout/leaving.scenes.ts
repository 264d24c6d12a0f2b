/** A leave ends although its node is interrupted at the last step. */
import { expect } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

export function restartsBehindPartition(seed: number): void {
  const cluster = new SimCluster(`leaving/${seed}`, { nodes: 4 }).form();
  expect(cluster.request(0, "/v1/cluster/nodes/n4/leave", { method: "POST" }).status).toBe(202);
  // The node lingers for two seconds before that acknowledgement, and the others have sent theirs.
  cluster.world.run(1500);
  const heal = cluster.cutOff([3]);
  cluster.world.run(3000);
  const { current } = cluster.clusterOf(3).layouts;
  expect(current.retired().members.size).toBe(3);
  expect(cluster.clusterOf(0).layouts.current.layouts).toHaveLength(2);
  cluster.crash(3);
  cluster.restart(3);
  cluster.world.run(1000);
  heal();
  cluster.waitFor("the leave ends", () => cluster.gone.has(3) && cluster.isSettled(), 30_000);
}

export const NAMED_SCENES: Scenes = {
  "interrupted leave": (seed) => (restartsBehindPartition(seed), ""),
};
