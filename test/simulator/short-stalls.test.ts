/** A stall of a node or of its links refuses no write that arrives just after it. */
import { expect, test } from "bun:test";
import { formed, put } from "../support/sim-requests.ts";

const BUCKETS = [{}, { strict: true }, { strong: true }, { cache: { bytesMax: "1MiB" } }];

function withBucket(properties: object) {
  const cluster = formed("short stalls", { nodes: 5, flags: { gcDelayMs: "1h" } });
  cluster.request(0, "/v1/buckets/b", { method: "PUT", body: JSON.stringify(properties) });
  cluster.world.run(1000);
  const through = cluster.present.find((index) => !cluster.ownersOf("b", "k").includes(index));
  expect(put(cluster, through, "k", "1").status).toBe(204);
  const { peers, clock } = cluster.clusterOf(through).local;
  const breakers = [...peers.links.values()].map(({ breaker }) => breaker);
  for (const breaker of breakers) while (breaker.isClosed) breaker.failed(clock.monoMs());
  return { cluster, through, breakers };
}

test.each(BUCKETS)(
  "a write waits while the circuit breakers of all replicas are open: %j",
  (properties) => {
    const { cluster, through } = withBucket(properties);
    expect(put(cluster, through, "k", "2")).toMatchObject({ status: 204 });
  },
);

test("the timeouts of a node's own pause do not count against its peers", () => {
  const { cluster, through, breakers } = withBucket({});
  cluster.clusterOf(through).local.peers.dropAllLinks();
  expect(breakers.map(({ isClosed }) => isClosed)).toEqual([true, true, true, true]);
});
