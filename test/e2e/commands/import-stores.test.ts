/** The files and folders of DynamoDB, Redis and cqlsh, through the command and over HTTP. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { sourceAt } from "../../../src/cli/keys/import-path.ts";
import { expectExit, expectFailure, Site, type Store } from "../../backup/fixture.ts";
import { hutch } from "../../harness/node-process.ts";
import {
  CQLSH,
  ITEMS,
  TEMPLATE_ENTRIES,
  TEXTS,
  sample,
  samplePath,
} from "../../records/samples.ts";

type Content = string | Uint8Array;
type Files = Readonly<Record<string, Content | undefined>>;

const site = new Site();
let store: Store;
let nameCount = 0;
const newName = (): string => `n${++nameCount}`;

beforeAll(async () => {
  store = await site.node();
});
afterAll(() => site[Symbol.asyncDispose]());

function folder(files: Files, root = site.path(newName())): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    if (content !== undefined) writeFileSync(join(root, name), content);
  }
  return root;
}

const file = (input: Content): string => join(folder({ input }), "input");

async function imported(path: string, ...args: string[]) {
  const bucket = newName();
  const { stderr } = expectExit(await store.run("import", bucket, path, ...args), 0);
  return { bucket, stderr, keys: await store.listed(bucket) };
}

async function posted(body: Content, query = "") {
  const bucket = newName();
  const response = await fetch(`${store.url}/v1/import/${bucket}?${query}`, {
    method: "POST",
    body,
  });
  return { status: response.status, text: await response.text(), keys: await store.listed(bucket) };
}

async function expectRefused(why: string, path: string, ...args: string[]): Promise<void> {
  const bucket = newName();
  expectFailure(await store.run("import", bucket, path, ...args), why);
  expect(await store.listed(bucket)).toEqual({});
}

const LATER = Math.floor(Date.now() / 1000) + 86_400;
const lines = (...rows: object[]): string => rows.map((row) => `${JSON.stringify(row)}\n`).join("");
const item = (id: string, ttl: number) => ({ Item: { id: { S: id }, ttl: { N: `${ttl}` } } });
const summary = (changes: object = {}): Files => ({
  "manifest-summary.json": lines({
    exportArn: "arn",
    itemCount: 3,
    outputFormat: "DYNAMODB_JSON",
    ...changes,
  }),
});
const FIRST = gzipSync(lines(item("old", LATER - 200_000), item("later", LATER)));
const EXPORT: Files = {
  ...summary(),
  _started: "",
  "manifest-files.md5": "x",
  "manifest-files.json": lines(
    ...[2, 0, 1].map((itemCount, at) => ({
      itemCount,
      dataFileS3Key: `p/AWSDynamoDB/01-a/data/f${at}.json.gz`,
    })),
  ),
  "data/f0.json.gz": FIRST,
  "data/f1.json.gz": gzipSync(""),
  "data/f2.json": lines(item("never", 0)),
};

test("a DynamoDB export is found from any level, unless there are two", async () => {
  const root = folder({ "notes.txt": "x" });
  const home = folder(EXPORT, join(root, "p/AWSDynamoDB/01-a"));
  for (const path of [root, home, join(home, "data")]) {
    const { keys, stderr } = await imported(path, "--key", "id");
    expect(Object.keys(keys)).toEqual(["later", "never", "old"]);
    expect(stderr.match(/left out.*/)?.[0]).toBe(
      path === root ? "left out 1 (not in the manifest): notes.txt" : undefined,
    );
  }
  folder(EXPORT, join(root, "p/AWSDynamoDB/02-b"));
  await expectRefused("2 DynamoDB exports", root, "--key", "id");
});

test("an attribute gives the expiry", async () => {
  const { bucket, keys, stderr } = await imported(
    folder(EXPORT),
    "--key",
    "id",
    "--expiry-field",
    "ttl",
  );
  expect(Object.keys(keys)).toEqual(["later", "never"]);
  expect(stderr).toContain("left out 1 key that had expired");
  const { headers } = await fetch(`${store.url}/v1/kv/${bucket}/later`);
  expect(Date.parse(headers.get("X-Expires-At")!)).toBe(LATER * 1000);
  expect(JSON.parse((await posted(FIRST, "key=id&expiry-field=ttl")).text)).toMatchObject({
    imported: 1,
    failed: 0,
    expired: 1,
  });
});

test("an item whose past TTL DynamoDB ignores is kept and counted", async () => {
  const asText = { Item: { id: { S: "text" }, ttl: { S: `${LATER - 200_000}` } } };
  const input = lines(item("old", 1_000_000_000), asText, item("gone", LATER - 200_000));
  const { keys, stderr } = await imported(file(input), "--key", "id", "--expiry-field", "ttl");
  expect(Object.keys(keys)).toEqual(["old", "text"]);
  expect(stderr).toContain("kept 2 items without an expiry");
  expect(JSON.parse((await posted(input, "key=id&expiry-field=ttl")).text)).toMatchObject({
    imported: 2,
    expired: 1,
    warnings: [expect.stringContaining("kept 2 items")],
  });
});

test("an interrupted import of an export resumes", async () => {
  const items = Array.from({ length: 1200 }, (_, at) => item(`k${at}`, 0));
  const path = folder({
    ...summary({ itemCount: 1200 }),
    "manifest-files.json": lines(
      ...["a", "b"].map((dataFileS3Key) => ({ dataFileS3Key, itemCount: 600 })),
    ),
    "data/a": lines(...items.slice(0, 600)),
    "data/b": lines(...items.slice(600)),
  });
  let isRefusing = true;
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const url = store.url + new URL(request.url).pathname;
      if (request.method !== "POST") return fetch(url);
      const body = await request.text();
      if (!isRefusing || !body.includes("k1199")) return fetch(url, { method: "POST", body });
      const problem = { code: "forbidden", status: 403, detail: "no more" };
      return Response.json(problem, { status: 403, headers: { "X-Node": "n1" } });
    },
  });
  const run = () => site.storeAt(proxy.url.origin).run("import", "resumed", path, "--key", "id");
  expectFailure(await run(), "no more");
  isRefusing = false;
  expect(expectExit(await run(), 0).stderr).toStartWith("resuming at line");
  expect(Object.keys(await store.listed("resumed"))).toHaveLength(1200);
});

test("a key that two data files have is refused with its file and line", async () => {
  const path = folder({ ...EXPORT, "data/f2.json": lines(item("old", 0)) });
  expectFailure(
    await store.run("import", newName(), path, "--key", "id"),
    /f2.json, line 1: .*an earlier row/,
  );
});

test.each<[string, Files]>([
  ["data/f2.json.gz is missing", { "data/f2.json": undefined }],
  ["f2.json has 0 items, and the manifest counts 1", { "data/f2.json": "" }],
  ["f2.json is unreadable", { "data/f2.json": '{"Item":{' }],
  ["f0.json.gz is unreadable", { "data/f0.json.gz": FIRST.subarray(0, -9) }],
  ["counts 3 items, and manifest-summary.json 4", summary({ itemCount: 4 })],
  ["Amazon Ion", summary({ outputFormat: "ION" })],
  ["it is incremental", summary({ exportType: "INCREMENTAL_EXPORT" })],
  ["manifest-files.json is missing", { "manifest-files.json": undefined }],
  ["pipe its data files", { "manifest-files.json": undefined, "manifest-summary.json": undefined }],
])("an export writes nothing: %s", (why, changes) =>
  expectRefused(why, folder({ ...EXPORT, ...changes }), "--key", "id"),
);

test("an ordinary folder stays one, and --as-files makes any folder one", async () => {
  await expectRefused("--key id", folder(EXPORT));
  expect((await imported(folder(EXPORT), "--as-files")).keys).toContainKey("data/f2.json");
  const mixed = await imported(folder({ ...EXPORT, "index.html": "x", "dump.rdb": "x" }));
  expect(mixed.keys).toContainKeys(["index.html", "data/f2.json"]);
  expect(mixed.stderr).toContain("belongs to a DynamoDB export");
  expect(mixed.stderr).toContain("name that file to import its keys");
  const alike = { "manifest-files.json": "{}", "app.manifest": "CACHE MANIFEST", "a.aof": "x" };
  expect(await imported(folder(alike), "--key", "id")).toMatchObject({
    keys: alike,
    stderr: expect.stringContaining("--key is ignored"),
  });
});

test("a folder of nothing but parts is refused with --key", async () => {
  const parts = { "part-0.csv": "id,n\na,1\n", "day=1/part-1.csv": "id,n\nb,2\n", _SUCCESS: "" };
  await expectRefused("import each file", folder(parts), "--key", "id");
});

test("a folder of JSON documents is stored file by file with --key, and one of JSON rows is refused", async () => {
  const documents = { "a.json": '{\n  "id": "a",\n  "tags": [{}, {}]\n}\n', "b.json": "[1,2]" };
  expect(await imported(folder(documents), "--key", "id")).toMatchObject({
    keys: documents,
    stderr: expect.stringContaining("--key is ignored"),
  });
  for (const [name, text] of Object.entries({
    "lines.json": lines({ id: "c", text: "x".repeat(70_000) }, { id: "d" }),
    "array.json": '[{"id":"c"},{"id":"d"}]',
    "part-00000-c000.json": lines({ id: "c" }),
  }))
    await expect(
      sourceAt(folder({ ...documents, [name]: text }), { keyField: "id" }, false),
    ).rejects.toThrow(`${name} --key id`);
});

test("a quoted line break in CSV of one column is imported", async () => {
  const body = 'title\n"Tea\nMilk"\n';
  const { keys } = await imported(join(folder({ "a.csv": body }), "a.csv"), "--key", "title");
  expect(Object.keys(keys)).toEqual(["Tea\nMilk"]);
  for (const [type, failed] of [
    ["text/csv", 0],
    ["text/tab-separated-values", 1],
  ] as const) {
    const request = { method: "POST", body, headers: { "Content-Type": type } };
    const response = await fetch(`${store.url}/v1/import/${newName()}?key=title`, request);
    expect(await response.json()).toMatchObject({ imported: 1 - failed, failed });
  }
});

test("an import goes on after the records that do not fit a full cache, and fails at its end", async () => {
  await store.setBucket("full", { cache: { bytesMax: 1024 * 1024, policy: "no-eviction" } });
  const value = "x".repeat(100_000);
  const large = Array.from({ length: 40 }, (_, at) => ({ key: `k${at}`, value }));
  const path = file(lines({ key: "a", value: "old" }, ...large, { key: "a", value: "new" }));
  const { stderr } = expectExit(await store.run("import", "full", path), 78);
  expect(stderr).toMatch(/^line 41: cache-full: .* \(key "k39"\)$/m);
  expect(await (await fetch(`${store.url}/v1/kv/full/a`)).text()).toBe("new");
});

test("a scan is imported with its numbers, and fails if a page is missing", async () => {
  const scan = sample("dynamodb/scan.out");
  expect((await imported(file(scan), "--key", "id")).keys).toEqual(ITEMS);
  expect((await posted(gzipSync(scan), "key=id")).keys).toEqual(ITEMS);
  const input = sample("dynamodb/scan-limit.out").toString();
  expectFailure(
    await hutch(["import", newName(), "-", "--key", "id", "--url", store.url], { input }),
    "LastEvaluatedKey",
  );
  expect(JSON.parse((await posted(input, "key=id")).text)).toMatchObject({
    imported: 1,
    failed: 1,
  });
});

const REMEDY = "redis-cli --rdb dump.rdb";
const COMMANDS = "appendonly.aof.2.incr.aof";

test.each(["redis-aof", "redis-plain-aof", "valkey-aof"])(
  "no part of %s is imported",
  async (name) => {
    const parts = readdirSync(samplePath(name))
      .sort()
      .map((part) => join(name, part));
    const [base, commands, manifest] = parts.map(sample);
    const joined = Buffer.concat([base, commands]);
    for (const path of [samplePath(name), samplePath(parts[0]), file(joined)])
      await expectRefused(REMEDY, path);
    for (const body of [joined, gzipSync(joined), commands, manifest])
      expect(await posted(body)).toEqual({
        status: 400,
        text: expect.stringContaining(REMEDY),
        keys: {},
      });
  },
);

test("a long append-only file writes nothing, and a piped one fails", async () => {
  const keys = Array.from({ length: 3000 }, (_, at) => `\0\x04${1000 + at}\x01x`).join("");
  const input = sample(`redis-aof/${COMMANDS}`).toString();
  await expectRefused(
    REMEDY,
    file(gzipSync(Buffer.from(`REDIS0004${keys}\xff${input}`, "latin1"))),
  );
  expectFailure(await hutch(["import", newName(), "-", "--url", store.url], { input }), REMEDY);
});

test("a base without later commands is a dump, but the server's folder is none", async () => {
  const root = folder({ "redis.conf": "" });
  cpSync(samplePath("redis-aof"), join(root, "appendonlydir"), { recursive: true });
  const base = join(
    folder({ [COMMANDS]: "" }, join(root, "appendonlydir")),
    "appendonly.aof.2.base.rdb",
  );
  expect((await imported(base)).keys).toEqual({ tea: "1" });
  await expectRefused(REMEDY, root);
});

test.each([
  ["redis-cli --rdb -", sample("redis-piped.rdb"), ["milk"]],
  ["valkey-cli --rdb -", sample("valkey-piped.rdb"), ["milk"]],
  [
    "version 15",
    Buffer.from(`REDIS0015${TEMPLATE_ENTRIES}\xff${"\0".repeat(8)}`, "latin1"),
    "abcde".split(""),
  ],
])("a dump of %s is imported", async (_, dump, names) => {
  for (const { keys } of [await imported(file(dump)), await posted(dump)])
    expect(Object.keys(keys)).toEqual(names);
});

test.each([
  ["--escape", "backslash"],
  ["--escape-twice", "twice"],
] as const)("%s reads the texts of cqlsh", async (flag, escape) => {
  for (const { keys } of [
    await imported(file(CQLSH[escape]), flag),
    await posted(CQLSH[escape], `escape=${escape}`),
  ])
    expect(Object.values(keys)).toEqual(TEXTS);
});

test("the wrong number of layers names the other option", async () => {
  expect((await imported(file(CQLSH.twice), "--escape")).stderr).toContain("--escape-twice");
  await expectRefused("pass --escape instead", file(CQLSH.backslash), "--escape-twice");
});

test("the text of PostgreSQL's COPY gets one warning, and none with the options that it names", async () => {
  const text = 'key\tvalue\npath\tC:\\\\new\njson\t{"a": "x\\\\ny"}\ntitle\t"Tea"\n';
  expect(JSON.parse((await posted(text)).text).warnings).toEqual([
    expect.stringContaining("--escape --quoting none"),
  ]);
  expect(await imported(file(text), "--escape", "--quoting", "none")).toMatchObject({
    keys: { path: "C:\\new", json: '{"a": "x\\ny"}', title: '"Tea"' },
    stderr: "imported 3, failed 0\n",
  });
});

test("an unset expiry loses no key in silence, and never expires in a bucket with a ttl", async () => {
  const input = "id,end\ngo,0001-01-01T00:00:00Z\nunix,1970-01-01T00:00:00Z\n";
  const bucket = newName();
  expectExit(await store.run("buckets", "set", bucket, "--ttl", "1h"), 0);
  const run = (...args: string[]) =>
    store.run("import", bucket, file(input), "--key", "id", "--expiry-field", "end", ...args);
  const expiryOf = async (key: string) => {
    const response = await fetch(`${store.url}/v1/kv/${bucket}/${key}`);
    return response.ok ? response.headers.get("X-Expires-At") : response.status;
  };
  expect(expectExit(await run(), 78).stderr).toMatch(/--epoch-expiry never.*"unix"/);
  expect(expectExit(await run("--epoch-expiry", "expired"), 0).stderr).toContain("left out 1 key");
  expect([await expiryOf("go"), await expiryOf("unix")]).toEqual([null, 404]);
  expectExit(await run("--epoch-expiry", "never"), 0);
  expect(await expiryOf("unix")).toBeNull();
  const report = async (query: string) =>
    JSON.parse((await posted(input, `key=id&expiry-field=end${query}`)).text);
  expect(await report("")).toMatchObject({ imported: 1, failed: 1 });
  expect(await report("&epoch-expiry=expired")).toMatchObject({ failed: 0, expired: 1 });
});

test("only the last part of a key may have a slash, unless an option allows it", async () => {
  const input = "team,id\nacme,a/b\nacme/hr,1\n";
  const { text, keys } = await posted(input, "key=team,id");
  expect(Object.keys(keys)).toEqual(["acme/a/b"]);
  expect(JSON.parse(text).errors).toMatchObject([
    { line: 3, key: "acme/hr/1", detail: expect.stringContaining("--allow-slashes") },
  ]);
  for (const allowed of [
    await posted(input, "key=team,id&allow-slashes=1"),
    await imported(file(input), "--key", "team,id", "--allow-slashes"),
  ])
    expect(Object.keys(allowed.keys)).toEqual(["acme/a/b", "acme/hr/1"]);
});

test("an input without records says that it is empty", async () => {
  for (const input of ["", " \n", "[]", "key,value\n", gzipSync("")])
    expect(JSON.parse((await posted(input)).text).warnings).toEqual([
      expect.stringContaining("is empty"),
    ]);
  for (const path of [file(""), folder({ "unwritten.txt": undefined })])
    expect((await imported(path)).stderr).toContain("the input is empty");
});
