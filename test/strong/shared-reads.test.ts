import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { RUNNING_MAX } from "../../src/cluster/keys/request/shared-reads.ts";
import { StrongReads } from "../../src/cluster/keys/strong/strong-reads.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { runHotStrongKey } from "./hot-key.scenes.ts";

const COUNT = 20;

/** Begins `COUNT` reads in one turn. Every other one has a session. */
function burst(body: string, prepare: (cluster: SimCluster) => void = () => {}) {
  const cluster = new SimCluster("shared strong reads", { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  cluster.request(0, "/v1/kv/s/key", { method: "PUT", body });
  cluster.world.run(100);
  prepare(cluster);
  const { local, clients } = cluster.clusterOf(0);
  const request = { consistency: levelConsistency("STRONG", 3, true), timeoutMs: 500 };
  const reads = Array.from({ length: COUNT }, (_, index) =>
    clients.keys.read("s", utf8("key"), { ...request, session: index % 2 === 0 ? "" : "new" }),
  );
  return { world: cluster.world, local, reads };
}

test("the reads of a hot strong key are linearizable", () => {
  expect(runHotStrongKey(1)).toBe("");
});

test.each([10, 1000])(
  "requests for %d bytes share a read, and keep their own sessions",
  (bytes) => {
    using begin = spyOn(StrongReads.prototype, "begin");
    const { world, reads } = burst("x".repeat(bytes));
    const results = world.runUntil(Promise.all(reads));
    expect(begin).toHaveBeenCalledTimes(RUNNING_MAX + 1);
    for (const [index, { siblings, session }] of results.entries()) {
      expect(siblings[0]!.value).toEqual(utf8("x".repeat(bytes)));
      expect(session === "").toBe(index % 2 === 0);
    }
  },
);

test("a layout change waits for shared reads, which time out on a disk that hangs", () => {
  const fetching = Promise.withResolvers<void>();
  const { world, local, reads } = burst("x", (cluster) => {
    cluster.clusterOf(0).local.data.whenCached = () => fetching.promise;
  });
  const codes: string[] = [];
  for (const read of reads) Promise.resolve(read).catch(({ code }) => codes.push(code));
  expect(local.work.foreground.inFlight).toBe(COUNT);
  world.runUntil(local.work.writes.olderEnded());
  expect(codes).toEqual(reads.map(() => "read-timeout"));
  fetching.resolve();
  world.run(100);
  expect(local.work.foreground.inFlight).toBe(0);
});
