/** The age of each size, and the wait of `hutch buckets` for fresh ones, on whole nodes in virtual time. */
// Needs real time.
import { expect, spyOn, test } from "bun:test";
import type { BucketSize } from "../../../../src/administration/reports.ts";
import { DecodeError } from "../../../../src/base/encoding/byte-reader.ts";
import { isOldSize } from "../../../../src/base/text/uncounted.ts";
import { withFreshSizes } from "../../../../src/cli/keys/fresh-sizes.ts";
import { SizeSample } from "../../../../src/cluster/whole-buckets/sizes/size-sample.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { expectStatus } from "./quota.scenes.ts";

const TENANTS = Array.from({ length: 250 }, (_, index) => `tenant-${100 + index}`);
const PAUSE_MS = 60_000;

type Listed = { readonly name: string; readonly size: BucketSize };

function listAt(cluster: SimCluster, node: number): readonly Listed[] {
  return cluster.json<{ buckets: Listed[] }>(node, "/v1/buckets").buckets;
}

function sizeAt(cluster: SimCluster, node: number, bucket: string): BucketSize {
  return cluster.json<Listed>(node, `/v1/buckets/${bucket}`).size;
}

test("in a list of 250 emptied buckets, each size is right or marked, and a wait renews them all", async () => {
  const cluster = new SimCluster("tenants", { nodes: 1, flags: { partitions: "16" } }).form();
  // Each request gets a turn of its own, or the simulation would run the command's pending promise jobs.
  const json = (path: string) =>
    new Promise((resolve) =>
      setImmediate(() => (cluster.world.run(20), resolve(cluster.json(0, path)))),
    );
  const client = { json };
  const renewed = async () => (await withFreshSizes(client, listAt(cluster, 0), 60_000)).buckets;
  for (const tenant of TENANTS) expectStatus(cluster, 0, `PUT kv/${tenant}/k`, 200, "v");
  cluster.world.run(1000);
  expect(listAt(cluster, 0).filter(({ size }) => size.counting)).toHaveLength(150);
  expect((await renewed()).map(({ size }) => size.keys)).toEqual(TENANTS.map(() => 1));

  for (const tenant of TENANTS) expectStatus(cluster, 0, `DELETE kv/${tenant}/k`, 200);
  cluster.world.run(10_000);
  const sizes = listAt(cluster, 0).map(({ size }) => size);
  expect(sizes.filter((size) => isOldSize(size))).toHaveLength(150);
  for (const size of sizes) expect(size.keys).toBe(isOldSize(size) ? 1 : 0);
  expect((await renewed()).map(({ size }) => size.keys)).toEqual(TENANTS.map(() => 0));
});

test("the age is that of the oldest count, also if only another node has it", () => {
  const cluster = new SimCluster("oldest", { nodes: 3, flags: { partitions: "16" } }).form();
  const tenants = TENANTS.slice(0, 101);
  for (const tenant of tenants) expectStatus(cluster, 0, `PUT kv/${tenant}/k`, 200, "v");
  for (const tenant of tenants) sizeAt(cluster, 0, tenant);
  cluster.world.run(PAUSE_MS);
  // A scrape renews 100 counts of this node alone, so the list has room for its last one.
  cluster.request(0, "/metrics");
  cluster.world.run(1000);
  const old = listAt(cluster, 0).filter(({ size }) => isOldSize(size));
  expect(old.map(({ name }) => name)).toEqual(tenants.slice(-1));
  expect(old[0]!.size.ageMs).toBeWithin(PAUSE_MS, PAUSE_MS + 3000);
});

test("a node that is down is not waited for", () => {
  const cluster = new SimCluster("mixed", { nodes: 3 }).form();
  expectStatus(cluster, 0, "PUT kv/b/k", 200, "v");
  cluster.world.run(1000);
  cluster.crash(2);
  cluster.world.run(5000);
  const size = { keys: 1, bytes: 2, uncounted: ["n3"], ageMs: expect.any(Number) };
  expect(sizeAt(cluster, 0, "b")).toEqual(size);
});

test("a count that has failed is not counting, here or on a peer, and is not waited for", async () => {
  const cluster = new SimCluster("failed", { nodes: 2, flags: { partitions: "16" } }).form();
  for (const path of ["a:grouped/g/k", "b/key"])
    expectStatus(cluster, 0, `PUT kv/${path}`, 200, "v");
  const counted = { keys: 1, bytes: 4, ageMs: expect.any(Number) };
  const failed = { keys: 0, bytes: 0, uncounted: ["n1", "n2"] };
  // A grouped bucket is counted by another method.
  const damage = spyOn(SizeSample.prototype, "of").mockImplementation(() =>
    Promise.reject(new DecodeError("Cannot read the record")),
  );
  try {
    expect(sizeAt(cluster, 0, "b")).toEqual(failed);
    const listed = listAt(cluster, 1);
    expect(listed.map(({ size }) => size)).toEqual([counted, failed]);
    expect((await withFreshSizes({ json: Promise.reject }, listed, 60_000)).waitedMs).toBe(0);
  } finally {
    damage.mockRestore();
  }
  cluster.world.run(5000);
  expect(sizeAt(cluster, 0, "b")).toEqual(counted);
});
