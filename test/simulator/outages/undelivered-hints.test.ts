/** A listing can miss a write whose quorum included fallback nodes. Commands that list must not hide that. */
// Needs real time.
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { ROOMY_BYTES } from "../../../src/simulator/disks.ts";
import { Site, expectExit } from "../../backup/fixture.ts";
import { expectStatus } from "../../cluster/whole-buckets/sizes/quota.scenes.ts";

/** All replicas have `b/seen`. Two had a full disk when `b/hidden` was written, and node 0 lists from these two. */
function withHiddenKey(hintReplayDelayMs: string): SimCluster {
  const flags = { hintReplayDelayMs, repairIntervalMs: "1d" };
  const cluster = new SimCluster("hidden", { nodes: 4, flags }).form();
  expectStatus(cluster, 0, "PUT kv/b/seen", 200, "v");
  cluster.world.run(1000);
  const [healthy, ...full] = cluster.ownersOf("b", "hidden").toSorted((a, b) => b - a);
  const setDisks = (bytes: number): void => {
    for (const index of full) cluster.machines[index]!.disk.faults.quotaBytes = bytes;
    cluster.world.run(1100);
  };
  setDisks(1);
  expectStatus(cluster, healthy!, "PUT kv/b/hidden", 200, "v");
  setDisks(ROOMY_BYTES);
  expect(keysOf(cluster)).toEqual(["seen"]);
  return cluster;
}

const keysOf = (cluster: SimCluster): string[] =>
  cluster.json<{ keys: { key: string }[] }>(0, "/v1/kv/b").keys.map(({ key }) => key);

function deleteAll(cluster: SimCluster, query = "b?all=1", node = 0): object {
  const { headers } = cluster.request(node, `/v1/deletions/${query}`, { method: "POST" });
  const job = () => cluster.json<{ state: string }>(node, headers.get("Location")!);
  cluster.waitFor("the job ends", () => job().state !== "running", 30_000);
  return job();
}

test("a deletion by prefix waits for the hints", () => {
  const cluster = withHiddenKey("7s");
  expect(deleteAll(cluster)).toMatchObject({ state: "done", deleted: 2 });
  cluster.world.run(1000);
  expect(cluster.hintCount()).toBe(0);
  expect(keysOf(cluster)).toEqual([]);
});

test("if the hints stay, a backup warns, and a deletion does what it can and waits", async () => {
  const cluster = withHiddenKey("1h");
  await using site = new Site();
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url, method }) {
      const { pathname, search } = new URL(url);
      const { text, status, headers } = cluster.request(0, pathname + search, { method });
      return new Response(text === "" ? null : text, { status, headers });
    },
  });
  const saved = await site.storeAt(server.url.origin).run("snapshot", "save", site.path("saved"));
  expect(expectExit(saved, 0).stderr).toContain("bucket b: 1 key");
  expect(saved.stderr).toContain("the backup may lack writes");
  expect(deleteAll(cluster)).toMatchObject({ state: "waiting" });
  expect(keysOf(cluster)).not.toContain("seen");
});

test("a silent node holds up a deletion only if it is a fallback node of its keys", () => {
  const cluster = new SimCluster("group", { nodes: 4 }).form();
  const [first, second] = cluster.ownersOf("g:grouped", "a/1") as [number, number];
  const init = { method: "PUT", headers: { "Content-Type": "application/json" } };
  for (const [bucket, body] of Object.entries({ wide: '{"n":4}', strong: '{"strong":true}' }))
    expect(cluster.request(0, `/v1/buckets/${bucket}`, { ...init, body }).status).toBe(200);
  cluster.world.run(20_000);
  expectStatus(cluster, 0, "PUT kv/g:grouped/a/1", 200, "v");
  cluster.crash(second);
  cluster.world.run(20_000);
  for (const query of ["g:grouped?prefix=a/", "wide?all=1", "strong?all=1"])
    expect(deleteAll(cluster, query, first)).toMatchObject({ state: "done" });
  expect(deleteAll(cluster, "g:grouped?prefix=a", first)).toMatchObject({ state: "waiting" });
});
