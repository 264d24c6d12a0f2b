/** Redis dumps with several databases, long keys and expired keys, and nodes that time out. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { expectExit, expectFailure, Site, type Store } from "../../backup/fixture.ts";

const site = new Site();
const LONG_KEY = "k".repeat(300);
let store: Store;

const text = (value: string): number[] => [
  ...[0x40 | (value.length >> 8), value.length & 0xff],
  ...Buffer.from(value),
];
const string = (key: string, value: string): number[] => [0, ...text(key), ...text(value)];
const database = (number: number): number[] => [0xfe, number];
const EXPIRED = [0xfd, 1, 0, 0, 1];

/** Version 4 has no checksum. */
const DUMP = new Uint8Array([
  ...Buffer.from("REDIS0004"),
  ...database(0),
  ...Array.from({ length: 30 }, (_, at) => [...EXPIRED, ...string(`old${at}`, "x")]).flat(),
  ...string("zero", "0"),
  ...string(LONG_KEY, "long"),
  ...database(1),
  ...string("one", "1"),
  0xff,
]);

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(site.path(name), content);
  return site.path(name);
}

beforeAll(async () => {
  store = await site.node(["--request-timeout-max", "30s"]);
});
afterAll(() => site[Symbol.asyncDispose]());

test("expired keys are no failures, and a key of another database names --database", async () => {
  const { stderr } = expectExit(await store.run("import", "app", file("dump.rdb", DUMP)), 78);
  expect(stderr).toContain('"one" is in database 1, want 0; --database 1 imports that one');
  expect(stderr).toContain("imported 2, failed 1");
  expect(stderr).toContain("left out 30 keys that had expired");
  expect(await store.listed("app")).toEqual({ zero: "0", [LONG_KEY]: "long" });
});

test("a dump makes a bucket of no chosen kind strong, by the command and over HTTP", async () => {
  const isStrong = async (bucket) =>
    (await (await fetch(`${store.url}/v1/buckets/${bucket}`)).json()).strong;
  const dump = file("kinds.rdb", DUMP);
  expectExit(await store.run("buckets", "set", "chosen", "--strong", "false"), 0);
  for (const bucket of ["command", "chosen"])
    expectExit(await store.run("import", bucket, dump, "--database", "1"), 0);
  await fetch(`${store.url}/v1/import/posted?database=1`, { method: "POST", body: DUMP });
  expectExit(
    await store.run("import", "plain", file("plain.ndjson", '{"key":"a","value":"1"}\n')),
    0,
  );
  const buckets = ["command", "posted", "chosen", "plain"];
  expect(await Promise.all(buckets.map(isStrong))).toEqual([true, true, false, false]);
  expect(await store.listed("posted")).toEqual({ one: "1" });
});

test("--database takes one database, by the command and over HTTP", async () => {
  const dump = file("dump.rdb", DUMP);
  const { stderr } = expectExit(await store.run("import", "app.db1", dump, "--database", "1"), 0);
  expect(stderr).toContain("left out 32 keys of other databases");
  expect(await store.listed("app.db1")).toEqual({ one: "1" });
  const answer = await fetch(`${store.url}/v1/import/http?database=0`, {
    method: "POST",
    body: DUMP,
  });
  expect(await answer.json()).toEqual({
    ...{ imported: 2, failed: 0, errors: [] },
    ...{ expired: 30, otherDatabases: 1 },
  });
  const table = file("table.csv", "key,value\na,1\n");
  expectFailure(await store.run("import", "app", table, "--database", "1"), "no dump of Redis");
});

test("the bucket of another database gets a warning without --database", async () => {
  const { stderr } = await store.run("import", "app.db2", file("dump.rdb", DUMP));
  expect(stderr).toContain("this imports database 0; --database 2 selects");
});

test("the bucket of a database that the dump has takes nothing without --database", async () => {
  const run = await store.run("import", "shop.db1", file("dump.rdb", DUMP));
  expectFailure(run, "add --database 1, or --database 0");
  expect(await store.listed("shop.db1")).toEqual({});
});

test("an import that resumes still counts the keys that it left out before", async () => {
  const keys = Array.from({ length: 1200 }, (_, at) => string(`key${at}`, "x")).flat();
  const dump = file(
    "long.rdb",
    new Uint8Array([...DUMP.slice(0, -1), ...database(0), ...keys, 0xff]),
  );
  let posts = 0;
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (request.method !== "POST") return fetch(store.url + pathname);
      const problem = { code: "forbidden", status: 403, detail: "no more" };
      if (++posts === 2)
        return Response.json(problem, { status: 403, headers: { "X-Node": "n1" } });
      const headers = { "Content-Type": request.headers.get("Content-Type")! };
      const body = await request.bytes();
      return fetch(store.url + pathname + search, { method: "POST", headers, body });
    },
  });
  const run = () =>
    site.storeAt(proxy.url.origin).run("import", "long-dump", dump, "--database", "0");
  expect((await run()).exitCode).not.toBe(0);
  const { stderr } = expectExit(await run(), 0);
  expect(stderr).toContain("resuming at line");
  expect(stderr).toContain("left out 30 keys that had expired");
  expect(stderr).toContain("left out 1 key of other databases");
});

test("a CSV export with a key that only Redis could write is imported", async () => {
  await store.redis("long", `SET ${LONG_KEY} value`);
  expectExit(await store.run("export", "long", site.path("long.csv")), 0);
  expectExit(await store.run("import", "long-copy", site.path("long.csv")), 0);
  expect(await store.listed("long-copy")).toEqual({ [LONG_KEY]: "value" });
});

test("a large file is stored on a node whose request-timeout-max is low", async () => {
  await store.setBucket("media", { valueBytesMax: "64MiB" });
  const path = file("video", "x".repeat(20 * 1024 * 1024));
  expectExit(await store.run("put", "media/video", "--file", path), 0);
});

/** The empty import by which the command asks whether a node takes an `Idempotency-Key`. */
const PROBE = "\n";

test("the command retries only failed records, in the order of their key, and no increment that may be applied", async () => {
  const bodies: string[] = [];
  const failures = ["", "write-indeterminate", "unavailable", "write-indeterminate", "", ""];
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      if (request.method !== "POST") return fetch(store.url + new URL(request.url).pathname);
      const body = await request.text();
      const codes = body !== PROBE && bodies.push(body) === 1 ? failures : [];
      const errors = codes.flatMap((code, at) => (code ? { line: at + 1, code, detail: "" } : []));
      const headers = { "X-Node": "n1" };
      return Response.json({ imported: 3, failed: errors.length, errors }, { headers });
    },
  });
  const lines = [
    ...["a", "b", "c"].map((key) => ({ key, patch: { increment: 1 } })),
    ...["d", "e", "d"].map((key, at) => ({ key, value: String(at) })),
  ].map((record) => `${JSON.stringify(record)}\n`);
  const slow = site.storeAt(node.url.origin);
  const run = await slow.run("import", "hits", file("hits.ndjson", lines.join("")));
  expect(expectExit(run, 78).stderr).toContain("line 2: write-indeterminate");
  expect(run.stderr).toContain("imported 5, failed 1");
  expect(bodies).toEqual([lines.join(""), `\n\n${lines[2]}${lines[3]}\n${lines[5]}`]);
});

test("every failure is shown with its key, by the command and over HTTP", async () => {
  await store.setBucket("narrow", { valueBytesMax: 4 });
  const keys = Array.from({ length: 25 }, (_, at) => `large${at}`);
  const entries = keys.flatMap((key) => string(key, "too large"));
  const body = new Uint8Array([...Buffer.from("REDIS0004"), ...entries, 0xff]);
  const { stderr } = expectExit(await store.run("import", "narrow", file("large.rdb", body)), 78);
  const named = stderr.matchAll(/^line \d+: value-too-large: .* \(key "(.*)"\)$/gm);
  expect(Array.from(named, ([, key]) => key)).toEqual(keys);
  const failedKeys = async (body: string | Uint8Array, query = ""): Promise<unknown[]> => {
    const answer = await fetch(`${store.url}/v1/import/narrow${query}`, { method: "POST", body });
    const { errors } = (await answer.json()) as { errors: { key?: string; keyB64?: string }[] };
    return errors.map(({ key, keyB64 }) => key ?? keyB64);
  };
  expect(await failedKeys(body)).toEqual(keys);
  const records = [
    '{"colour":"key","key":"a"}',
    '{"keyB64":"/w==","value":"too large"}',
    '{"key":"b","value":"1"',
    '{"value":{"key":"nested"},"colour":1}',
  ];
  expect(await failedKeys(records.join("\n"))).toEqual(["a", "_w", "b", undefined]);
  expect(await failedKeys("key,value\na\\,b,1,2\n", "?escape=backslash")).toEqual(["a,b"]);
  expect(await failedKeys("id,end\na,soon\n", "?key=id&expiry-field=end")).toEqual(["a"]);
});

test.each(["quota-exceeded", "cache-full"])(
  "%s ends an import of increments, and the next run repeats none",
  async (code) => {
    const bodies: string[] = [];
    using node = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (request.method !== "POST") return fetch(store.url + new URL(request.url).pathname);
        const body = await request.text();
        const isFirst = body !== PROBE && bodies.push(body) === 1;
        const errors = isFirst ? [{ line: 2, code, detail: "it is full" }] : [];
        return Response.json({ failed: errors.length, errors }, { headers: { "X-Node": "n1" } });
      },
    });
    const lines = Array.from(
      { length: 1001 },
      (_, at) => `{"key":"k${at}","patch":{"increment":1}}\n`,
    );
    const path = file("counts.ndjson", lines.join(""));
    const run = () => site.storeAt(node.url.origin).run("import", "counts", path);
    expect(expectExit(await run(), 78).stderr).toContain("hutch: it is full");
    expect(bodies).toHaveLength(1);
    expectExit(await run(), 0);
    expect(bodies.slice(1)).toEqual([lines[1] + "\n".repeat(998) + lines[1000]]);
  },
);

test("a read-only bucket ends the import", async () => {
  const path = file("frozen.ndjson", '{"key":"k","patch":{"increment":1}}\n'.repeat(1001));
  await store.setBucket("frozen", { readOnly: true });
  const { stderr } = expectExit(await store.run("import", "frozen", path), 78);
  expect(stderr).toMatch(/^imported 0, failed 0\nthe import has stopped.*\n.*read-only.*\n$/);
});
