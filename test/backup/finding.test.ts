/** The way from a lost key to the backup that has it, and restores that meet a bucket which cannot take everything. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { WHY_NO_S3 } from "../harness/s3-server.ts";
import {
  backupsIn,
  counts,
  expectExit,
  expectFailure,
  MANIFEST,
  Site,
  type Store,
} from "./fixture.ts";
import { hutch } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { midway } from "./gate.ts";
import { testUnless } from "../harness/skips.ts";

const site = new Site();
let store: Store;

beforeAll(async () => {
  store = await site.node();
});
afterAll(() => site[Symbol.asyncDispose]());

const typeOf = (headers: Headers) => ({ "Content-Type": headers.get("Content-Type") ?? "" });
const snapshot = (...args: readonly string[]) => store.run("snapshot", ...args);

testUnless(WHY_NO_S3)(
  "the commands' own output leads to a key that was deleted three backups ago",
  async () => {
    const s3 = await site.s3();
    const user = store.with(s3.environment);
    const place = "s3://backups/nightly";
    const follow = (text: string, pattern: RegExp, ...more: readonly string[]) => {
      const command = pattern.exec(text)?.[1];
      expect(command, text).toBeDefined();
      const words = command!.replace("PLACE", place).replace("BUCKET/KEY", "users/bob").split(" ");
      return user.run(...words, ...more);
    };
    await user.put("users/bob", "Bob");
    await user.put("users/bobby", "Bobby");
    await user.save(place, "--keep", "4");
    await user.delete("users/bob");
    await user.delete("users/bobby");
    for (let night = 0; night < 3; night++) await user.save(place, "--keep", "4");

    const guess = await user.run("undelete");
    const unconfirmed = await follow(guess.stderr, /hutch (snapshot restore .*--undelete)/);
    expectFailure(unconfirmed, "Write 1 key");
    const whole = await user.run("snapshot", "restore", place, "--undelete");
    expect(whole.stderr).toMatch(/older backups may have.*Write 0 keys/s);
    const merging = await follow(guess.stderr, /hutch (snapshot restore .*) --undelete/);
    expect(merging.stderr).toContain('Restore key "users/bob" of');
    const newest = await follow(guess.stderr, /hutch (snapshot restore .*) --undelete/, "--yes");
    expect(newest.stdout).toStartWith("restored 0 keys");
    const found = expectExit(await follow(newest.stderr, /`hutch (snapshot ls .*)`/), 0);
    expect(found.stdout.match(/ (deleted|value) {2}/g)?.map((state) => state.trim())).toEqual([
      ...["deleted", "deleted", "deleted", "value"],
    ]);
    expectFailure(await follow(found.stdout, /hutch (snapshot restore .*)/), "Write 1 key");
    expectExit(await follow(found.stdout, /hutch (snapshot restore .*)/, "--yes"), 0);
    expect(await user.bodies("users")).toEqual({ bob: "Bob" });
  },
);

test("`ls --from` lists complete, unfinished and damaged backups, and `rm` takes their names", async () => {
  const place = site.path("series");
  await store.put("listed/a", "1");
  for (let night = 0; night < 2; night++) await store.save(place, "--keep", "3");
  const [damaged, whole] = backupsIn(place) as [string, string];
  writeFileSync(join(place, damaged, MANIFEST), "{");
  mkdirSync(join(place, "2020-01-01t00-00-00z"));
  const listing = expectExit(await snapshot("ls", "--from", place, "--json"), 0);
  expect(JSON.parse(listing.stdout)).toMatchObject({
    snapshots: [],
    backups: [
      { name: whole, state: "complete", keys: expect.any(Number) },
      { name: damaged, state: "damaged" },
      { state: "unfinished" },
    ],
  });
  expectExit(await snapshot("ls", "--from", place, "--key", "listed/b"), 1);
  expectExit(await snapshot("rm", damaged, "--from", place, "--yes"), 0);
  expect(readdirSync(place).sort()).toEqual(["2020-01-01t00-00-00z", whole]);
  expectFailure(await snapshot("rm", damaged, "--from", place, "--yes"), "none of that name");
});

test("a missing key fails, an unmatched prefix is noted, and a place of node snapshots leads to `fetch`", async () => {
  const place = site.path("unmatched");
  await store.put("unmatched/eu", "1");
  await store.save(place);
  const restore = (...args: readonly string[]) => snapshot("restore", place, "--yes", ...args);
  for (const mode of [[], ["--overwrite"], ["--undelete", "--dry-run"]]) {
    const run = await restore("--bucket", "unmatched", "--prefix", "us", ...mode);
    expect(expectExit(run, 0).stderr.match(/begins with "us"/g)).toHaveLength(1);
    expectExit(await restore("--key", "unmatched/e", ...mode), 1);
  }
  expectFailure(await restore("--key", "unmatched/e", "--undelete"), 'key "unmatched/e"');
  expectExit(await snapshot("take", "monday", "--to", site.path("nodes")), 0);
  expectFailure(await snapshot("restore", site.path("nodes"), "--yes"), "hutch snapshot fetch");
});

test("a bucket above its quota is restored whole, and an lww bucket reports the siblings that it drops", async () => {
  const place = site.path("limits");
  await store.fill("attachments", 200, { bytes: 1000 });
  await store.setBucket("attachments", { quotaBytes: 1000 });
  await store.setBucket("carts", { blindPut: "sibling" });
  for (const value of ["tea", "milk"]) await store.put("carts/ann", value);
  await store.put("carts/bob", "rice");
  const first = await store.ask("PUT /v1/kv/carts/eve", { body: "salt" });
  await store.put("carts/eve", "hidden by the delete");
  const headers = { "X-Causal-Context": first.headers.get("X-Causal-Context")! };
  await store.ask("DELETE /v1/kv/carts/eve", { headers });
  await store.save(place);

  const target = await site.node();
  await target.put("attachments/own", "x".repeat(2000));
  await target.setBucket("attachments", { quotaBytes: 1000 });
  await target.setBucket("carts", { conflicts: "lww" });
  const { buckets, stderr } = await target.restore(place, ["--bucket", "attachments,carts"]);
  expect(buckets).toMatchObject([{ counts: { restored: 200 } }, { withSiblings: 2 }]);
  expect(stderr).toContain("keeps only the newest value of 2 keys with siblings");
  expect(await target.bodies("carts")).toEqual({ ann: "milk", bob: "rice" });
  expect((await target.run("doctor")).stdout).toContain("bucket-full");
  expect((await target.run("status")).stdout).toContain("above the quota in bucket attachments");
});

test("a restore over a slow line goes on after the node has noticed that the bucket is above its quota", async () => {
  const quotaBytes = 2 * 1024 * 1024;
  const place = site.path("slow-line");
  const [source, target] = await Promise.all([site.node(), site.node()]);
  await source.fill("attachments", 120, { bytes: 100_000 });
  await source.setBucket("attachments", { quotaBytes });
  await source.fill("users", 20);
  await source.save(place);

  // The line takes twice the quota, and holds all later requests.
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let passedBytes = 0;
  using line = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      const body = method === "GET" ? null : await request.bytes();
      if (passedBytes > 2 * quotaBytes && pathname === "/v1/restore/attachments" && body?.length) {
        held.resolve();
        await released.promise;
      }
      passedBytes += body?.length ?? 0;
      return fetch(target.url + pathname + search, { method, body, headers: typeOf(headers) });
    },
  });
  const restoring = site.storeAt(line.url.origin).restore(place);
  try {
    await midway(held.promise, restoring);
    const put = () => fetch(`${target.url}/v1/kv/attachments/probe`, { method: "PUT", body: "x" });
    await until("a PUT is refused", async () => (await put()).status === 507);
    await target.delete("attachments/probe");
    expect(Object.keys(await target.listed("attachments")).length).toBeLessThan(120);
    expect(await target.listed("users")).toEqual({});
  } finally {
    released.resolve();
  }
  expect((await restoring).counts).toEqual(counts({ restored: 140 }));
  for (const bucket of ["attachments", "users"])
    expect(await target.bodies(bucket)).toEqual(await source.bodies(bucket));
});

test("a strong bucket drops no siblings, because it refuses the backup of an ordinary one", async () => {
  const place = site.path("siblings");
  await store.setBucket("names", { blindPut: "sibling" });
  for (const value of ["older", "newer"]) await store.put("names/ann", value);
  await store.save(place);

  const target = await site.node();
  await target.setBucket("names", { strong: true });
  const { exitCode, stderr } = await target.run(
    "snapshot",
    "restore",
    place,
    "--bucket",
    "names",
    "--yes",
  );
  expect([exitCode, stderr]).toEqual([
    78,
    expect.stringContaining("it is strong here and an ordinary bucket"),
  ]);
  expect(await target.bodies("names")).toEqual({});
});

test("a bucket that a node refuses midway keeps its counts, and does not stop the restore of the others", async () => {
  const place = site.path("refused");
  for (const bucket of ["first", "second"]) await store.put(`${bucket}/key`, bucket);
  await store.fill("first", 1500, { bytes: 1 });
  await store.save(place);
  const target = await site.node();
  // A node of the third release applies the quota to a restore.
  using older = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { method, headers } = request;
      const body = method === "GET" ? null : await request.bytes();
      if (method !== "POST" || pathname !== "/v1/restore/first")
        return fetch(target.url + pathname + search, { method, body, headers: typeOf(headers) });
      const errors = [{ line: 1, code: "quota-exceeded", detail: "Cannot write above the quota" }];
      return Response.json(
        { counts: counts({ restored: 7 }), errors },
        { headers: { "X-Node": "n1" } },
      );
    },
  });
  const { stderr, buckets } = await site
    .storeAt(older.url.origin)
    .restore(place, ["--bucket", "first,second"], 78);
  expect(stderr).toContain("Cannot restore first");
  expect(stderr).toContain("bucket first: restored 14 keys, and was then refused: Cannot write");
  expect(buckets).toMatchObject([{ counts: { restored: 14 } }, { counts: { restored: 1 } }]);
  expect(await target.bodies("second")).toEqual({ key: "second" });
});

test("`hutch restore` leads to `snapshot restore`", async () => {
  expectFailure(await store.run("restore"), "hutch snapshot restore PLACE");
});

test("`buckets delete` leads to the command that empties the bucket", async () => {
  await store.put("doomed/key", "1");
  const { stderr } = await store.run("buckets", "delete", "doomed", "--yes");
  expectExit(await store.run(.../`hutch (.*)`/.exec(stderr)![1]!.split(" "), "--yes"), 0);
  expectExit(await store.run("buckets", "delete", "doomed", "--yes"), 0);
});

test.each([
  ["ordinary", {}],
  ["lww", { conflicts: "lww" }],
  ["cache", { cache: { bytesMax: "1MiB" } }],
])("one command drops a bucket with its keys: %s", async (kind, properties) => {
  const bucket = `dropped-${kind}`;
  await store.setBucket(bucket, { ttl: 3600, ...properties });
  await store.put(`${bucket}/key`, "1");
  expectExit(await store.run("buckets", "delete", bucket, "--with-keys", "--yes"), 0);
  expect(await store.bucketNames()).not.toContain(bucket);
  expect((await fetch(`${store.url}/v1/kv/${bucket}/key`)).status).toBe(404);
});

test("a dropped strong bucket stays strong through a late write and its restore, until the command is repeated", async () => {
  const place = site.path("before-the-drop");
  const drop = () => store.run("buckets", "delete", "links", "--with-keys", "--yes");
  await store.setBucket("links", { strong: true, ttl: 3600 });
  await store.put("links/saved", "1");
  await store.save(place, "--bucket", "links");
  expect(expectExit(await drop(), 0).stderr).toMatch(/links stays strong.*repeat the command/);
  await store.put("links/late", "2");
  await store.restore(place, ["--bucket", "links", "--undelete"]);
  expect(await store.bodies("links")).toEqual({ late: "2", saved: "1" });
  expect(await store.properties("links")).toMatchObject({ strong: true, ttl: 3600 });
  expectExit(await drop(), 0);
  expect(expectExit(await drop(), 0).stderr).toContain("bucket links is deleted");
  expect(await store.bucketNames()).not.toContain("links");
  expectExit(await store.run("buckets", "set", "links"), 0);
  expect(await store.bucketNames()).toContain("links");
});

test("a read-only bucket without links says so to writers and in the list, and is not dropped", async () => {
  await store.put("frozen/key", "1");
  expectExit(await store.run("buckets", "set", "frozen", "--read-only", "true"), 0);
  for (const words of ["put frozen/key 2", "buckets delete frozen --with-keys --yes"])
    expectFailure(await store.run(...words.split(" ")), "has made the bucket read-only");
  expect((await store.run("buckets")).stdout).toContain("bucket frozen is read-only\n");
  expect(await store.bodies("frozen")).toEqual({ key: "1" });
});

test.each([
  ["plain backups", ["--keep", "4"]],
  ["recovery points", ["--incremental"]],
])(
  "among %s, the refusal of a deleted bucket has the command that restores it",
  async (kind, how) => {
    const [place, bucket] = [site.path(kind.replace(" ", "-")), `gone-${how[0]!.slice(2)}`];
    await store.put("stays/k", "v");
    for (const value of ["earlier", "last"]) {
      await store.put(`${bucket}/k`, value);
      await store.save(place, ...how);
    }
    await store.delete(`${bucket}/k`);
    await store.ask(`DELETE /v1/buckets/${bucket}`);
    await store.save(place, ...how);
    const refused = expectExit(await snapshot("restore", place, "--bucket", bucket, "--yes"), 64);
    const command = /; run `hutch (snapshot restore .*)`/.exec(refused.stderr)?.[1];
    expect(command, refused.stderr).toEndWith(`--bucket ${bucket} --url ${store.url} --undelete`);
    expectExit(await hutch([...command!.split(" "), "--yes"]), 0);
    expect(await store.bodies(bucket)).toEqual({ k: "last" });
    expectFailure(
      await snapshot("restore", place, "--bucket", "never"),
      "no other readable backup",
    );
  },
);

test("the refusals of plain rows and of a bucket with keys name what works", async () => {
  const files = { "rows.ndjson": '{"name":"Ann","id":1}\n', "rows.csv": "name;id\nBob;2\n" };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(site.path(name), text);
    const refused = expectExit(await store.run("import", "rows", site.path(name)), 78);
    const option = /as in (--key \S+)/.exec(refused.stderr)![1]!.split(" ");
    expectExit(await store.run("import", "rows", site.path(name), ...option), 0);
  }
  expect(Object.keys(await store.listed("rows"))).toEqual(["1", "2"]);
  const { stderr } = expectExit(await store.run("buckets", "delete", "rows", "--yes"), 78);
  expect(stderr).not.toContain("only a cache");
  const command = /`hutch (buckets delete rows [^`]*)`/.exec(stderr)![1]!.split(" ");
  expectExit(await store.run(...command, "--yes"), 0);
  expect(await store.listed("rows")).toEqual({});
});
