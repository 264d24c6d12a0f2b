/** `restore --exact`, `--changed-since` and `--list`, repeated selections, and the reports of import and export. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { runInTerminal } from "../harness/node-process.ts";
import { type Contents, counts, expectExit, LARGE, large, Site, type Store } from "./fixture.ts";

const KINDS: readonly (readonly [name: string, properties: object, value: typeof large])[] = [
  ["plain", {}, String],
  ["sibling", { blindPut: "sibling" }, String],
  ["lww", { conflicts: "lww" }, String],
  ["strong", { strong: true }, String],
  ["large", LARGE, large],
  ["strong-large", { strong: true, ...LARGE }, large],
];
const NAMES = [...KINDS.map(([name]) => name), "crdts", "odd"];
/** UTF-16 orders the last two differently from their bytes. */
const ODD_KEYS = ['"', "\\", "\n", "\0", "\uffff", "😀"].map((key) => Buffer.from(key));

const site = new Site();
const place = site.path("backup");
let store: Store;
let saved: readonly Contents[];

const contentsOf = (of: Store) => Promise.all(NAMES.map((name) => of.contents(name)));
const user = (at: number): string => `users/k${String(at).padStart(6, "0")}`;
const restore = (...args: string[]) => store.run("snapshot", "restore", place, ...args);
const each = (from: number, count: number, work: (at: number) => Promise<void>) =>
  Promise.all(Array.from({ length: count }, (_, at) => work(from + at)));

async function putOdd(suffix: string, body: string): Promise<void> {
  for (const start of [...ODD_KEYS, Buffer.from([0xff])]) {
    const key = Buffer.concat([start, Buffer.from(suffix)]).toString("base64url");
    await store.ask(`PUT /v1/kv64/odd/${key}`, { body });
  }
}

beforeAll(async () => {
  store = await site.node();
  for (const [name, properties, value] of KINDS) {
    await store.setBucket(name, properties);
    for (const key of ["same", "spoiled", "deleted"])
      await store.put(`${name}/${key}`, value(key), { "X-Meta-By": "Ann", "X-TTL": "1h" });
    await store.put(`${name}/was-dead`, "old");
    await store.delete(`${name}/was-dead`);
  }
  await store.put("sibling/spoiled", "second");
  await store.patch("crdts/counter", { increment: 5 });
  await store.patch("crdts/set", { add: ["a", "b"] });
  await putOdd("", "good");
  await store.setBucket("cache", { cache: { bytesMax: 16 * 1024 * 1024 } });
  await store.fill("users", 200);
  for (const key of ["a/1", "a/2", "b/1", "c/1"]) await store.put(`parts/${key}`, "good");
  saved = await contentsOf(store);
  await store.save(place);
});
afterAll(() => site[Symbol.asyncDispose]());

test("--exact makes buckets of every kind equal to the backup, also read-only ones, and a repetition writes nothing", async () => {
  const since = new Date().toISOString();
  for (const [name, , value] of KINDS) {
    for (const key of ["spoiled", "added", "was-dead"])
      await store.put(`${name}/${key}`, value("garbage"));
    await store.delete(`${name}/deleted`);
  }
  for (const name of ["plain", "sibling", "lww"]) await store.setBucket(name, { readOnly: true });
  for (const key of ["counter", "added"]) await store.patch(`crdts/${key}`, { increment: 100 });
  await store.patch("crdts/set", { remove: ["a"] });
  for (const suffix of ["", "+"]) await putOdd(suffix, "bad");
  for (const bucket of ["cache", "unsaved"]) await store.put(`${bucket}/own`, "stays");
  const token = async () =>
    Number((await store.ask("GET /v1/kv/strong/spoiled")).headers.get("X-Fencing-Token"));
  const tokenBefore = await token();
  const watch = store.start("watch", "plain", "--json", "--prefix", "add", "--prefix", "spo");
  site.defer(() => watch.end("SIGKILL"));
  await watch.until('"ready"');

  const asked = expectExit(await restore("--exact", "--changed-since", since), 64);
  expect(asked.stderr).toContain("Write 21 keys and delete 20 keys");
  const { buckets } = await store.restore(place, ["--exact"]);
  for (const [name] of KINDS)
    expect(buckets.find((one) => one.name === name)?.counts, name).toEqual(
      counts({ unchanged: 1, overwritten: 1, restored: 1, removed: 2 }),
    );
  expect(await contentsOf(store)).toEqual([...saved]);
  expect(await token()).toBeGreaterThan(tokenBefore);
  expect(await watch.until('"value":"spoiled"')).toContain('"value":"spoiled"');
  expect(await watch.until('"key":"added","deleted":true')).not.toMatch(/was-dead|"key":"deleted"/);
  for (const bucket of ["cache", "unsaved"])
    expect(await (await store.ask(`GET /v1/kv/${bucket}/own`)).text()).toBe("stays");

  const versions = () => Promise.all(NAMES.map((name) => store.exported(name)));
  const before = await versions();
  await store.restore(place, ["--exact"]);
  expect(await versions()).toEqual(before);
  expect(await store.patch("crdts/counter", { increment: 1 })).toBe(6);
  expect(await store.patch("crdts/added", { increment: 1 })).toBe(1);
});

test("--exact refreshes staging without siblings or its own keys, also for a large value of the same size", async () => {
  const staging = await site.node();
  for (const key of ["same", "own"]) await staging.put(`plain/${key}`, "staging");
  await staging.restore(place);
  expect((await staging.bodies("plain"))["same"]).toBe("same | staging");
  const expiresAt = (await staging.ask("HEAD /v1/kv/large/same")).headers.get("X-Expires-At")!;
  await staging.put("large/same", large("else"), { "X-Meta-By": "Ann", "X-Expires-At": expiresAt });
  await staging.restore(place, ["--exact"]);
  expect(await contentsOf(staging)).toEqual([...saved]);
});

test("--exact keeps an equal large value that was written again beyond its saved expiry", async () => {
  const node = await site.node();
  await node.setBucket("large", LARGE);
  const [keys, ttlMs] = [["changed", "equal", "idle"], 15_000];
  for (const key of keys) await node.put(`large/${key}`, large(key), { "X-TTL": `${ttlMs}ms` });
  const expired = Bun.sleep(ttlMs + 100);
  await node.save(site.path("renewed"));
  for (const key of ["changed", "equal"])
    await node.put(`large/${key}`, large("equal"), { "X-TTL": "1h" });
  await expired;
  await node.restore(site.path("renewed"), ["--exact"]);
  const left = await node.bodies("large");
  expect(Object.keys(left)).toEqual(["equal"]);
});

test("--changed-since undoes a deploy with the nightly backup, and loses only the morning's writes to its keys", async () => {
  await each(0, 50, (at) => store.put(user(at), "morning"));
  await each(190, 10, (at) => store.delete(user(at)));
  await each(200, 20, (at) => store.put(user(at), "morning"));
  const right = await store.listed("users");
  await Bun.sleep(2);
  const undo = ["--bucket", "users", "--exact", "--changed-since", new Date().toISOString()];
  await each(35, 35, (at) => store.put(user(at), "garbage"));
  await each(100, 5, (at) => store.delete(user(at)));
  await each(300, 5, (at) => store.put(user(at), "garbage"));

  const { stderr } = expectExit(await restore("--bucket", "users", "--overwrite", "--dry-run"), 0);
  expect(stderr).toContain(`  overwrite ${user(9)}\n  and 75 more; --list prints all\n`);
  const listed = expectExit(await restore(...undo, "--list"), 0)
    .stdout.trimEnd()
    .split("\n");
  expect([listed.length, listed[35], listed[44]]).toEqual([
    45,
    `restore\t${user(100)}`,
    `delete\t${user(304)}`,
  ]);
  await store.restore(place, undo);
  const now = await store.listed("users");
  expect(Object.keys({ ...right, ...now }).filter((key) => right[key] !== now[key])).toHaveLength(
    15,
  );
  expect(expectExit(await restore(...undo.with(-1, "400d"), "--yes"), 78).stderr).toContain(
    "gc-delay",
  );
});

test("a restore takes repeated keys and prefixes whole, and fails for each missing key", async () => {
  for (const key of ["a", "a/1", "a/2", "a/3", "b/1", "c/1", "c0"])
    await store.put(`parts/${key}`, "bad");
  const keys = ["--key", "parts/b/1", "--key", "parts/a/1", "--overwrite"];
  const missing = await restore("--key", "parts/no", ...keys, "--key", "users/no", "--yes");
  expect(expectExit(missing, 1).stderr).toContain('key "parts/no", key "users/no"');
  expect((await store.restore(place, keys)).counts).toEqual(counts({ overwritten: 2 }));
  const prefixes = ["c/", "a/", "a/2"].flatMap((prefix) => ["--prefix", prefix]);
  const { counts: exact } = await store.restore(place, [
    "--bucket",
    "parts",
    ...prefixes,
    "--exact",
  ]);
  expect(exact).toEqual(counts({ unchanged: 1, overwritten: 2, removed: 1 }));
  await store.restore(place, ["--key", "parts/a", "--exact"]);
  expect(Object.keys(await store.listed("parts"))).toEqual(["a/1", "a/2", "b/1", "c/1", "c0"]);
});

test("other commands take a repeated selection whole, a deletion refuses it, and other options keep the last value", async () => {
  for (const key of ["a/1", "a/2", "b/1", "c/1"]) await store.put(`twice/${key}`, "v");
  const prefixes = ["c/", "a/", "a/2"].flatMap((prefix) => ["--prefix", prefix]);
  expect(expectExit(await store.run("delete", "twice", ...prefixes, "--yes"), 64).stderr).toContain(
    "--prefix twice",
  );
  expectExit(await store.run("snapshot", "rm", "x", "--node", "a", "--node", "b", "--yes"), 64);
  expect((await store.run("list", "twice", ...prefixes)).stdout).toBe("a/1\na/2\nc/1\n");
  const last = await store.run(
    "list",
    "twice",
    ...prefixes,
    "--reverse",
    "--limit",
    "1",
    "--limit",
    "2",
  );
  expect(last.stdout).toBe("c/1\na/2\n");
  const keys = ["--key", "parts/no", "--key", "parts/b/1"];
  expect((await store.run("ring", ...keys)).stdout).toMatch(/parts\/no.*parts\/b\/1/s);
  const found = await store.run("snapshot", "ls", "--from", place, ...keys);
  expect(expectExit(found, 1).stdout).toContain("--key parts/b/1");
});

test.each([false, true])(
  "an import into an emptied bucket names the option that brings the keys back (strong: %p)",
  async (strong) => {
    const [bucket, file] = [`emptied-${strong}`, site.path(`emptied-${strong}.ndjson`)];
    await store.setBucket(bucket, { strong });
    await store.patch(`${bucket}/a`, { set: { flags: { deleted: true } } });
    for (const key of ["b", "c"]) await store.patch(`${bucket}/${key}`, { increment: 1 });
    await store.delete(`${bucket}/c`);
    expect((await store.run("export", bucket, file)).stderr).toBe(
      "exported 2 keys and 1 tombstone\n",
    );
    for (const key of ["a", "b"]) await store.delete(`${bucket}/${key}`);
    expect(expectExit(await store.run("import", bucket, file), 0).stderr).toBe(
      "imported 3, failed 0\n" +
        "restored 0 keys, left 3 (2 deleted in the cluster, 1 deleted or expired in the backup)\n" +
        "--mode write brings deleted keys back\n",
    );
    expect((await store.run("import", bucket, file, "--mode", "write")).stderr).toContain(
      "restored 2 keys",
    );
    expect(Object.keys(await store.listed(bucket))).toEqual(["a", "b"]);
  },
);

test.each(["users.ndjson", "users.csv.gz"])(
  "an unknown bucket neither creates nor replaces %s",
  async (name) => {
    const file = site.path(name);
    expectExit(await store.run("export", "usres", file), 64);
    expect(existsSync(file)).toBe(false);
    expectExit(await store.run("export", "users", file), 0);
    const good = readFileSync(file);
    expect(expectExit(await store.run("export", "usres", file), 64).stderr).toContain('"usres"');
    expect(readFileSync(file)).toEqual(good);
  },
);

test("an export shows its progress on a terminal", async () => {
  const args = ["export", "users", site.path("watched.ndjson"), "--url", store.url];
  expect((await runInTerminal(args, 120)).output).toMatch(/% \| .* left.*exported/s);
});
