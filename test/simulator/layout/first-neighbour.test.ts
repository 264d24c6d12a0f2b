/** A node alone gets neighbours, and is alone again: both answer by what was acknowledged. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const KEY = "/v1/kv/b/k";
const LOOK_EVERY_MS = 20;

/** What all nodes that answer say of the key until `isOver`, each time; refusals are no answers. */
function answersUntil(cluster: SimCluster, isOver: () => boolean): Set<string> {
  const answers = new Set<string>();
  for (let looks = 0; looks < 3000 && !isOver(); looks++) {
    for (const i of cluster.present) {
      const heard = cluster.world.runUntil(cluster.send(i, KEY));
      if (typeof heard !== "string" && heard.status < 500)
        answers.add(`${heard.status} ${heard.status === 200 ? heard.text : cluster.names[i]}`);
    }
    cluster.world.run(LOOK_EVERY_MS);
  }
  expect(isOver()).toBe(true);
  return answers;
}

test("nodes that join a lone one, and those that leave it alone, never call its keys absent", () => {
  const cluster = new SimCluster("first neighbour", { nodes: 1 }).form();
  expect(cluster.request(0, KEY, { method: "PUT", body: "old" }).status).toBe(204);
  const [second, third] = [cluster.add(), cluster.add()];
  const isIn = (node: number): boolean => cluster.isStarted(node) && cluster.isSettled();
  const joining = answersUntil(cluster, () => isIn(second) && isIn(third));
  expect(joining).toEqual(new Set(["200 old"]));
  for (const node of [third, second]) {
    const body = JSON.stringify({ force: true });
    const path = `/v1/cluster/nodes/${cluster.names[node]}/leave`;
    const headers = { "Content-Type": "application/json" };
    expect(cluster.request(0, path, { method: "POST", body, headers }).status).toBe(202);
    expect(answersUntil(cluster, () => cluster.gone.has(node))).toEqual(new Set(["200 old"]));
  }
});
