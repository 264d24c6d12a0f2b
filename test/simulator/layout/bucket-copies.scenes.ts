/** A new bucket gets its replication factor without a layout version. */
import { expect } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { contentsOf } from "../../../src/simulator/contents.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** Without the trees, the collection of tombstones would never end. */
export function emptyPartitionsGetTrees(seed: number): void {
  const cluster = new SimCluster(`more copies/${seed}`, { nodes: 4 }).form();
  // The last layout event of the start would add the trees too.
  cluster.world.run(3000);
  const { version } = cluster.clusterOf(0).view.layout;
  expect(cluster.request(0, "/v1/buckets/b", { method: "PUT", body: `{"n":4}` }).status).toBe(200);
  cluster.world.run(1000);
  expect(cluster.clusterOf(0).view.layout.version).toBe(version);
  expect(cluster.ownersOf("b", "k")).toHaveLength(4);
  expect(cluster.present.flatMap((index) => contentsOf(cluster, index).treesNotReady)).toEqual([]);
}

export const NAMED_SCENES: Scenes = {
  "more copies": (seed) => (emptyPartitionsGetTrees(seed), ""),
};
