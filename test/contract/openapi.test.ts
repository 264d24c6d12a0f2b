/** The OpenAPI document against the responses of a real cluster, and a client that is generated from it. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OPERATIONS } from "../../src/http/openapi-operations.ts";
import { openApiDocument } from "../../src/http/openapi.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { ClusterProcess } from "../harness/node-process.ts";
import { fixture } from "../http/fixture.ts";
import { OpenApiChecker } from "../support/models/openapi-checker.ts";
import { blocksOf, pageText, ROOT } from "../harness/pages.ts";
import { isSlice, Target } from "./target.ts";

const SIBLINGS = { accept: "application/vnd.hutch.siblings+json" };
const LINES = { accept: "application/x-ndjson" };
const SHOWN = { prefer: "return=representation" };
const document: any = openApiDocument(ROUTES);
const operations = Object.values<any>(document.paths).flatMap((item) => Object.entries<any>(item));
const checker = new OpenApiChecker(document);
const directory = mkdtempSync(join(tmpdir(), "hutch-openapi-"));
const server = new Target();
let cluster: ClusterProcess;

beforeAll(async () => {
  cluster = await ClusterProcess.start(3, directory, server.nodeOptions(["--partitions", "16"]));
  await server.open(cluster.url(0));
});
afterAll(async () => {
  await server.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Sends `METHOD target`, and checks the response. An object is sent as JSON. A GET is repeated as a HEAD. */
async function call(
  status: number,
  line: string,
  body?: unknown,
  given: Record<string, string> = {},
): Promise<any> {
  const [method = "", target = ""] = line.split(" ");
  const isJson = typeof body === "object" && !(body instanceof Uint8Array);
  const headers = { ...(isJson && { "content-type": "application/json" }), ...given };
  const sent = isJson ? JSON.stringify(body) : (body as string | undefined);
  const response = await server.fetch(target, {
    method,
    headers,
    body: sent,
    redirect: "manual",
  });
  const text = await response.text();
  expect([line, response.status, response.status === status || text]).toEqual([line, status, true]);
  checker.check(method, target, response, text);
  // A HEAD ignores `Range`.
  if (method === "GET")
    await call("range" in given ? 200 : status, `HEAD ${target}`, undefined, given);
  const isDocument = text !== "" && /[/+]json/.test(response.headers.get("content-type") ?? "");
  return { headers: response.headers, text, json: isDocument ? JSON.parse(text) : undefined };
}

const get = (target: string, headers = {}, status = 200) =>
  call(status, `GET ${target}`, undefined, headers);

/** Checks an endless response up to the line that contains `last`. */
async function listen(target: string, last: string, headers = {}): Promise<void> {
  const response = await server.fetch(target, { headers });
  let text = "";
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.includes(last) && text.endsWith("\n")) break;
  }
  expect(text).toContain(last);
  checker.check("GET", target, response, text);
  await call(200, `HEAD ${target}`, undefined, headers);
}

async function untilDone(id: string): Promise<void> {
  let job;
  while ((job = (await get(`/v1/admin/jobs/${id}`)).json).state === "running") await Bun.sleep(20);
  expect(job.state).toBe("done");
}

test("every route has a row in the table of operations, and every operation has its own id", () => {
  const routes = ROUTES.map(({ method, path }) => `${method} ${path}`);
  expect(Object.keys(OPERATIONS).toSorted()).toEqual(routes.toSorted());
  const ids = operations.map(([, { operationId }]) => operationId);
  expect(ids.filter((id) => !/^[a-z][A-Za-z0-9]+$/.test(id))).toEqual([]);
  expect(new Set(ids).size).toBe(ids.length);
});

test("the checker refuses unknown, missing and mistyped members, and undocumented headers", () => {
  const page = { keys: [], prefixes: [], cursor: "", complete: true, partial: false };
  const own = new OpenApiChecker(document);
  const check =
    (body: object, headers = {}) =>
    () =>
      own.check("GET", "/v1/kv/b", Response.json(body, { headers }), JSON.stringify(body));
  expect(check(page)).not.toThrow();
  expect(check({ ...page, more: 1 })).toThrow("additionalProperties");
  expect(check({ ...page, keys: [{}] })).toThrow("required");
  expect(check({ ...page, cursor: 1 })).toThrow("must be string");
  expect(check(page, { ETag: '"a"' })).toThrow("undocumented header ETag");
});

test.each([
  ["/v1/kv/b/one", "/v1/kv/b/count"],
  ["/v1/kv64/b/_w", "/v1/kv64/b/_g"],
])("the responses of %s", async (key, counter) => {
  await call(200, "PUT /v1/buckets/b", { blindPut: "sibling", quotaBytes: "1GiB" });
  await get(key, {}, 404);
  const first = await call(200, `PUT ${key}`, "first", {
    ...SHOWN,
    "x-ttl": "1h",
    "x-meta-a": "b",
    "x-session": "new",
  });
  await get(key);
  const touch = `POST ${key.replace("kv", "touch")}`;
  await call(204, touch, undefined, { "x-ttl": "2h" });
  await call(200, touch, undefined, { ...SHOWN, "x-ttl": "2h" });
  await get(key, { range: "bytes=0-1" }, 206);
  await get(key, { range: "bytes=99-" }, 416);
  await get(key, { "if-none-match": first.headers.get("etag") }, 304);
  await call(412, `PUT ${key}`, "refused", { "if-none-match": "*" });
  await call(204, `PUT ${key}`, new Uint8Array([0xff]));
  await call(300, `PUT ${key}`, { third: true }, SHOWN);
  await call(204, `DELETE ${key}`, undefined, {
    "x-causal-context": first.headers.get("x-causal-context"),
  });
  await get(key, {}, 300);
  await call(300, touch, undefined, { ...SHOWN, "x-ttl": "2h" });
  await get(key, SIBLINGS);
  await get(key, { accept: "multipart/mixed" }, 300);
  checker.checkValue("#/components/schemas/Explanation", (await get(`${key}?explain=1`)).json);
  await call(200, `PATCH ${counter}`, { increment: 1 });
  await call(204, `PATCH ${counter}`, { increment: 1 }, { prefer: "return=minimal" });
  await get(counter, SIBLINGS);
});

test("the responses about many keys", async () => {
  await call(201, "POST /v1/kv/b", "generated");
  await call(204, "PUT /v1/kv/b/folder/file", "x");
  await call(204, "PUT /v1/kv/b/gone", "x");
  await call(204, "DELETE /v1/kv/b/gone");
  await get("/v1/kv/b/gone", {}, 404);
  for (const query of ["", "?values=1", "?delimiter=/", "?limit=1"])
    for (const headers of [{}, LINES]) await get(`/v1/kv/b${query}`, headers);
  const ops = [
    { op: "put", key: "batched", value: "x", ttl: 60 },
    { op: "get", key: "batched" },
    { op: "get", key: "one" },
    { op: "get", key: "gone" },
    { op: "patch", key: "count", patch: { increment: 1 } },
    { op: "delete", key: "batched" },
  ].map((op) => ({ ...op, bucket: "b" }));
  const { results } = (await call(200, "POST /v1/batch", { ops })).json;
  expect(results.map(({ status }: any) => status)).toEqual([204, 200, 300, 404, 200, 204]);
  await get("/v1/export/b");
  await call(200, "POST /v1/import/c", '{"key":"a","value":"b"}\n{"key":""}\n', {
    "content-type": LINES.accept,
  });
  const point = await call(200, "POST /v1/backup", {});
  await call(200, "POST /v1/backup/b", { marker: point.json.marker });
  const saved = await get("/v1/backup/b?key=count");
  await call(200, `POST /v1/restore/b?from=1&until=${Date.now()}`, `${saved.text}{}\n`, {
    "content-type": LINES.accept,
  });
  await listen("/v1/watch/b?since=10m&values=1", '"id"', LINES);
  await listen("/v1/watch/b?since=0", "event: ready");
});

test("the responses about deletions by prefix", async () => {
  await call(204, "PUT /v1/kv/d/old/1", "x");
  expect((await call(200, "POST /v1/deletions/d?prefix=old/&dry-run=1")).json.count).toBe(1);
  const { json, headers } = await call(202, "POST /v1/deletions/d?prefix=old/");
  const { id } = json;
  await get(`/v1/deletions/d/${id}`);
  await call(200, `DELETE /v1/deletions/d/${id}`);
  // Each node lists only its own.
  const ofNode = { "x-node": headers.get("x-node") };
  expect((await get("/v1/deletions/d", ofNode)).json.deletions).toHaveLength(1);
});

test("the responses for Redis and unstorage clients", async () => {
  await call(200, "POST /redis/r", ["SET", "a", "b"]);
  await call(200, "POST /redis/r/pipeline", [
    ["GET", "a"],
    ["INCR", "a"],
  ]);
  await get("/redis/r/get/a");
  await call(400, "POST /redis/r", ["INCR", "a"]);
  await call(204, "PUT /unstorage/b/item", "x");
  await call(300, "PUT /unstorage/b/item", "y", SHOWN);
  await call(200, "PUT /unstorage/b/other", "y", SHOWN);
  await get("/unstorage/b/item");
  await get("/unstorage/b/:");
  await call(204, "DELETE /unstorage/b/item");
});

test("the responses about buckets", async () => {
  await call(200, "PATCH /v1/buckets/cache", { cache: { bytesMax: "16MiB" } });
  await call(200, `PATCH /v1/restore/restored?until=${Date.now()}`, { ttl: 60 });
  for (const path of ["buckets", "buckets?complete=1", "buckets/cache", "caches", "links"])
    await get(`/v1/${path}`);
  await call(204, "DELETE /v1/buckets/restored");
});

test("the responses about a node", async () => {
  for (const kind of ["repair", "flush", "compact", "scrub"])
    await untilDone((await call(202, `POST /v1/admin/${kind}`)).json.id);
  await untilDone((await call(202, "POST /v1/admin/snapshot", { name: "s" })).json.id);
  for (const path of [
    "hints",
    "repair",
    "scrub",
    "suspects",
    "storage",
    "jobs",
    "snapshots",
    "facts",
    "history",
    "settings",
  ])
    await get(`/v1/admin/${path}`);
  const [{ name }] = (await get("/v1/admin/snapshots/s/files")).json.files;
  const file = `/v1/admin/snapshots/s/files/${encodeURIComponent(name)}`;
  for (const path of [file, `${file}/digest`]) await get(path);
  await call(204, "DELETE /v1/admin/snapshots/s");
  await call(204, "POST /v1/admin/backups/export");
  await listen("/v1/admin/live", "event: sample");
  for (const path of [
    "/",
    "/healthz",
    "/readyz?verbose",
    "/metrics",
    "/v1/token",
    "/v1/openapi.json",
  ])
    await get(path);
  await get("/metrics", { accept: "application/openmetrics-text" });
  await get("/", { accept: "text/html" }, 302);
  await get("/ui/", {}, 308);
  for (const path of ["/ui", "/ui/icon.svg"])
    await get(path, { "if-none-match": (await get(path)).headers.get("etag") }, 304);
});

async function generateAndRun(): Promise<void> {
  const run = async (...words: string[]): Promise<string> => {
    const child = Bun.spawn([process.execPath, ...words], {
      cwd: directory,
      stderr: "pipe",
      env: { ...process.env, NO_COLOR: "1" },
    });
    const [out, error] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    expect([await child.exited, out + error]).toEqual([0, out + error]);
    return out;
  };
  // The page's programs have no token, so this server adds the target's.
  await using relay = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const { host: _, ...headers } = request.headers.toJSON();
      const body = request.body && (await request.bytes());
      return server.fetch(pathname + search, { method: request.method, headers, body });
    },
  });
  const url = server.isSidecar ? relay.url.origin : server.url;
  const here = (lines: readonly string[]) =>
    lines.join("\n").replaceAll("http://127.0.0.1:7001", url);
  const [command, program] = blocksOf(pageText("docs/reference/openapi.md")).map(({ lines }) =>
    here(lines),
  );
  symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
  const [, tool, ...words] = command!.split(" ");
  await run(`node_modules/.bin/${tool}`, ...words);
  writeFileSync(join(directory, "client.ts"), program!);
  // An `any` or a `never` would let the program pass, but not these lines.
  const mistakes = `${program}
    // @ts-expect-error
    page.keys[0]?.siblings.toFixed();
    // @ts-expect-error
    const text: number = state.context;
    // @ts-expect-error
    await hutch.GET("/v1/kv/{bucket}", { params: { path: {} } });`;
  writeFileSync(join(directory, "mistakes.ts"), mistakes);
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    target: "es2022",
    module: "preserve",
    types: [],
  };
  writeFileSync(
    join(directory, "tsconfig.json"),
    JSON.stringify({ compilerOptions, files: ["client.ts", "mistakes.ts"] }),
  );
  await run("check");
  const said = [...program!.matchAll(/console\.log.* \/\/ (.+)/g)].map(([, line]) => line);
  expect(said.length).toBeGreaterThan(2);
  expect((await run("client.ts")).trim().split("\n")).toEqual(said);
}

if (!isSlice())
  test(
    "the client of docs/reference/openapi.md is generated, type-checks under strict, and runs",
    generateAndRun,
  );

test("the responses about the cluster", async () => {
  for (const path of ["", "/nodes", "/ring", "/ring?key=b/one", "/layout", "/scale", "/findings"])
    await get(`/v1/cluster${path}`);
  const changes = [{ id: "n2", weight: 2, zone: { dc: "other" } }];
  await call(200, "POST /v1/cluster/layout/preview", { changes });
  await call(200, "POST /v1/cluster/layout/stage", { changes });
  await call(200, "POST /v1/cluster/layout/revert");
  const { preview } = (await call(200, "POST /v1/cluster/layout/stage", { changes })).json;
  await call(202, "POST /v1/cluster/layout/apply", { version: preview.version, force: true });
  await get("/v1/cluster/layout");
  for (const scope of ["cluster", "admin"]) {
    await get(`/v1/${scope}/transfer`);
    await call(200, `POST /v1/${scope}/transfer/limit`, { bytesPerSecond: 0 });
  }
  await get("/v1/cluster/can-stop");
  await get("/v1/admin/reach");
  await call(202, "POST /v1/admin/drain");
});

test("the responses that need a failed node, a suspect record or a link, from the routes over a fake administration", async () => {
  const links = {
    summaries: () => [],
    answer: async () => new Uint8Array([1]),
    expectFree: async () => {},
  };
  const { send, admin } = await fixture({ links });
  admin.suspected = [{ id: "s1" }];
  for (const [path, body] of [
    ["/v1/cluster/nodes/n3/leave", "{}"],
    ["/v1/cluster/nodes/n3/remove", "{}"],
    ["/v1/cluster/nodes/n3/replace", '{"with":"n6"}'],
    ["/v1/admin/suspects/s1/accept", undefined],
    ["/v1/links/b", "message"],
  ] as const) {
    const response = await send(`POST ${path}`, body, { "content-type": "application/json" });
    expect(response.ok).toBe(true);
    checker.check("POST", path, response, await response.text());
  }
});

test("the tests above have checked every successful status of every operation", () => {
  const all = operations.flatMap(([, { operationId, responses }]) =>
    Object.keys(responses).flatMap((status) =>
      Number(status) < 400 ? [`${operationId} ${status}`] : [],
    ),
  );
  const ofRanges = ["getKeyHeaders 206", "getKey64Headers 206"];
  expect(all.filter((name) => !checker.seen.has(name))).toEqual(ofRanges);
});
