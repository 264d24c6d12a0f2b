/** A stall of a node or of its links refuses no write that arrives just after it. */
import { expect, test } from "bun:test";
import { BUCKETS, runOpenBreakers, withOpenBreakers } from "./open-breakers.scenes.ts";
import { get, put } from "../../support/sim-requests.ts";

test.each(BUCKETS)(
  "a write waits while the circuit breakers of all replicas are open: %j",
  (properties) => expect(runOpenBreakers(0, properties)).toBe(""),
);

test.each([{}, { strict: true }, { strong: true }])(
  "if they stay open, it fails without effect after half its time: %j",
  (properties) => {
    const { cluster, through, breakers } = withOpenBreakers(properties);
    for (const breaker of breakers) breaker.allows = () => false;
    const startMs = cluster.nowMs;
    expect(put(cluster, through, "k", "2").status).toBe(503);
    expect(cluster.nowMs - startMs).toBeWithin(1000, 1100);
    expect(get(cluster, cluster.ownersOf("b", "k")[0], "k").text).toBe("1");
  },
);

test("the timeouts of a node's own pause do not count against its peers", () => {
  const { cluster, through, breakers } = withOpenBreakers({});
  cluster.clusterOf(through).local.peers.dropAllLinks();
  expect(breakers.map(({ isClosed }) => isClosed)).toEqual([true, true, true, true]);
});
