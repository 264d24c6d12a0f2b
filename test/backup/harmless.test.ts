/** On three real nodes, a rollback loses no good key, and says what it cannot undo. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hlcOfWallMs } from "../../src/causality/hlc.ts";
import { type ClusterProcess, hutch } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { counts, expectExit, MANIFEST, Site, type Store } from "./fixture.ts";

const site = new Site();
const place = site.path("backup");
let cluster: ClusterProcess;
let store: Store;
let other: Store;

const restore = (...args: string[]) => store.run("snapshot", "restore", place, ...args);
const json = async (request: string, via = store) =>
  (await (await via.ask(request)).json()) as { id: string; state: string; problem: string };

beforeAll(async () => {
  cluster = await site.cluster("nodes");
  const { urls } = cluster;
  [store, other] = [site.storeAt(urls[0]!), site.storeAt(urls[1]!)];
  await store.setBucket("dropped", { ttl: 3600 });
  await store.setBucket("locks", { strong: true });
  await store.setBucket("cache", { cache: { bytesMax: 16 * 1024 * 1024 } });
  for (const bucket of ["dropped", "locks", "imported", "timed", "resumed", "spared"])
    for (const key of ["a", "b"]) await store.put(`${bucket}/${key}`, "good");
  await store.save(place);
});
afterAll(() => site[Symbol.asyncDispose]());

test("a session that was touched beyond its saved expiry outlives --exact", async () => {
  const saved = site.path("sessions");
  for (const key of ["idle", "touched"]) await store.put(`sessions/${key}`, "v", { "X-TTL": "5s" });
  await store.save(saved, "--bucket", "sessions");
  await store.ask("POST /v1/touch/sessions/touched", { headers: { "X-TTL": "1h" } });
  await until(
    "the idle session has expired",
    () => store.listed("sessions"),
    (keys) => !("idle" in keys),
  );
  expect((await store.restore(saved, ["--exact"])).counts).toEqual(
    counts({ unchanged: 1, expired: 1 }),
  );
  expect(await other.bodies("sessions")).toEqual({ touched: "v" });
});

test("CRDTs that were touched before the backup outlive --exact", async () => {
  const saved = site.path("carts");
  const touch = (key, ttl) =>
    store.ask(`POST /v1/touch/carts/${key}`, { headers: { "X-TTL": ttl } });
  const changes = {
    map: { increment: { tea: 1 } },
    set: { add: ["tea"] },
    count: { increment: 1 },
  };
  for (const [key, change] of Object.entries({
    ...changes,
    spoiled: changes.map,
    idle: changes.map,
  })) {
    await store.ask(`PATCH /v1/kv/carts/${key}?ttl=3s`, { body: JSON.stringify(change) });
    await touch(key, key === "spoiled" ? "1h" : "5s");
  }
  await store.save(saved, "--bucket", "carts");
  for (const key in changes) await touch(key, "1h");
  await store.patch("carts/spoiled", changes.map);
  await until(
    "the idle cart has expired",
    () => store.listed("carts"),
    (keys) => !("idle" in keys),
  );
  await store.restore(saved, ["--exact"]);
  expect(await other.bodies("carts")).toEqual({
    map: '{"tea":1}',
    set: '["tea"]',
    count: "1",
    spoiled: '{"tea":1}',
  });
});

test("--changed-since leaves a bucket with only good writes, and advises no rollback of them", async () => {
  for (const key of ["a", "new"]) await store.put(`spared/${key}`, "better");
  const since = new Date(Date.now() + 1000).toISOString();
  const { stderr } = await store.restore(place, [
    "--bucket",
    "spared",
    "--exact",
    "--changed-since",
    since,
  ]);
  expect(stderr).toContain("warning: nothing was undone");
  expect(stderr).not.toContain("--at");
  expect(await store.bodies("spared")).toEqual({ a: "better", b: "good", new: "better" });
});

test("a strong bucket that is restored into groups stays strong", async () => {
  await store.restore(place, ["--bucket", "locks", "--as", "locks:grouped"]);
  expect(await other.properties("locks:grouped")).toMatchObject({ strong: true });
  expect(await other.bodies("locks:grouped")).toEqual({ a: "good", b: "good" });
});

test("--changed-since fails without --exact", async () => {
  const undo = ["--bucket", "timed", "--changed-since", new Date().toISOString()];
  await store.put("timed/added", "bad");
  expect((await store.restore(place, [...undo, "--overwrite"], 78)).stderr).toContain("--exact");
  await store.put("timed/a", "bad");
  expect((await store.restore(place, undo, 78)).stderr).toMatch(/2 keys: .*--exact/);
  for (let run = 0; run < 2; run++) await store.restore(place, [...undo, "--exact"]);
  expect(await store.bodies("timed")).toEqual({ a: "good", b: "good" });
});

test("--changed-since fails for imported keys with old timestamps, and names the way that works", async () => {
  const since = new Date().toISOString();
  const undo = ["--bucket", "imported", "--exact", "--changed-since", since];
  const importAged = async (key: string, ageMs: number) => {
    const counter = hlcOfWallMs(Date.parse(since) - ageMs);
    const entries = [
      { actor: "1".repeat(24), counterMax: counter, values: [{ counter, value: "wrong" }] },
    ];
    const body = JSON.stringify({ key, record: { v: 1, entries } });
    expect(await (await store.ask("POST /v1/import/imported", { body })).json()).toMatchObject({
      imported: 1,
    });
  };
  await importAged("a", 100);
  expect((await store.restore(place, undo, 78)).stderr).toContain("--at TIME --exact");
  await importAged("old", 3_600_000);
  await store.put("imported/b", "bad");
  expect((await store.restore(place, undo, 78)).stderr).toMatch(
    /skips 2 changed keys.*select 1 changed key/s,
  );
  await store.restore(place, undo.with(-2, "--at"));
  expect(await store.bodies("imported")).toEqual({ a: "good", b: "good" });
});

test("dropped buckets and caches get their properties back, as the preview shows, which warns of locks", async () => {
  expectExit(await store.run("buckets", "delete", "dropped", "--with-keys", "--yes"), 0);
  await store.ask("DELETE /v1/buckets/cache");
  await store.setBucket("locks", { ttl: 600 });
  for (const bucket of ["dropped", "locks"]) await other.put(`${bucket}/a`, "later");
  const undo = ["--bucket", "dropped,cache,locks", "--exact"];
  const { stderr } = expectExit(await restore(...undo), 64);
  expect(stderr).toContain("dropped would get its saved properties: ttl 3600 (now: 0)");
  expect(stderr).toContain("cache would get its saved properties");
  expect(stderr).toContain("locks keeps its properties: ttl 600 (saved: 0)");
  expect(stderr).toMatch(/warning: bucket locks is strong.*two holders/);
  expect(await store.properties("dropped")).toMatchObject({ ttl: 0 });
  await store.restore(place, undo);
  expect(await other.properties("dropped")).toMatchObject({ ttl: 3600 });
  expect(await other.properties("cache")).toMatchObject({ cache: { policy: "lru" } });
  const taken = await store.restore(place, ["--bucket", "cache", "--as", "timed", "--exact"]);
  expect(taken.stderr).toContain("the cache timed is not restored");
});

test("a restore resumes from the bookmark of 0.4.0, and removes it", async () => {
  const { at } = JSON.parse(readFileSync(join(place, MANIFEST), "utf8"));
  const { id } = await json("GET /v1/cluster");
  const subject = {
    restore: place,
    at,
    cluster: id,
    bucket: "resumed",
    target: "copy",
    prefix: "",
  };
  const name = Bun.SHA256.hash(JSON.stringify(subject), "hex").slice(0, 32);
  const file = join(site.stateHome, "hutch", `restore-${name}.json`);
  const position = { done: 1, counts: counts({ restored: 1 }), savedMs: Date.now() };
  await Bun.write(file, JSON.stringify({ subject, place: position }));
  // The bucket has the key that is done. A restore of it would add a sibling.
  await store.put("copy/a", "skipped");
  expect(
    (await store.restore(place, ["--bucket", "resumed", "--as", "copy"])).counts.restored,
  ).toBe(2);
  expect(await store.bodies("copy")).toEqual({ a: "skipped", b: "good" });
  expect(existsSync(file)).toBe(false);
});

test("the last --skip-columns and the last --machines count, with a warning", async () => {
  const file = site.path("rows.csv");
  await Bun.write(file, "key,value,ttl,note\na,1,3600,x\n");
  const imported = await store.run(
    "import",
    "rows",
    file,
    "--skip-columns",
    "ttl,note",
    "--skip-columns",
    "note",
  );
  expect(expectExit(imported, 0).stderr).toContain('"ttl,note" is ignored');
  expect((await store.ask("GET /v1/kv/rows/a")).headers.has("X-Expires-At")).toBe(true);
  const machines = ["a=127.0.0.1", "a=127.0.0.2,b=127.0.0.3,c=127.0.0.4"].flatMap((list) => [
    "--machines",
    list,
  ]);
  expect(
    expectExit(await hutch(["init", site.path("deployment"), ...machines]), 0).stderr,
  ).toContain('"a=127.0.0.1" is ignored');
});

test("a restore refuses beside a deletion on another node, and read-only ends that for good", async () => {
  const saved = site.path("doomed");
  await store.setBucket("doomed", { n: 1 });
  await store.fill("doomed", 200);
  const good = await store.listed("doomed");
  await store.save(saved, "--bucket", "doomed");
  // The job cannot list the only replicas on the third node, so it keeps running.
  await cluster.kill(2);
  const { id } = await json("POST /v1/deletions/doomed?prefix=k", other);
  const { stderr } = expectExit(
    await store.run("snapshot", "restore", saved, "--exact", "--yes"),
    78,
  );
  expect(stderr).toContain(`hutch delete doomed --cancel ${id}`);
  expect(stderr).toContain("on n3 would go unnoticed");
  const dry = expectExit(await store.run("snapshot", "restore", saved, "--exact", "--dry-run"), 78);
  expect(dry.stderr).toBe(stderr);
  await store.setBucket("doomed", { readOnly: true });
  const job = await until(
    "the job has ended",
    () => json(`GET /v1/deletions/doomed/${id}`),
    ({ state }) => state !== "running",
  );
  expect(job.problem).toMatch(/made read-only.*would also take the keys written since/);
  await cluster.restart(2);
  await store.restore(saved, ["--exact"]);
  await store.setBucket("doomed", { readOnly: false });
  expect(await store.listed("doomed")).toEqual(good);
});
