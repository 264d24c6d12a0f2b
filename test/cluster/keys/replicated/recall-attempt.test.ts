/** `hutch_retry_lookups_incomplete_total` counts the retries that may have been applied twice (docs/reference/guarantees.md). */
import { expect, test } from "bun:test";
import type { SimCluster } from "../../../../src/simulator/cluster.ts";
import { formed, get, type Headers } from "../../../support/sim-requests.ts";

const FIRST = { "X-Attempt": "first" };

function increment(
  cluster: SimCluster,
  node: number,
  event: string,
  headers: Headers = {},
): number {
  return cluster.request(node, "/v1/kv/b/hits", {
    method: "PATCH",
    body: '{"increment":1}',
    headers: { "Idempotency-Key": event, ...headers },
  }).status;
}

/** The sum over the running nodes. */
function incompleteLookups(cluster: SimCluster): number {
  return cluster.present
    .filter((node) => cluster.isUp(node))
    .map((node) => cluster.request(node, "/metrics").text)
    .map((text) => Number(/^hutch_retry_lookups_incomplete_total (\d+)$/m.exec(text)?.[1]))
    .reduce((sum, count) => sum + count);
}

test("a retry that cannot ask the replica with its first attempt counts twice, and the metric shows it", () => {
  const cluster = formed("counts twice");
  expect(increment(cluster, 0, "earlier", FIRST)).toBe(200);
  cluster.quiesce();
  const [first, second] = cluster.ownersOf("b", "hits") as [number, number];
  cluster.cutOff([first]);
  expect(increment(cluster, first, "event", { ...FIRST, "X-Consistency": "ONE" })).toBe(200);
  expect(incompleteLookups(cluster)).toBe(0);
  cluster.waitFor("it is down", () => cluster.clusterOf(second).view.down.length > 0, 60_000);
  expect(increment(cluster, second, "event")).toBe(200);
  expect(incompleteLookups(cluster)).toBe(1);
  cluster.heal();
  cluster.quiesce();
  expect(get(cluster, 2, "hits", { "X-Consistency": "ALL" }).text.trim()).toBe("3");
});

test("a lookup that every replica responds to is not counted", () => {
  const cluster = formed("all respond");
  for (const node of [0, 1, 2]) expect(increment(cluster, node, "event")).toBe(200);
  expect(get(cluster, 2, "hits").text.trim()).toBe("1");
  expect(incompleteLookups(cluster)).toBe(0);
});

test("while a replica is down, only a retry whose first attempt is not found is counted", () => {
  const cluster = formed("one down", { nodes: 5 });
  const [lost, first, second] = cluster.ownersOf("b", "hits") as [number, number, number];
  const outsider = cluster.present.find((node) => ![lost, first, second].includes(node))!;
  cluster.crash(lost);
  cluster.waitFor("it is down", () => cluster.clusterOf(first).view.down.length > 0, 60_000);
  expect(increment(cluster, first, "event", FIRST)).toBe(200);
  expect(increment(cluster, outsider, "forwarded", FIRST)).toBe(200);
  expect(increment(cluster, second, "event")).toBe(200);
  expect(incompleteLookups(cluster)).toBe(0);
  // A fallback node responds in place of the replica, and cannot know what that one has coordinated.
  expect(increment(cluster, first, "unknown")).toBe(200);
  expect(incompleteLookups(cluster)).toBe(1);
});
