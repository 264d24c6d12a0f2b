/** docs/from-redis.md: its settings and code in an application. docs/reference/import.md: its commands on what other stores export. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess } from "../harness/node-process.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { hutchInShell } from "../harness/program.ts";

const blocks = ["docs/from-redis.md", "docs/reference/adapters.md"].flatMap((page) =>
  blocksOf(pageText(page)),
);
const textsIn = (wanted) =>
  blocks.filter(({ language }) => language === wanted).map(({ lines }) => lines.join("\n"));
const imports = blocksOf(pageText("docs/reference/import.md"))
  .filter(({ language }) => language === "sh")
  .flatMap(({ lines }) => lines)
  .join("\n");
const directory = mkdtempSync(join(tmpdir(), "hutch-stores-"));
const tools = join(directory, "tools");
/** In seconds, as other stores have it: tomorrow. */
const EXPIRY = Math.floor(Date.now() / 1000) + 86_400;
/** As the programs of these stores write them. */
const EXPORTS = {
  "cloudflare-kv.json": `[
  {"key":"user/1","value":"Anna Müller"},
  {"key":"user/2","value":"SGFsbG8=","base64":true},
  {"key":"user/3","value":"soon gone","expiration":${EXPIRY},"metadata":{"team":"red","level":3}},
  {"key":"user/4","value":"in an hour","expiration_ttl":3600}
]
`,
  "consul.json": `[
	{
		"key": "conf/a",
		"flags": 0,
		"value": "QW5uYSBNw7xsbGVy"
	},
	{
		"key": "conf/b",
		"flags": 42,
		"value": "Mg=="
	},
	{
		"key": "conf/empty/",
		"flags": 0,
		"value": ""
	}
]
`,
  "dynamodb.json": `{"Item":{"id":{"S":"user/1"},"name":{"S":"Anna Müller"},"age":{"N":"42"}}}
{"Item":{"id":{"S":"user/2"},"name":{"S":"Bob"},"raw":{"B":"SGFsbG8="}}}
`,
  "etcd.json": `{"header":{"cluster_id":6352063129157809750,"member_id":8234447480256864751,"revision":3,"raft_term":2},"kvs":[{"key":"L2NvbmYvYQ==","create_revision":2,"mod_revision":2,"version":1,"value":"QW5uYSBNw7xsbGVy"},{"key":"L2NvbmYvYg==","create_revision":3,"mod_revision":3,"version":1,"value":"Mg=="}],"count":2}
`,
  "mongoexport.json": `{"_id":{"$oid":"507f1f77bcf86cd799439011"},"name":"Anna Müller","age":42}
{"_id":{"$oid":"507f191e810c19729de860ea"},"name":"Bob","since":{"$date":"2024-03-04T00:00:00Z"}}
`,
};
let node;

function makeTool(name, command) {
  writeFileSync(join(tools, name), `#!/bin/sh\nexec ${command} "$@"\n`);
  chmodSync(join(tools, name), 0o755);
}

beforeAll(async () => {
  node = await NodeProcess.start(join(directory, "data"));
  for (const [name, text] of Object.entries(EXPORTS)) writeFileSync(join(directory, name), text);
  cpSync(join(import.meta.dir, "../redis/dump.rdb"), join(directory, "dump.rdb"));
  mkdirSync(join(directory, "public", "css"), { recursive: true });
  writeFileSync(join(directory, "public", "index.html"), "<p>é");
  writeFileSync(join(directory, "public", "css", "a.bin"), new Uint8Array([0xff, 1]));
  mkdirSync(tools);
  makeTool("hutch", hutchInShell());
});
/** What `code` prints in an application that has the settings of the page, and in which hutch and unstorage are installed. */
async function printedBy(code, files = {}) {
  const modules = join(directory, "node_modules");
  mkdirSync(modules, { recursive: true });
  for (const [name, path] of [
    ["hutch", ROOT],
    ["unstorage", join(ROOT, "node_modules/unstorage")],
  ])
    if (!existsSync(join(modules, name))) symlinkSync(path, join(modules, name));
  const here = (text) => text.replaceAll(/http:\/\/127\.0\.0\.1:700\d/g, node.url);
  for (const [name, text] of Object.entries({ ...files, "app.ts": code }))
    writeFileSync(join(directory, name), here(text));
  const child = Bun.spawn([process.execPath, "app.ts"], {
    cwd: directory,
    env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1", HUTCH_URL: node.url },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [printed, said] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect([said, await child.exited]).toEqual(["", 0]);
  return printed;
}

afterAll(async () => {
  await node?.end("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

/** Runs `script` as a reader would; what hutch says of each import is the result. */
async function run(script, url = node.url) {
  const child = Bun.spawn(["bash", "-euo", "pipefail", "-c", script], {
    cwd: directory,
    env: {
      ...process.env,
      PATH: `${tools}:${process.env["PATH"]}`,
      BUN_BE_BUN: "1",
      NO_COLOR: "1",
      HUTCH_URL: url,
    },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [said, exitCode] = await Promise.all([child.stderr.text(), child.exited]);
  return [exitCode, ...said.trimEnd().split("\n")];
}

/** Values by key; what is not text as base64url. */
async function contentOf(bucket) {
  const { keys } = await (await fetch(`${node.url}/v1/kv/${bucket}?values=1`)).json();
  return Object.fromEntries(keys.map(({ key, value, valueB64 }) => [key, value ?? valueB64]));
}

const headersOf = async (bucket, key) =>
  Object.fromEntries((await fetch(node.key(bucket, key))).headers);

test("the driver of several nodes, as Nitro makes it of its configuration", async () => {
  const config = textsIn("ts").find((text) => text.includes("hutch/unstorage"));
  const code = `
    import { createStorage } from "unstorage";
    globalThis.defineNuxtConfig = (config) => config;
    const { nitro } = (await import("./nuxt.config.ts")).default;
    const { default: driverOf } = await import(nitro.storage.cache.driver);
    const storage = createStorage({ driver: driverOf(nitro.storage.cache) });
    await storage.setItem("pages:home", { title: "é" });
    console.log(await storage.getKeys(), (await storage.getItem("pages:home")).title);`;
  expect(await printedBy(code, { "nuxt.config.ts": config })).toBe('[ "pages:home" ] é\n');
  expect(await contentOf("cache")).toEqual({ "pages/home": '{"title":"é"}' });
});

test("the cache of Next.js, as it is loaded from its configuration", async () => {
  const code = `
    import config from "./next.config.cjs";
    const { default: CacheHandler } = await import(config.cacheHandler);
    const { default: values } = await import(config.cacheHandlers.default);
    await new CacheHandler({}).set("/", { kind: "PAGES", html: "é" }, {});
    await values.updateTags(["posts"]);
    const { value } = await new CacheHandler({}).get("/", { kind: "PAGES" });
    console.log(value.html, (await values.getExpiration(["posts"])) > 0);`;
  const [config] = textsIn("js");
  expect(await printedBy(code, { "next.config.cjs": config })).toBe("é true\n");
});

test("the code of a Worker", async () => {
  expect(await printedBy(textsIn("ts").find((text) => text.includes("KvNamespace")))).toBe(
    '{\n  name: "Zoë",\n}\n',
  );
});

test("what other stores export", async () => {
  const counts = [4, 3, 2, 2, 2, 2].map((count) => `imported ${count}, failed 0`);
  // Of the first one a key is refused.
  const [exitCode, ...said] = await run(`set +e\n${imports}`);
  expect([exitCode, said.slice(-6)]).toEqual([0, counts]);
  const [stream, ...rest] = said.slice(0, -6);
  expect(stream).toContain('"events" is a stream');
  expect(rest).toEqual(["imported 14, failed 1"]);
  expect(await contentOf("cloudflare")).toEqual({
    "user/1": "Anna Müller",
    "user/2": "Hallo",
    "user/3": "soon gone",
    "user/4": "in an hour",
  });
  expect(await headersOf("cloudflare", "user/3")).toMatchObject({
    "x-expires-at": new Date(EXPIRY * 1000).toISOString(),
    "x-meta-kv": '{"team":"red","level":3}',
  });
  const left = Date.parse((await headersOf("cloudflare", "user/4"))["x-expires-at"]) - Date.now();
  expect(Math.round(left / 60_000)).toBe(60);
  expect(await contentOf("consul")).toEqual({
    "conf/a": "Anna Müller",
    "conf/b": "2",
    "conf/empty/": "",
  });
  expect(await contentOf("dynamodb")).toEqual({
    "user/1": '{"id":"user/1","name":"Anna Müller","age":42}',
    "user/2": '{"id":"user/2","name":"Bob","raw":"SGFsbG8="}',
  });
  expect(await contentOf("etcd")).toEqual({ "/conf/a": "Anna Müller", "/conf/b": "2" });
  expect(await contentOf("mongo")).toEqual({
    "507f1f77bcf86cd799439011":
      '{"_id":{"$oid":"507f1f77bcf86cd799439011"},"name":"Anna Müller","age":42}',
    "507f191e810c19729de860ea":
      '{"_id":{"$oid":"507f191e810c19729de860ea"},"name":"Bob","since":{"$date":"2024-03-04T00:00:00Z"}}',
  });
  expect(await contentOf("files")).toEqual({ "index.html": "<p>é", "css/a.bin": "_wE" });
  expect(await headersOf("files", "index.html")).toMatchObject({
    "content-type": "text/html;charset=utf-8",
  });
});

test("a dump of Redis: every kind, long and short, as its commands would have made it", async () => {
  const ask = async (...words) => {
    const body = JSON.stringify(words);
    return (await (await fetch(`${node.url}/redis/redis`, { method: "POST", body })).json()).result;
  };
  expect(await ask("GET", "text")).toBe("Anna Müller");
  expect(await ask("STRLEN", "long")).toBe(300_000);
  expect(await ask("GET", "number")).toBe("-70000");
  expect(await ask("PEXPIRETIME", "until")).toBe(Date.UTC(2035, 0, 1));
  expect(await ask("HMGET", "hash", "a", "b", "c")).toEqual(["1", "x".repeat(70), "-5000"]);
  expect(await ask("HLEN", "large-hash")).toBe(1000);
  expect(await ask("LRANGE", "list", 0, -1)).toEqual(["1", "two", "y".repeat(9000), "-3"]);
  expect((await ask("SMEMBERS", "numbers")).toSorted()).toEqual(["-2", "1", "300000"]);
  expect((await ask("SMEMBERS", "set")).toSorted()).toEqual(["a", "b"]);
  expect(await ask("SCARD", "large-set")).toBe(1000);
  const scores = ["low", "-inf", "x", "1.5", "y", "2"];
  expect(await ask("ZRANGE", "scores", 0, -1, "WITHSCORES")).toEqual(scores);
  expect(await ask("ZSCORE", "large-scores", "m7")).toBe("7.25");
});

const [COPY_OF_DUMP, COPY_OF_BUCKET] = textsIn("sh").filter((text) =>
  text.includes("hutch import"),
);

/** The type, the bytes and the expiry of each key. */
async function entriesOf(url, bucket) {
  const { keys } = await (await fetch(`${url}/v1/kv/${bucket}?values=1`)).json();
  const fields = ["key", "keyB64", "contentType", "value", "valueB64", "expiresAt"];
  return keys.map((entry) => fields.map((field) => entry[field]));
}

const isStrong = async (url, bucket) =>
  (await (await fetch(`${url}/v1/buckets/${bucket}`)).json()).strong;

test("a dump of Redis is copied into a strong bucket, and its stream is named", async () => {
  expect(await run(COPY_OF_DUMP)).toEqual([
    78,
    expect.stringContaining('"events" is a stream'),
    "imported 14, failed 1",
  ]);
  await run("hutch buckets set ordinary --strong false");
  await run("hutch import ordinary dump.rdb");
  const entries = await entriesOf(node.url, "app");
  expect([entries.length, await isStrong(node.url, "app")]).toEqual([14, true]);
  expect(entries).toEqual(await entriesOf(node.url, "ordinary"));
});

test("an ordinary bucket is copied into a strong one, which becomes database 0, and is then deleted", async () => {
  const dataDir = join(directory, "copied");
  let own = await NodeProcess.start(dataDir);
  const ask = async (...words) =>
    (await fetch(`${own.url}/redis/app`, { method: "POST", body: JSON.stringify(words) })).json();
  try {
    await run("hutch buckets set app --strong false", own.url);
    await run("hutch import app dump.rdb", own.url);
    await fetch(own.key("app", "bytes"), { method: "PUT", body: new Uint8Array([0, 0xff]) });
    await fetch(own.key("app", "crdt"), { method: "PATCH", body: '{"increment":4}' });
    for (const key of ["bytes", "number", "hash", "list", "set", "scores"])
      expect(await ask("PEXPIREAT", key, 1000 * EXPIRY + 123)).toEqual({ result: 1 });

    const said = await run(COPY_OF_BUCKET, own.url);
    expect(said).toEqual([0, "exported 16 keys", "imported 16, failed 0"]);
    expect((await ask("INCR", "number")).error).toContain("read-only");
    expect(await isStrong(own.url, "app-strong")).toBe(true);
    expect(await entriesOf(own.url, "app-strong")).toEqual(await entriesOf(own.url, "app"));

    await own.end("SIGTERM");
    const config = join(directory, "copied.toml");
    writeFileSync(config, textsIn("toml")[0]);
    const port = freePort();
    const args = ["--config", config, "--redis-port", `${port}`];
    own = await NodeProcess.start(dataDir, { args });
    const redis = new Bun.RedisClient(`redis://127.0.0.1:${port}`, { autoReconnect: false });
    expect(await redis.incr("number")).toBe(-69_999);
    expect(await redis.send("PEXPIRETIME", ["number"])).toBe(1000 * EXPIRY + 123);

    const deletion = textsIn("sh").find((text) => text.includes("--with-keys"));
    expect((await run(deletion, own.url))[0]).toBe(0);
    expect(await entriesOf(own.url, "app")).toEqual([]);
    expect(await redis.incr("number")).toBe(-69_998);
    redis.close();
    for (const refused of ["app --strong true", "app-strong --n 2"])
      expect((await run(`hutch buckets set ${refused}`, own.url))[0]).toBe(78);
  } finally {
    await own.end("SIGKILL");
  }
});

/** Prints as wrangler does with `--remote`, where a call takes 100 keys. */
const WRANGLER = `
const [command, file] = process.argv.slice(5);
const print = (result) => console.log(JSON.stringify(result, null, 2));
if (command === "list")
  print(Array.from({ length: 250 }, (_, at) => ({ name: "k" + at, expiration: ${EXPIRY} })));
else {
  const keys = await Bun.file(file).json();
  if (keys.length > 100) process.exit(1);
  print(Object.fromEntries(keys.map(({ name }) => [name, name === "k7" ? "\\ufffdPNG" : name])));
}`;

test("the script for Workers KV moves 250 keys with their expiry, and a garbled value is named", async () => {
  cpSync(join(ROOT, "examples/save-kv.mjs"), join(directory, "save-kv.mjs"));
  writeFileSync(join(directory, "wrangler.mjs"), WRANGLER);
  makeTool("npx", `"${process.execPath}" wrangler.mjs`);
  const save = `"${process.execPath}" save-kv.mjs --binding KV --remote > saved.json`;
  expect(await run(`${save}; hutch import saved saved.json`)).toEqual([
    0,
    "imported 250, failed 0",
    expect.stringContaining('the value of "k7" may be garbled'),
  ]);
  const listing = await fetch(`${node.url}/v1/kv/saved?values=1&prefix=k249`);
  expect(await listing.json()).toMatchObject({
    keys: [{ value: "k249", expiresAt: expect.any(String) }],
  });
});
