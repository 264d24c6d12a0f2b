/** What a restore without `--overwrite` brings back, what it leaves, and how it counts both. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  COLLECTING,
  counts,
  EXPORT_POLL_MS,
  expectExit,
  expectFailure,
  filesIn,
  LARGE,
  large,
  shown,
  Site,
  type Store,
} from "./fixture.ts";
import { until } from "../harness/until.ts";
import { midway } from "./gate.ts";

/** The properties of each kind of bucket, and the form that a value has in it. */
const KINDS: readonly (readonly [name: string, properties: object, value: typeof large])[] = [
  ["plain", {}, String],
  ["lww", { conflicts: "lww" }, String],
  ["strong", { strong: true }, String],
  ["large", LARGE, large],
  ["strong-large", { strong: true, ...LARGE }, large],
];
const NAMES = KINDS.map(([name]) => name);

/** Runs `body` with a bucket of each kind. */
async function inEveryKind(
  store: Store,
  body: (put: (key: string, text: string) => Promise<void>, bucket: string) => Promise<void>,
): Promise<void> {
  for (const [bucket, , value] of KINDS)
    await body((key, text) => store.put(`${bucket}/${key}`, value(text)), bucket);
}

async function createKinds(store: Store): Promise<void> {
  for (const [bucket, properties] of KINDS) await store.setBucket(bucket, properties);
}

async function contentsOf(store: Store, buckets: readonly string[]): Promise<object> {
  return Object.fromEntries(
    await Promise.all(buckets.map(async (bucket) => [bucket, await store.contents(bucket)])),
  );
}

const USERS = 6000;
const DEAD = 300;

interface Collecting {
  /** The cluster that was saved, and has deleted keys since. */
  readonly source: Store;
  /** A new cluster with expired keys in another bucket. */
  readonly target: Store;
  /** A cluster that has restored a backup from after the deletions. */
  readonly later: Store;
  readonly users: Awaited<ReturnType<Store["listed"]>>;
}

/** The dead keys of `users` sort before its live ones, so they can be collected while the rest still comes in. */
async function startCollecting(site: Site): Promise<Collecting> {
  const place = site.path("backup");
  const file = site.path("users.ndjson");
  const start = () => site.node(COLLECTING);
  const [source, target, later] = await Promise.all([start(), start(), start()]);
  await createKinds(source);
  await inEveryKind(source, async (put) => {
    for (const key of ["kept", "changed", "deleted"]) await put(key, key);
  });
  await source.fill("users", USERS, { bytes: 400 });
  const users = await source.listed("users");
  await source.fill("users", DEAD, { prefix: "a", ttl: 1 });
  await source.save(place);
  expectExit(await source.run("export", "users", file), 0);
  await inEveryKind(source, async (put, bucket) => {
    await put("changed", "later");
    await source.delete(`${bucket}/deleted`);
  });
  await source.save(site.path("later"));
  await later.restore(
    site.path("later"),
    NAMES.flatMap((bucket) => ["--bucket", bucket]),
  );
  await target.fill("scratch", DEAD, { ttl: 1 });
  return { source, target, later, users };
}

// These nodes start first, so that their `gc-delay` passes while the other tests run.
const collectingSite = new Site();
let collecting: Collecting;
beforeAll(async () => {
  collecting = await startCollecting(collectingSite);
});
afterAll(() => collectingSite[Symbol.asyncDispose]());

describe("the backups of two days", () => {
  const site = new Site();
  const [monday, tuesday] = [site.path("monday"), site.path("tuesday")];
  const buckets = [...NAMES, "crdts", "redis", "mixed", "orders"];
  let source: Store;
  let tuesdayState: object;

  beforeAll(async () => {
    source = await site.node();
    await createKinds(source);
    await source.setBucket("mixed", LARGE);
    await source.setBucket("orders", { strong: true });
    await inEveryKind(source, async (put) => {
      for (const key of ["same", "changed", "deleted"]) await put(key, `${key} on Monday`);
    });
    await source.put("mixed/grows", "small");
    await source.put("mixed/shrinks", large("large"));
    await source.patch("orders/number", { increment: 100 });
    await source.patch("crdts/counter", { increment: 100 });
    await source.patch("crdts/set", { add: ["a", "b"] });
    await source.patch("crdts/map", { set: { name: "Ann", old: 1 } });
    await source.patch("crdts/deleted", { increment: 1 });
    await source.redis("redis", "RPUSH list a b");
    await source.save(monday);

    await inEveryKind(source, async (put, bucket) => {
      for (const key of ["changed", "added"]) await put(key, `${key} on Tuesday`);
      await source.delete(`${bucket}/deleted`);
    });
    await source.put("mixed/grows", large("large"));
    await source.put("mixed/shrinks", "small");
    await source.patch("orders/number", { increment: 100 });
    await source.patch("crdts/counter", { increment: 100 });
    await source.patch("crdts/set", { add: ["c"], remove: ["a"] });
    await source.patch("crdts/map", { set: { name: "Anna" }, delete: ["old"] });
    await source.delete("crdts/deleted");
    await source.redis("redis", "LPOP list");
    await source.save(tuesday);
    tuesdayState = await contentsOf(source, buckets);
  });
  afterAll(() => site[Symbol.asyncDispose]());

  function expectInEveryKind(
    restored: Awaited<ReturnType<Store["restore"]>>,
    expected: Parameters<typeof counts>[0],
  ): void {
    const found = restored.buckets.filter(({ name }) => NAMES.includes(name));
    expect(Object.fromEntries(found.map(({ name, counts }) => [name, counts]))).toEqual(
      Object.fromEntries(NAMES.map((name) => [name, counts(expected)])),
    );
  }

  test("Monday's and then Tuesday's give the state of Tuesday, and a repetition changes nothing", async () => {
    await using own = new Site();
    const target = await own.node();
    expectInEveryKind(await target.restore(monday), { restored: 3 });
    const second = await target.restore(tuesday);
    expect(await contentsOf(target, buckets)).toEqual(tuesdayState);
    expectInEveryKind(second, { restored: 2, removed: 1, unchanged: 1 });
    const third = await target.restore(tuesday);
    expect(third.counts).toMatchObject({ restored: 0, siblings: 0, removed: 0, newer: 0 });
    expect(await contentsOf(target, buckets)).toEqual(tuesdayState);
  });

  test("--dry-run counts Tuesday's and writes nothing, and Monday's changes nothing after Tuesday's", async () => {
    await using own = new Site();
    const target = await own.node();
    const dry = await target.run("snapshot", "restore", tuesday, "--dry-run", "--json");
    expect(await target.bucketNames()).toEqual([]);
    const first = await target.restore(tuesday);
    expect(JSON.parse(expectExit(dry, 0).stdout).counts).toEqual(first.counts);
    expectInEveryKind(first, { restored: 3, expired: 1 });
    const second = await target.restore(monday);
    expect(await contentsOf(target, buckets)).toEqual(tuesdayState);
    expectInEveryKind(second, { unchanged: 1, newer: 1, deleted: 1 });
  });

  test("Monday's leaves the newer and the deleted keys of the cluster that it came from", async () => {
    const restored = await source.restore(monday);
    expect(await contentsOf(source, buckets)).toEqual(tuesdayState);
    expectInEveryKind(restored, { unchanged: 1, newer: 1, deleted: 1 });
    const newer = restored.buckets.reduce((sum, bucket) => sum + bucket.counts.newer, 0);
    expect(restored.counts.newer).toBe(newer);
    const { stdout, stderr } = await source.run("snapshot", "restore", monday, "--yes");
    expect(stdout + stderr).toContain("--overwrite");
  });

  test("--bucket, --prefix and --as select keys and give them another bucket of the same kind", async () => {
    await using own = new Site();
    const target = await own.node();
    for (const [bucket, , value] of KINDS) {
      const copy = `${bucket}-copy`;
      const args = ["--bucket", bucket, "--prefix", "ch", "--as", copy];
      expect((await target.restore(monday, args)).counts).toEqual(counts({ restored: 1 }));
      expect(await target.bodies(copy)).toEqual({ changed: shown(value("changed on Monday")) });
      expect(await target.properties(copy)).toEqual(await source.properties(bucket));
    }
    expect(await target.bucketNames()).toEqual(NAMES.map((name) => `${name}-copy`).sort());
  });

  test("a value that was written independently stays beside the saved one, or wins as the later one", async () => {
    await using own = new Site();
    const target = await own.node();
    await createKinds(target);
    await inEveryKind(target, (put) => put("same", "written here"));
    const { buckets } = await target.restore(monday);
    expect((await target.bodies("plain"))["same"]).toBe("same on Monday | written here");
    expect(buckets.find(({ name }) => name === "plain")?.counts.siblings).toBe(1);
    for (const [bucket, , value] of KINDS)
      expect((await target.bodies(bucket))["same"], bucket).toContain(shown(value("written here")));
  });

  test("a bucket of another kind is refused, also by a dry run, and the others are restored", async () => {
    await using own = new Site();
    const target = await own.node();
    await target.put("strong/key", "written before the bucket could become strong");
    const dry = await target.run("snapshot", "restore", monday, "--dry-run");
    expect(dry.stderr).toContain("bucket plain: would restore");
    expect(dry.stderr).not.toContain("bucket strong: would restore");
    expectFailure(await target.run("snapshot", "restore", monday, "--yes"), "--as");
    expect(Object.keys(await target.contents("strong"))).toEqual(["key"]);
    expect(Object.keys(await target.contents("strong-large"))).toHaveLength(3);
  });

  test("wrong selections are refused", async () => {
    const restore = (...args: string[]) =>
      source.run("snapshot", "restore", monday, "--yes", ...args);
    expectFailure(await restore("--bucket", "absent"), "absent");
    expectExit(await restore("--as", "copy"), 64);
    expectFailure(await restore("--bucket", "plain", "--as", "No Bucket"), "No Bucket");
  });
});

test("properties that an operator has set stay, and values keep their expiry or their lack of one", async () => {
  await using site = new Site();
  const [source, target] = await Promise.all([site.node(), site.node()]);
  await source.setBucket("shop", LARGE);
  await source.put("shop/lasting", "small");
  await source.put("shop/lasting-large", large("lasting"));
  await source.setBucket("shop", { ttl: 3600, conflicts: "lww" });
  await source.put("shop/expiring", "small");
  await source.put("shop/expiring-large", large("expiring"));
  await source.setBucket("shop", { readOnly: true, valueBytesMax: "16MiB" });
  const saved = await source.contents("shop");
  await source.save(site.path("backup"));

  await source.setBucket("shop", { ttl: 0, conflicts: "siblings", readOnly: false });
  await target.setBucket("shop", { ...LARGE, ttl: 60 });
  for (const store of [source, target]) {
    const properties = await store.properties("shop");
    const { stderr } = await store.restore(site.path("backup"));
    expect(await store.properties("shop")).toEqual(properties);
    for (const name of [/ttl/, /conflicts/, /read-?only/i]) expect(stderr).toMatch(name);
    expect(await store.contents("shop")).toEqual(saved);
  }
});

describe("after tombstones were collected", () => {
  const site = collectingSite;
  const place = site.path("backup");
  const file = site.path("users.ndjson");
  let source: Store;
  let target: Store;
  let later: Store;
  let users: Collecting["users"];

  beforeAll(async () => {
    ({ source, target, later, users } = collecting);
    await target.untilCollected("scratch");
    await source.untilCollected("users", USERS);
    for (const store of [source, later])
      for (const bucket of NAMES) await store.untilCollected(bucket, 2);
  });

  test("a new bucket of the same cluster takes every key", async () => {
    const restored = await source.restore(place, ["--bucket", "users", "--as", "copy"]);
    expect(restored.counts).toEqual(counts({ restored: USERS, expired: DEAD }));
    expect(await source.listed("copy")).toEqual(users);
  });

  test("an earlier backup does not bring back what a later one has deleted", async () => {
    const contents = await contentsOf(later, NAMES);
    await later.restore(
      place,
      NAMES.flatMap((bucket) => ["--bucket", bucket]),
      78,
    );
    expect(await contentsOf(later, NAMES)).toEqual(contents);
  });

  test("an export is imported whole into a new bucket", async () => {
    expectExit(await source.run("import", "imported", file), 0);
    expect(await source.listed("imported")).toEqual(users);
  });

  test("a killed restore goes on, also when the dead keys of the backup were collected meanwhile", async () => {
    const [gated, gate] = await site.gated(target);
    const args = ["--bucket", "users"];
    const closed = gate.closeAfter(2_000_000);
    const restore = gated.start("snapshot", "restore", place, "--yes", ...args);
    await midway(closed, restore.exited);
    await restore.end("SIGKILL");
    gate.reset();
    expect(Object.keys(await target.listed("users")).length).toBeWithin(1, USERS);
    expect(filesIn(site.stateHome)).not.toEqual({});
    const isCollected = async () =>
      (await target.exported("users")).every((line) => !line.startsWith('{"key":"a'));
    await until("no dead key is left", isCollected, Boolean, undefined, EXPORT_POLL_MS);
    expect((await gated.restore(place, args)).counts).toMatchObject({
      maybeDeleted: 0,
      deleted: 0,
    });
    expect(await target.listed("users")).toEqual(users);
    expect(filesIn(site.stateHome)).toEqual({});
  });

  test.each(KINDS)("a new cluster takes the whole bucket %s", async (bucket) => {
    const restored = await target.restore(place, ["--bucket", bucket]);
    expect(restored.counts).toEqual(counts({ restored: 3 }));
  });

  test.each(KINDS)(
    "a key that the live bucket %s lacks returns only with --undelete",
    async (bucket, _, value) => {
      const live = { kept: shown(value("kept")), changed: shown(value("later")) };
      const left = await source.restore(place, ["--bucket", bucket], 78);
      expect(left.counts).toEqual(counts({ unchanged: 1, newer: 1, maybeDeleted: 1 }));
      expect(left.stderr).toContain("--undelete");
      expect(await source.bodies(bucket)).toEqual(live);
      await source.restore(place, ["--bucket", bucket, "--undelete"]);
      expect(await source.bodies(bucket)).toEqual({ ...live, deleted: shown(value("deleted")) });
    },
  );
});
