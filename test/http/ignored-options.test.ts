/** Options that a route does not take, case by case. `test/http/every-option.test.ts` walks all routes. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { BATCH_TYPE, decodeGroup, encodeGroup } from "../../src/base/encoding/batch-groups.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { loggerTo } from "../../src/ports/logger.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "../client/local-node.ts";
import { formed } from "../support/sim-requests.ts";
import { fixture } from "./fixture.ts";

let node: LocalNode;
beforeAll(async () => {
  node = await startVirtualNode();
});
afterAll(() => node.close());

async function send(line: string, body?: string | Uint8Array, headers = {}) {
  const [method, path] = line.split(" ");
  const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
  const length = bytes && { "Content-Length": `${bytes.length}` };
  return node.send(NODE_URL + path, { method, body: bytes, headers: { ...length, ...headers } });
}

/** The status, and `X-Ignored` if there is one. */
async function told(...request: Parameters<typeof send>) {
  const { status, headers } = await send(...request);
  return `${status} ${headers.get("X-Ignored") ?? ""}`.trim();
}

const batchOf = (bucket: string, ...ops: object[]) =>
  JSON.stringify({ ops: ops.map((op) => ({ bucket, ...op })) });
const keysOf = async (bucket: string, query = "") =>
  (await (await send(`GET /v1/kv/${bucket}?${query}`)).json()).keys;

/** The hours that each key has left. */
async function livesOf(bucket: string) {
  const hours = (time) => time && Math.round((Date.parse(time) - Date.now()) / 3_600_000);
  return Object.fromEntries((await keysOf(bucket)).map((one) => [one.key, hours(one.expiresAt)]));
}

function items(...lines: string[]) {
  const bodyOf = (line) =>
    Buffer.from({ PUT: "v", PAT: '{"increment":1}' }[line.slice(0, 3)] ?? "");
  const heads = lines.map((line) => {
    const [method, path] = line.split(" ");
    return { method, path, headers: {}, bytes: bodyOf(line).length };
  });
  return encodeGroup({ heads, bodies: lines.map(bodyOf) });
}
const OF_ITEMS = { "Content-Type": BATCH_TYPE };
const PART = '--b\r\nContent-Disposition: form-data; name="dry-run"\r\n\r\n1\r\n--b--\r\n';

describe("an option that would prevent or narrow a write", () => {
  const put = batchOf("kept", { op: "put", key: "a", value: "new" });
  test.each(
    [
      ...["dry-run=1", "dry-run", "dry-run=", "dryRun=true", "dry-run=0&dry-run=1", "dot=x"].map(
        (query) => [`DELETE /v1/kv/kept/a?${query}`],
      ),
      ["DELETE /v1/kv/kept/a", "dry-run=1"],
      ["PUT /v1/kv/kept/a", "new", { "Dry-Run": "yes" }],
      ["POST /v1/batch?if-none-match=*", put],
      ["POST /v1/batch", put, { "If-Match": "" }],
      ["POST /v1/batch?dry-run=1", items("PUT /v1/kv/kept/a"), OF_ITEMS],
      ["POST /v1/import/kept?limit=1", '{"key":"a","value":"new"}'],
      ...["after=b", "start=b", "limit=0"].map((query) => [
        `POST /v1/deletions/kept?all=1&${query}`,
      ]),
      ["POST /v1/deletions/kept?all"],
      ...["dry-run=1", '{"dryRun":true}', "prefix=b", PART].map((body) => [
        "POST /v1/deletions/kept?all=1",
        body,
      ]),
      ["DELETE /unstorage/kept/:?prefix=b"],
      [
        "DELETE /unstorage/kept/:",
        undefined,
        { "If-Unmodified-Since": "Mon, 01 Jan 2001 00:00:00 GMT" },
      ],
      ["POST /redis/kept?dry-run=1", '["DEL","a"]'],
      ...["dry-run=1", "dryRun", "dry-run=0", "if-match=x"].map((query) => [
        `POST /redis/kept/del/a?${query}`,
      ]),
      ["GET /redis/kept/del/a?dry-run=1", undefined, { Authorization: "any" }],
      ["POST /redis/kept/flushdb?dry-run=1"],
    ].map((request) => [request]),
  )("%j is refused, and nothing changes", async (request) => {
    await send("PUT /v1/kv/kept/a", "old");
    expect(await told(...request)).toBe("400");
    expect(await (await send("GET /v1/kv/kept/a")).text()).toBe("old");
    expect((await (await send("GET /v1/deletions/kept")).json()).deletions).toEqual([]);
  });

  test.each(
    ROUTES.filter(({ method, data }) => method !== "GET" && data === undefined).map(
      ({ method, path, body }) => [`${method} ${path.replaceAll(/\{\w+\}/g, "x")}`, body],
    ),
  )("is refused by %s, which begins no job", async (line, body) => {
    for (const request of [
      ...["dry-run=1", "dryRun", "bucket=b", "prefix=a", "nodes=n2"].map((query) => [
        `${line}?${query}`,
      ]),
      [line, undefined, { "X-Dry-Run": "1" }],
      ...(body ? [] : ["dry-run=1", "node=n2"].map((form) => [line, form])),
    ])
      expect(await (await send(...request)).json()).toMatchObject({
        status: 400,
        detail: expect.stringMatching(/^Cannot (obey|use the parameter "nodes")/),
      });
    expect((await (await send("GET /v1/admin/jobs")).json()).jobs).toEqual([]);
  });

  test("leaves a preview its `dry-run`, a Redis command its options, and a named node its job", async () => {
    await send("POST /redis/own/set/k/v?EX=7200");
    expect(await livesOf("own")).toEqual({ k: 2 });
    const cluster = formed("named");
    const answerTo = (path: string, body: string) => {
      const headers = { "Content-Length": `${body.length}` };
      const answer = cluster.request(0, path, { method: "POST", headers, body: Buffer.from(body) });
      return [answer.status, answer.headers.get("X-Ignored")];
    };
    const { id } = cluster.json(0, "/v1/cluster/nodes").nodes[1];
    const changes = JSON.stringify({ changes: [{ id, weight: 2 }] });
    expect(answerTo("/v1/cluster/layout/preview?dry-run=1", changes)).toEqual([200, null]);
    expect(answerTo(`/v1/admin/flush?node=${id}&dry-run=0`, "{}")).toEqual([202, null]);
    expect(cluster.json(1, "/v1/admin/jobs").jobs).toMatchObject([{ kind: "flush" }]);
    const limit = '{"bytesPerSecond":0}';
    expect(answerTo(`/v1/cluster/transfer/limit?node=${id}`, limit)).toEqual([400, null]);
  });

  test("passes if it is off or empty, the caller's own, or on a read", async () => {
    await send("PUT /v1/kv/pass/a", "1");
    const get = batchOf("pass", { op: "get", key: "a" });
    for (const [wanted, ...request] of [
      ["204", "PUT /v1/kv/pass/a?dry-run=false&_=1&utm_source=x", "1"],
      ["204 ?start, ?limit", "PUT /v1/kv/pass/a?start=1&limit=2", "1"],
      ["204 x-causal-context", "POST /v1/touch/pass/a?ttl=60", "{}", { "X-Causal-Context": "c" }],
      ["200 ?dry-run", "GET /v1/kv/pass/a?dry-run"],
      ["200 ?dry-run", "POST /v1/batch?dry-run=1", get],
      [
        "200 if-match",
        "POST /v1/batch",
        items("GET /v1/kv/pass/a"),
        { ...OF_ITEMS, "If-Match": "*" },
      ],
      ["200 ?dry-run", "POST /redis/pass?dry-run=1", '["GET","a"]'],
      ["200 ?...", "GET /v1/buckets/pass?%zz"],
      ["202", "POST /v1/deletions/pass?prefix=x&after=&start=", '{"prefix":"x","limit":null}'],
      ["202 body", "POST /v1/deletions/pass?prefix=y", "dry-run=0"],
      ["204 body", "DELETE /v1/kv/pass/a", "x".repeat(20_000)],
    ])
      expect([request[0], await told(...request)]).toEqual([request[0], wanted]);
  });
});

describe("an option with one obvious meaning", () => {
  test("an expiry is the default of each plain put, and of nothing else", async () => {
    await send("PUT /v1/kv/source/exported", "1");
    const exported = await (await send("GET /v1/export/source")).text();
    const [plain, own] = [
      { key: "plain", value: "1" },
      { key: "own", value: "1", ttl: "5h" },
    ];
    const patch = { key: "n", patch: { increment: 1 } };
    const lines = [plain, own, patch].map((row) => `${JSON.stringify(row)}\n`).join("");
    const inTwoHours = new Date(Date.now() + 7_200_000).toISOString();
    for (const [name, value] of [
      ["x-ttl", "2h"],
      ["x-expires-at", inTwoHours],
    ]) {
      const [headers, wanted] = [{ [name]: value }, { plain: 2, own: 5, n: null }];
      const ops = batchOf(
        `b-${name}`,
        { op: "put", ...plain },
        { op: "put", ...own },
        { op: "patch", ...patch },
      );
      expect(await told("POST /v1/batch", ops, headers)).toBe(`200 ${name}`);
      expect(await livesOf(`b-${name}`)).toEqual(wanted);
      expect(await told(`POST /v1/import/i-${name}`, lines + exported, headers)).toBe(
        `200 ${name}`,
      );
      expect(await livesOf(`i-${name}`)).toEqual({ ...wanted, exported: null });
      const path = `/v1/kv/r-${name}`;
      const answer = await send("POST /v1/batch", items(`PUT ${path}/plain`, `PATCH ${path}/n`), {
        ...OF_ITEMS,
        ...headers,
      });
      expect(decodeGroup(await answer.bytes())).toBeDefined();
      expect(await livesOf(`r-${name}`)).toEqual({ plain: 2, n: null });
    }
  });

  test("the default never overrides the ttl of the bucket", async () => {
    await send("PUT /v1/buckets/brief", '{"ttl":3600}');
    const never = { "X-TTL": "never" };
    await send("POST /v1/batch", batchOf("brief", { op: "put", key: "a", value: "1" }), never);
    await send("POST /v1/import/brief", '{"key":"b","value":"1"}', never);
    const answer = await send("POST /v1/batch", items("PUT /v1/kv/brief/c"), {
      ...OF_ITEMS,
      ...never,
    });
    await answer.bytes();
    await send("PUT /v1/kv/brief/d", "1");
    expect(await livesOf("brief")).toEqual({ a: null, b: null, c: null, d: 1 });
  });

  test("a TTL that is invalid refuses no batch", async () => {
    const put = batchOf("lenient", { op: "put", key: "a", value: "1" });
    expect(await told("POST /v1/batch", put, { "X-TTL": "0" })).toBe("200 x-ttl");
    expect(await livesOf("lenient")).toEqual({ a: null });
    expect(await told("POST /v1/batch?ttl=1h", put)).toBe("200");
    expect(await livesOf("lenient")).toEqual({ a: 1 });
  });

  test("a bare `reverse` or `values` is on, and an empty one is off", async () => {
    for (const key of "ab") await send(`PUT /v1/kv/order/${key}`, key);
    expect((await keysOf("order", "reverse&values")).map(({ value }) => value)).toEqual(["b", "a"]);
    const [first] = await keysOf("order", "reverse=&values=");
    expect([first.key, first.value]).toEqual(["a", undefined]);
  });

  test("an export has only the keys with its `prefix`, in each kind of bucket", () => {
    const cluster = formed("prefix", { flags: { gcDelayMs: "1h" } });
    const put = (path: string, body: string) => {
      const { status, text } = cluster.request(0, path, { method: "PUT", body: Buffer.from(body) });
      expect(status, text).toBeLessThan(300);
    };
    for (const [bucket, kind] of Object.entries({ plain: {}, strong: { strong: true } })) {
      put(`/v1/buckets/${bucket}`, JSON.stringify(kind));
      for (const key of ["ann/1", "bob", "bob/1", "bob/2", "bob0"])
        put(`/v1/kv/${bucket}/${key}`, "v");
      const exported = (query: string) =>
        cluster.request(1, `/v1/export/${bucket}?${query}`).text.match(/(?<="key":")[^"]+/g) ?? [];
      expect(exported("prefix=bob/")).toEqual(["bob/1", "bob/2"]);
      expect(exported("prefix=bob/&after=a")).toEqual(["bob/1", "bob/2"]);
      expect(exported("prefix=bob/&after=bob/1&whole=1")).toEqual(["bob/2"]);
      expect(exported("prefix=bob/&after=c")).toEqual([]);
      expect(exported("prefix=")).toHaveLength(5);
    }
  });

  test("an import that is repeated under its `Idempotency-Key` counts once, through any node", () => {
    const cluster = formed("repeat", { flags: { gcDelayMs: "1h" } });
    const ask = (node: number, method: string, path: string, body: string, headers = {}) =>
      cluster.request(node, path, { method, body: Buffer.from(body), headers });
    const hit = (key: string) => JSON.stringify({ key, patch: { increment: 1 } });
    for (const [bucket, kind] of Object.entries({ plain: {}, strong: { strong: true } })) {
      expect(ask(0, "PUT", `/v1/buckets/${bucket}`, JSON.stringify(kind)).status).toBe(200);
      ask(0, "PATCH", `/v1/kv/${bucket}/saved`, '{"increment":10}');
      const saved = cluster.request(0, `/v1/export/${bucket}`).text;
      const body = `[${hit("a")},${hit("a")}]\n${hit("a")}\n${saved}${hit("saved")}\n`;
      for (const node of [0, 1, 2]) {
        const headers = { "Idempotency-Key": "once", "X-Attempt": node === 0 ? "first" : "again" };
        const answer = ask(node, "POST", `/v1/import/${bucket}?mode=write`, body, headers);
        expect([JSON.parse(answer.text).imported, answer.headers.get("X-Ignored")]).toEqual([
          5,
          null,
        ]);
        const countOf = (key: string) => cluster.request(0, `/v1/kv/${bucket}/${key}`).text;
        expect([bucket, node, countOf("a"), countOf("saved")]).toEqual([bucket, node, "3", "11"]);
      }
    }
  });

  test("a watch resumes after `?last-event-id`, and refuses one that is invalid", async () => {
    await send("PUT /v1/kv/watched/missed", "1");
    const backlogOf = async (query: string) => {
      const { body, headers } = await send(`GET /v1/watch/watched?${query}`);
      let text = "";
      for await (const chunk of body) if ((text += Buffer.from(chunk)).includes("ready")) break;
      return [text.includes("missed"), headers.get("X-Ignored")];
    };
    expect(await backlogOf(`last-event-id=${Date.now() - 60_000}`)).toEqual([true, null]);
    expect((await send("GET /v1/watch/watched?last-event-id=banana&since=0")).status).toBe(400);
  });
});

describe("any other option", () => {
  test("a near spelling is named, also on a problem, an item and a hot key", async () => {
    for (const name of ["ttl", "x-consistency-level", "x-idempotency-key"])
      expect(await told("PUT /v1/kv/near/a", "1", { [name]: "60" })).toBe(`204 ${name}`);
    expect(await told("PUT /v1/kv/near/a?causal-context=c", "1")).toBe("204 ?causal-context");
    const level = { "X-Consistency-Level": "ALL" };
    expect(await told("GET /v1/kv/near/none", undefined, level)).toBe("404 x-consistency-level");
    for (let round = 0; round < 3; round++) {
      for (let read = 0; read < 5; read++) expect(await told("GET /v1/kv/near/a")).toBe("200");
      expect(await told("GET /v1/kv/near/a", undefined, level)).toBe("200 x-consistency-level");
    }
    const heads = [{ method: "GET", path: "/v1/kv/near/a", headers: level, bytes: 0 }];
    const answer = await send("POST /v1/batch", encodeGroup({ heads, bodies: [] }), OF_ITEMS);
    expect(decodeGroup(await answer.bytes()).heads[0].headers["x-ignored"]).toBe(
      "x-consistency-level",
    );
  });

  test("a page may read the header, and neither it nor the log grows with what a caller sends", async () => {
    const lines = [];
    const logger = loggerTo((_, event, fields) => lines.push(`${event} ${fields.option}`));
    const f = await fixture({ logger, origins: ["https://app.example"] });
    for (let round = 0; round < 3; round++) {
      const own = Array.from({ length: 12 }, (_, index) => `own${round}-${index}=1`).join("&");
      const query = `start=secret&%0D%0Ax:%E2%82%AC=1&${"x".repeat(999)}=1&${own}`;
      const { headers } = await f.send(`GET /v1/export/b?${query}`, null, {
        Origin: "https://app.example",
      });
      const names = headers.get("X-Ignored").split(", ");
      expect([names.length, ...names.slice(0, 3)]).toEqual([8, "?start", "?...", `?own${round}-0`]);
      expect(headers.get("Access-Control-Expose-Headers")).toContain("x-ignored");
    }
    expect(lines.filter((line) => line.startsWith("option"))).toEqual([
      "option_ignored ?start",
      "option_ignored ?...",
    ]);
  });

  test("a level is named where an import of an export, or a partial listing, does not meet it", () => {
    const cluster: SimCluster = formed("levels");
    const ignoredAt = (level: string, path: string, init = {}) =>
      cluster
        .request(0, path, { ...init, headers: { "X-Consistency": level } })
        .headers.get("X-Ignored");
    const values = { method: "POST", body: Buffer.from('{"key":"a","value":"1"}') };
    expect(ignoredAt("ALL", "/v1/import/b", values)).toBeNull();
    const exported = { method: "POST", body: Buffer.from(cluster.request(0, "/v1/export/b").text) };
    expect(ignoredAt("ALL", "/v1/import/c", exported)).toBe("x-consistency");
    expect(ignoredAt("QUORUM", "/v1/import/c", exported)).toBeNull();
    expect(ignoredAt("ALL", "/v1/kv/b")).toBeNull();
    cluster.crash(1);
    cluster.crash(2);
    expect(ignoredAt("QUORUM", "/v1/kv/b")).toBe("x-consistency");
    expect(ignoredAt("ONE", "/v1/kv/b")).toBeNull();
    expect(cluster.json(0, "/v1/kv/b").partial).toBe(true);
  });
});
