/** Watches miss no deletion and no expiry, and a layout change repeats nothing. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { Reader, runWatches } from "../../support/scenarios/watch-run.ts";

test.each([0, 1, 2, 3, 4, 5, 6, 8, ...freshSeeds(2)])(
  "each reader ends with the state of every key, seed %d",
  (seed) => {
    expect(runWatches(seed)).toBe("");
  },
  120_000,
);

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
