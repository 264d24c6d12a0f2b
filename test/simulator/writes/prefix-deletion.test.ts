import { expect, test } from "bun:test";
import {
  DELETIONS_RUNNING_MAX,
  type PrefixDeletion,
} from "../../../src/administration/prefix-deletion.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { runPrefixDeletions } from "./prefix-deletion.scenes.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

const EVEN = 2 * (freshSeed() >>> 2);
const POST = { method: "POST" };

test.each([EVEN, EVEN + 1])(
  "a deletion by prefix survives crashes, and keeps later writes (seed %d)",
  (seed) => expect(runPrefixDeletions(seed)).toBe(""),
);

function setBucket(cluster: SimCluster, bucket: string, properties: object): void {
  const init = { method: "PATCH", headers: { "Content-Type": "application/json" } };
  const body = JSON.stringify(properties);
  expect(cluster.request(0, `/v1/buckets/${bucket}`, { ...init, body }).status).toBe(200);
}

const put = (cluster: SimCluster, path: string, body = "v"): void =>
  expect(cluster.request(0, `/v1/kv/${path}`, { method: "PUT", body }).status).toBeLessThan(300);
const begin = (cluster: SimCluster, query: string): string =>
  cluster.request(0, `/v1/deletions/${query}`, POST).headers.get("Location")!;

test("a dry run deletes nothing, all keys need all=1, and a cache can only be flushed", () => {
  const cluster = new SimCluster("deletions/kinds", { nodes: 1 }).form();
  const ask = (query: string) => cluster.request(0, `/v1/deletions/${query}`, POST);
  setBucket(cluster, "b", { valueBytesMax: 8 << 20 });
  put(cluster, "b/a1");
  put(cluster, "b/a2", "x".repeat(3 << 20));
  const preview = { count: 2, exact: true, sample: [{ key: "a1" }, { key: "a2" }] };
  expect(JSON.parse(ask("b?prefix=a&dry-run=1").text)).toEqual(preview);
  for (const query of ["b", "b?prefix=", "b?prefix=a&all=1"]) expect(ask(query).status).toBe(400);
  const job = begin(cluster, "b?all=1");
  cluster.world.run(1000);
  expect(cluster.json(0, job)).toMatchObject({ state: "done", deleted: 2, failed: 0 });
  expect(cluster.request(0, job.replace("/b/", "/other/")).status).toBe(404);

  setBucket(cluster, "c", { cache: { bytesMax: 1 << 24, policy: "lru" } });
  put(cluster, "c/a");
  expect(ask("c?prefix=a").status).toBe(400);
  expect(ask("c?all=1").status).toBe(202);
  expect(cluster.request(0, "/v1/kv/c/a").status).toBe(404);
});

test("without a quorum a job fails, and any node can follow or cancel one", () => {
  const cluster = new SimCluster("deletions/no-quorum", { nodes: 3 }).form();
  put(cluster, "b/a");
  for (const index of [1, 2]) cluster.crash(index);
  const failing = begin(cluster, "b?prefix=a");
  cluster.world.run(150_000);
  const problem = expect.stringContaining("Cannot");
  expect(cluster.json(0, failing)).toMatchObject({ state: "failed", deleted: 0, problem });

  const jobs = Array.from({ length: DELETIONS_RUNNING_MAX }, () => begin(cluster, "b?prefix=z"));
  expect(cluster.request(0, "/v1/deletions/b?prefix=z", POST).status).toBe(503);
  expect(cluster.request(0, jobs[0]!, { method: "DELETE" }).text).toContain('"cancelled"');
  cluster.powerLoss(0);
  for (const index of [0, 1, 2]) cluster.restart(index);
  cluster.world.run(40_000);
  expect(cluster.json(1, jobs[0]!)).toMatchObject({ state: "cancelled" });
  expect(cluster.request(2, jobs[1]!, { method: "DELETE" }).text).toContain('"done"');
});

test("after the response, a node whose clock is behind gives a write a later time than the job has", () => {
  const clocks = [{ offsetMs: 200 }, { offsetMs: 0 }];
  const cluster = new SimCluster("deletions/skew", { nodes: 2, clocks }).form();
  expect(cluster.request(0, "/v1/deletions/b?prefix=a", POST).status).toBe(202);
  const [{ startHlc }] = cluster.clusterOf(0).clients.deletions.all() as [PrefixDeletion];
  expect(cluster.clusterOf(1).local.tick()).toBeGreaterThan(startHlc);
});
