/** Work on whole buckets while a member is down: flushes, transfers, and changes of kind. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { expectStatus } from "../../cluster/whole-buckets/sizes/quota.scenes.ts";
import { Transfers } from "./transfers.ts";

const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);
const CACHE = '{"cache":{"bytesMax":1048576}}';

const setBucket = (cluster: SimCluster, name: string, body: string) =>
  cluster.request(0, `/v1/buckets/${name}`, { method: "PUT", body });
const redis = (cluster: SimCluster, node: number, bucket: string, ...words: string[]) =>
  cluster.request(node, `/redis/${bucket}`, { method: "POST", body: JSON.stringify(words) });

function untilDown(cluster: SimCluster, node: number, count: number): void {
  const { local } = cluster.clusterOf(node);
  cluster.waitFor("members are marked down", () => local.view.down.length === count, 60_000);
}

test("a flush skips a member that is marked down, which returns without its entries", () => {
  const cluster = new SimCluster("flush", { nodes: 4 }).form();
  expect(setBucket(cluster, "c", CACHE).status).toBe(200);
  const held = (node: number) =>
    KEYS.filter((key) => cluster.request(node, `/v1/kv/c/${key}`).status === 200);
  for (const key of KEYS) expectStatus(cluster, 0, `PUT kv/c/${key}`, 200, "v");
  expect(held(3)).toEqual(KEYS);
  // It keeps its memory, unlike a node that restarts.
  cluster.cutOff([3]);
  expect(redis(cluster, 0, "c", "FLUSHDB").status).toBe(503);
  untilDown(cluster, 0, 1);
  untilDown(cluster, 3, 3);
  expect(redis(cluster, 3, "c", "FLUSHDB").status).toBe(503);
  expect(redis(cluster, 0, "c", "FLUSHDB").text).toContain('"OK"');
  expectStatus(cluster, 0, "POST deletions/c?all=1", 202);
  cluster.heal();
  for (let looks = 0; looks < 20; looks++, cluster.world.run(100)) expect(held(0)).toEqual([]);
  cluster.quiesce();
  for (const node of cluster.present) expect(held(node)).toEqual([]);
});

test("a restore and an import keep their pages beside a dead member", () => {
  const transfers = new Transfers(4, 600);
  const { cluster } = transfers;
  const kinds = ["restore", "import"] as const;
  const whole = kinds.map((kind) => transfers.costOf(kind, `whole-${kind}`));
  transfers.killLast();
  for (const [at, kind] of kinds.entries()) {
    const { requests, syncs, ms } = transfers.costOf(kind, kind);
    expect(requests).toBeLessThan(2 * whole[at]!.requests);
    expect(syncs).toBeLessThan(2 * whole[at]!.syncs);
    expect(ms).toBeLessThan(2 * whole[at]!.ms);
  }
  const missed = KEYS.filter((key) => cluster.ownersOf("import", key).includes(3));
  expect(missed).not.toEqual([]);
  cluster.restart(3);
  cluster.waitFor("it serves", () => cluster.isStarted(3) && cluster.isServing(3), 60_000);
  for (const key of missed) expectStatus(cluster, 3, `GET kv/import/${key}?consistency=ONE`, 200);
});

test("an import keeps its pages when the hints for the dead member are refused", () => {
  const transfers = new Transfers(4, 600, { hintBytesMax: "1KiB" });
  const whole = transfers.costOf("import", "whole");
  transfers.killLast();
  expect(transfers.costOf("import", "b").ms).toBeLessThan(2 * whole.ms);
});

test("a page is not stored by a minority of its replicas", () => {
  const transfers = new Transfers(4, 30);
  transfers.killLast();
  transfers.cluster.crash(2);
  untilDown(transfers.cluster, 0, 2);
  expect(() => transfers.costOf("restore", "b")).toThrow("unavailable");
});

test("doctor reports the changes of kind that were refused, while a member is down", () => {
  const cluster = new SimCluster("kinds", { nodes: 4 }).form();
  const reported = () =>
    cluster
      .json<{ findings: { code: string; message: string }[] }>(1, "/v1/cluster/findings")
      .findings.filter(({ code }) => code === "kind-change-refused")
      .map(({ message }) => message);
  cluster.crash(3);
  untilDown(cluster, 0, 1);
  expect(reported()).toEqual([]);
  expect(setBucket(cluster, "locks", '{"strong":true}').status).toBe(503);
  expect(setBucket(cluster, "pages", CACHE).status).toBe(503);
  expect(redis(cluster, 0, "db", "SET", "k", "v").status).toBe(503);
  cluster.world.run(5000);
  expect(reported()).toEqual([expect.stringContaining("bucket locks, pages and db.")]);
  cluster.restart(3);
  cluster.quiesce();
  cluster.world.run(5000);
  expect(reported()).toEqual([]);
});
