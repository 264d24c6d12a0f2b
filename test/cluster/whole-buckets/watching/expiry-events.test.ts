/** Watches miss no deletion and no expiry, and a layout change repeats nothing. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SHOP } from "../../../support/linked-clusters.ts";
import { MIB, OutageCluster } from "../../../support/outage-cluster.ts";
import { freshSeeds } from "../../../support/fresh-seeds.ts";
import { sliced } from "../../../support/long-run.ts";
import { Reader, runWatches } from "./watch.scenes.ts";
import { SmallDisks } from "../../../support/small-disks.ts";

test.each([0, 1, 2, 3, 4, 5, 6, 8, ...freshSeeds(sliced(2, 1))])(
  "each reader ends with the state of every key, seed %d",
  (seed) => {
    expect(runWatches(seed)).toBe("");
  },
);

test("each reader ends with the state of every key while a node leaves", () => {
  expect(runWatches(1, "leave")).toBe("");
});

test("a bucket without the property gets no new event, and a cache refuses it", () => {
  const cluster = new SimCluster("no expiry events", { nodes: 1 }).form();
  const reader = new Reader(cluster);
  reader.connect(0);
  cluster.world.run(1000);
  for (const size of [1, 2000])
    cluster.request(0, `/v1/kv/b/${size}?ttl=2`, { method: "PUT", body: "v".repeat(size) });
  cluster.world.run(30_000);
  expect(reader.events.map(({ state }) => state)).toEqual(["live", "live"]);
  const body = '{"cache":{"bytesMax":"1MiB"},"expiryEvents":true}';
  expect(cluster.request(0, "/v1/buckets/c", { method: "PUT", body }).text).toContain(
    "bad-property",
  );
});

describe("expiry events", () => {
  const flags = { gcDelayMs: "1h", hintTtlMs: "30m", hintWindowMs: "30m" };
  const enable = (cluster, bucket) =>
    cluster.request(0, `/v1/buckets/${bucket}`, { method: "PATCH", body: '{"expiryEvents":true}' });

  /** Returns a function that lets time pass, and gives the keys that have expired so far. */
  function watch(cluster, bucket) {
    expect(enable(cluster, bucket).status).toBe(200);
    cluster.world.run(3000);
    const reader = new Reader(cluster, bucket);
    reader.connect(1);
    cluster.world.run(1000);
    return (ms) => {
      cluster.world.run(ms);
      return reader.events.filter(({ state }) => state === "expired").map(({ key }) => key);
    };
  }

  test("come once for a large value", () => {
    const run = new OutageCluster("expiry events", 3, { seed: 1, flags });
    const expiredAfter = watch(run.cluster, "large");
    run.put(0, "large/k", "x".repeat(MIB + 1), { "X-TTL": "5" });
    expect([expiredAfter(4000), expiredAfter(7000)]).toEqual([[], ["k"]]);
  });

  test("wait for the last sibling", () => {
    const run = new OutageCluster("expiry events", 3, { seed: 2, flags });
    run.makeBucket("both", { blindPut: "sibling" });
    const expiredAfter = watch(run.cluster, "both");
    run.request(0, "PUT", "both/k", { "X-TTL": "2" }, "x".repeat(2000));
    run.request(1, "PUT", "both/k", { "X-TTL": "20" }, "later");
    expect([expiredAfter(19_000), expiredAfter(7000)]).toEqual([[], ["k"]]);
  });

  test.each([{}, { conflicts: "lww" }, { strong: true }])(
    "come once for a key that is read just after its expiry: %j",
    (properties) => {
      const run = new OutageCluster("expiry events", 3, { seed: 7, flags });
      const { cluster } = run;
      run.makeBucket("read", properties);
      const expiredAfter = watch(cluster, "read");
      for (const key of ["get", "redis", "refused"])
        run.request(0, "PUT", `read/${key}`, { "X-TTL": "2" }, "v");
      expect(expiredAfter(2100)).toEqual([]);
      const refused = { method: "PUT", body: "v", headers: { "If-Match": "*" } };
      expect(cluster.request(2, "/v1/kv/read/get").status).toBe(404);
      expect(cluster.request(2, "/v1/kv/read/refused", refused).status).toBe(412);
      cluster.request(2, "/redis/read", { method: "POST", body: '["GET","redis"]' });
      expect(expiredAfter(8000).sort()).toEqual(["get", "redis", "refused"]);
      const sequences = () =>
        cluster.present.map((node) => cluster.clusterOf(node).local.store.lastSequence);
      const before = sequences();
      for (const node of cluster.present) cluster.request(node, "/v1/kv/read/get");
      expect(sequences()).toEqual(before);
      expect(expiredAfter(8000)).toHaveLength(3);
    },
  );

  test("come in both of two linked clusters", () => {
    const run = new OutageCluster("expiry events", 3, { seed: 3, flags, isLinked: true });
    const [near, far] = run.linked.sides.map((side) => watch(side, SHOP));
    run.put(0, `${SHOP}/k`, "x".repeat(2000), { "X-TTL": "5" });
    expect([near(4000), far(0), near(7000), far(0)]).toEqual([[], [], ["k"], ["k"]]);
  });

  test("come from nodes that refuse puts for lack of disk space", () => {
    const run = new SmallDisks("expiry events");
    const expiredAfter = watch(run.cluster, "lww");
    const headers = { "X-TTL": "20" };
    run.expect(204, "PUT kv/lww/tiny", { body: "v", headers });
    run.expect(204, "PUT kv/lww/small", { body: "v".repeat(200), headers });
    run.shrink(() => 0.6);
    expect(expiredAfter(15_000)).toEqual([]);
    expect(run.send("PUT kv/lww/refused", { body: "v" }).text).toContain("disk-full");
    expect(expiredAfter(11_000).sort()).toEqual(["small", "tiny"]);
  });

  test("leave a small value as it is, so that the Merkle trees stay equal", () => {
    const run = new OutageCluster("expiry events", 3, { seed: 5, flags });
    const expiredAfter = watch(run.cluster, "plain");
    run.put(0, "plain/k", "v".repeat(200), { "X-TTL": "2" });
    expect(expiredAfter(8000)).toEqual(["k"]);
    expect(run.cluster.request(0, "/metrics").text).toContain("hutch_trim_records_total 0");
  });
});
