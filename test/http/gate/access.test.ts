/** Tokens, roles, places, rates, and what is written about them. */
import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { describe, expect, spyOn, test } from "bun:test";
import { HutchClient, type HutchClientOptions } from "../../../src/client/index.ts";
import { Access, accessRuleOf } from "../../../src/http/gate/access.ts";
import type { AppOptions } from "../../../src/http/exchange/services.ts";
import { ROUTES } from "../../../src/http/routes.ts";
import { parseTokenFile, type TokenEntry } from "../../../src/http/tokens/token-file.ts";
import { TokenTable } from "../../../src/http/tokens/token-table.ts";
import type { LogFields } from "../../../src/ports/logger.ts";
import { Prng } from "../../../src/base/prng.ts";
import { FakeAdmin } from "../../support/fakes/fake-admin.ts";
import { TurnClock } from "../../support/fakes/turn-clock.ts";
import { KvSpy } from "../../support/kv-spy.ts";
import { createApp } from "../../../src/http/app.ts";
import { silentLogger } from "../../../src/ports/logger.ts";
import { fixture, jsonOf, problemOf } from "../fixture.ts";
import { standingPlatform } from "../../support/fakes/clock-platform.ts";
import { passTurns } from "../../support/pass-turns.ts";

const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();
const bearer = (token: string) => ({ Authorization: `Bearer ${token}` });
const concrete = (path: string): string =>
  path.replace("{bucket}", "demo").replace("{key}", "YQ").replace("{id}", "x1");

/** A token named after its id. */
function entry(id: string, roles: TokenEntry["roles"], more: Partial<TokenEntry> = {}): TokenEntry {
  return { id, sha256: createHash("sha256").update(`secret-${id}`).digest("hex"), roles, ...more };
}

const tokenOf = (id: string): string => `secret-${id}`;

/** A fixture with authentication; the clock is the application's. */
async function guarded(
  entries: readonly TokenEntry[],
  options: Partial<AppOptions> = {},
  shared?: KvSpy,
) {
  const clock = new TurnClock();
  const access = new Access(new TokenTable(entries), digest, clock);
  const lines: [event: string, fields: LogFields][] = [];
  const auditSink = (event: string, fields: LogFields) => void lines.push([event, fields]);
  const made = await fixture({ access, auditSink, clock, ...options }, shared);
  for (const bucket of ["demo", "users"]) await made.kv.buckets.set(bucket, "patch", {});
  return { ...made, clock, access, lines };
}

const EVERYBODY: readonly TokenEntry[] = [
  entry("reader", ["read"]),
  entry("writer", ["write"]),
  entry("scraper", ["metrics"]),
  entry("neighbour", ["link"]),
  entry("boss", ["admin"]),
];

describe("who may do what", () => {
  test("without a token every route but the open ones is 401, and nothing is written", async () => {
    const spy = await KvSpy.start();
    for (const route of ROUTES) {
      const { send } = await guarded(EVERYBODY, {}, spy);
      const body = route.method === "GET" ? null : "{}";
      const response = await send(`${route.method} ${concrete(route.path)}`, body);
      if (route.role === "none") {
        expect(response.status).not.toBe(401);
        continue;
      }
      expect(response.headers.get("www-authenticate")).toStartWith("Bearer");
      await problemOf(response, 401, "unauthenticated");
      expect(spy.writeCount).toBe(0);
    }
  });

  test("each role opens its own routes and no other; admin opens all", async () => {
    const rights: Record<string, readonly string[]> = {
      reader: ["none", "read"],
      writer: ["none", "write"],
      scraper: ["none", "metrics"],
      neighbour: ["none", "link"],
      boss: ["none", "read", "write", "metrics", "link", "admin"],
    };
    const spy = await KvSpy.start();
    for (const route of ROUTES)
      for (const [id, roles] of Object.entries(rights)) {
        const { send } = await guarded(EVERYBODY, {}, spy);
        const before = spy.writeCount;
        const body = route.method === "GET" ? null : "{}";
        const line = `${route.method} ${concrete(route.path)}`;
        const response = await send(line, body, bearer(tokenOf(id)));
        const isRefused = response.status === 401 || response.status === 403;
        expect(`${id} ${line} ${isRefused}`).toBe(`${id} ${line} ${!roles.includes(route.role)}`);
        if (isRefused) {
          await problemOf(response, 403, "forbidden");
          expect(spy.writeCount).toBe(before);
        }
      }
  });

  test("HEAD asks for what GET asks for", async () => {
    const { send } = await guarded(EVERYBODY);
    expect((await send("HEAD /v1/kv/demo/a")).status).toBe(401);
    expect((await send("HEAD /v1/kv/demo/a", null, bearer(tokenOf("writer")))).status).toBe(403);
    expect((await send("HEAD /v1/kv/demo/a", null, bearer(tokenOf("reader")))).status).toBe(404);
  });

  test("malformed, unknown and expired tokens get the very same answer", async () => {
    const { send, clock, spy } = await guarded([
      entry("old", ["admin"], { expiresAt: "2001-01-01T00:00:00Z" }),
    ]);
    clock.setWall(Date.parse("2026-01-01T00:00:00Z"));
    const answers = new Set<string>();
    const headers = [
      {},
      bearer(tokenOf("old")),
      bearer("unknown"),
      { Authorization: "Basic dTpw" },
      { Authorization: "Bearer" },
      { Authorization: "Bearer a b" },
      { Authorization: `Bearer ${"x".repeat(2000)}` },
      { Authorization: tokenOf("old") },
    ];
    for (const each of headers) {
      const problem = await problemOf(
        await send("PUT /v1/kv/demo/a", "v", each),
        401,
        "unauthenticated",
      );
      answers.add(JSON.stringify({ ...problem, requestId: "" }));
    }
    expect(answers.size).toBe(1);
    expect(spy.writeCount).toBe(0);
  });

  test("a token ends at the instant it expires, also when it was used before", async () => {
    const { send, clock } = await guarded([
      entry("t", ["read"], { expiresAt: "2026-06-01T00:00:00Z" }),
    ]);
    clock.setWall(Date.parse("2026-06-01T00:00:00Z") - 1);
    const get = () => send("GET /v1/kv/demo/a", null, bearer(tokenOf("t")));
    expect((await get()).status).toBe(404);
    clock.advance(1);
    expect((await get()).status).toBe(401);
  });

  test("another table is in force with the next request", async () => {
    const { send, access } = await guarded([entry("a", ["read"])]);
    const get = (id: string) => send("GET /v1/kv/demo/k", null, bearer(tokenOf(id)));
    expect((await get("a")).status).toBe(404);
    access.replace(new TokenTable([entry("b", ["read"])]));
    expect((await get("a")).status).toBe(401);
    expect((await get("b")).status).toBe(404);
  });

  test("a route of peers does not exist here, for any client", async () => {
    const { send } = await guarded(EVERYBODY);
    for (const path of ["/peer", "/v1/peer", "/v1/internal/replicate", "/hutch/peer"])
      for (const headers of [{}, bearer(tokenOf("boss"))])
        await problemOf(await send(`POST ${path}`, "{}", headers), 404, "no-such-route");
  });
});

describe("places", () => {
  const SCOPED = [
    entry("eu", ["read", "write"], { scopes: [{ bucket: "users", prefix: "eu/" }] }),
    entry("all", ["read", "write"], { scopes: [{ bucket: "users" }] }),
    entry("boss", ["admin"]),
  ];
  const eu = bearer(tokenOf("eu"));
  const all = bearer(tokenOf("all"));
  const statusOf = async (sent: Promise<Response>) => (await sent).status;

  test("a key outside is 403 whether it exists or not, and nothing is written", async () => {
    const { send, spy } = await guarded(SCOPED);
    await send("PUT /v1/kv/users/us%2Fann", "x", bearer(tokenOf("boss")));
    const writes = spy.writeCount;
    const texts = new Set<string>();
    for (const key of ["us%2Fann", "us%2Fbob", "e", "EU%2Fann"]) {
      for (const line of ["GET", "PUT", "DELETE"].map((m) => `${m} /v1/kv/users/${key}`)) {
        const response = await send(line, line.startsWith("PUT") ? "v" : null, eu);
        const { title, detail } = await problemOf(response, 403, "forbidden");
        texts.add(`${title} ${detail}`);
      }
      expect(await statusOf(send(`GET /v1/kv/users/${key}?explain=1`, null, eu))).toBe(403);
    }
    expect(texts.size).toBe(1);
    const id = Buffer.from("us/ann").toString("base64url");
    expect(await statusOf(send(`GET /v1/kv64/users/${id}`, null, eu))).toBe(403);
    expect(await statusOf(send("GET /v1/kv/other/eu%2Fann", null, eu))).toBe(403);
    expect(spy.writeCount).toBe(writes);
    expect(await statusOf(send("PUT /v1/kv/users/eu%2Fann", "v", eu))).toBe(204);
    expect(await statusOf(send("GET /v1/kv/users/eu/ann", null, eu))).toBe(200);
    expect(await statusOf(send("PUT /v1/kv/users/us%2Fcid", "v", all))).toBe(204);
  });

  test("a watch stays within, and ends when its token is withdrawn", async () => {
    const { send, access, clock, kv } = await guarded(SCOPED);
    const watch = (query: string): Promise<Response> =>
      send(`GET /v1/watch/users${query}`, null, eu);
    await problemOf(await watch("?since=0"), 403, "forbidden");
    kv.listings.watch = async () =>
      (async function* events() {
        for (let i = 0; i < 3; i++) {
          yield [{ kind: "marker", marker: `${i}` }];
          clock.advance(1000);
          if (i === 1) access.replace(new TokenTable([]));
        }
      })();
    const response = await watch("?prefix=eu/");
    expect(await response.text()).toBe("id: 0\n\nid: 1\n\n");
  });

  test("a listing stays within; an export wants the whole bucket", async () => {
    const { send } = await guarded(SCOPED);
    await send("PUT /v1/kv/users/eu%2Fann", "x", eu);
    const list = (query: string, headers = eu) => send(`GET /v1/kv/users${query}`, null, headers);
    for (const query of ["", "?prefix=", "?prefix=e", "?prefix=us/", "?start=eu/"])
      await problemOf(await list(query), 403, "forbidden");
    expect((await jsonOf(await list("?prefix=eu/"))).keys).toHaveLength(1);
    expect((await jsonOf(await list("?prefix=eu/a"))).keys).toHaveLength(1);
    expect(await statusOf(list("", all))).toBe(200);
    await problemOf(await send("GET /v1/export/users", null, eu), 403, "forbidden");
    expect(await statusOf(send("GET /v1/export/users", null, all))).toBe(200);
    await problemOf(await send("GET /v1/export/other", null, all), 403, "forbidden");
  });

  test("a batch with one operation outside is refused as a whole", async () => {
    const { send, spy } = await guarded([...SCOPED, entry("w", ["write"])]);
    const ops = (...list: readonly object[]) => JSON.stringify({ ops: list });
    const inside = { op: "put", bucket: "users", key: "eu/a", value: "1" };
    const outside = { op: "put", bucket: "users", key: "us/a", value: "1" };
    await problemOf(await send("POST /v1/batch", ops(inside, outside), eu), 403, "forbidden");
    expect(spy.writeCount).toBe(0);
    expect(await statusOf(send("POST /v1/batch", ops(inside), eu))).toBe(200);
    // Reading in a batch is reading.
    const get = ops({ op: "get", bucket: "users", key: "eu/a" });
    await problemOf(await send("POST /v1/batch", get, bearer(tokenOf("w"))), 403, "forbidden");
  });

  test("lines of an import outside fail, each by itself", async () => {
    const { send, spy } = await guarded(SCOPED);
    const lines = '{"key":"eu/a","value":"1"}\n{"key":"us/a","value":"1"}\n';
    const type = { "Content-Type": "application/x-ndjson" };
    const report = await jsonOf(
      await send("POST /v1/import/users?mode=write", lines, { ...eu, ...type }),
    );
    expect([report.imported, report.failed, report.errors[0].code]).toEqual([1, 1, "forbidden"]);
    expect(spy.writeCount).toBe(1);
  });

  test("buckets are shown as far as they may be touched, and so is the place of a key", async () => {
    const { send } = await guarded(SCOPED);
    const boss = bearer(tokenOf("boss"));
    const json = { "Content-Type": "application/json" };
    for (const bucket of ["users", "other"])
      await send(`PUT /v1/buckets/${bucket}`, '{"ttl":5}', { ...boss, ...json });
    const names = async (headers: Record<string, string>) =>
      (await jsonOf(await send("GET /v1/buckets", null, headers))).buckets.map((b: any) => b.name);
    expect(await names(eu)).toEqual(["users"]);
    expect((await names(boss)).toSorted()).toEqual(["demo", "other", "users"]);
    await problemOf(await send("GET /v1/buckets/other", null, eu), 403, "forbidden");
    await problemOf(await send("GET /v1/cluster/ring?key=users/us", null, eu), 403, "forbidden");
    expect(await statusOf(send("GET /v1/cluster/ring?key=users/eu/a", null, eu))).toBe(200);
    // A key that the node makes has no prefix of anybody's.
    await problemOf(await send("POST /v1/kv/users", "v", eu), 403, "forbidden");
    expect(await statusOf(send("POST /v1/kv/users", "v", all))).toBe(201);
  });

  test("a token is told its own name, roles and scopes, and nothing else", async () => {
    const scopes = [{ bucket: "users", prefix: "eu/" }];
    const { send } = await guarded([entry("app", ["read"], { scopes }), entry("ops", ["admin"])]);
    const holderOf = async (id: string) =>
      jsonOf(await send("GET /v1/token", null, bearer(tokenOf(id))));
    expect(await holderOf("app")).toEqual({ id: "app", roles: ["read"], scopes });
    expect(await holderOf("ops")).toEqual({ id: "ops", roles: ["admin"] });
    await problemOf(await send("GET /v1/token"), 401, "unauthenticated");
  });

  test("a route that does not look at places lets nobody in who has some only", async () => {
    const open = ROUTES.filter((route) => accessRuleOf(route).checksScopes)
      .filter(({ path, role }) => !path.includes("{bucket}") && role !== "none")
      .map(({ path }) => path);
    // Before a line is added here, look at what the handler shows.
    expect(open).toEqual([
      "/v1/batch",
      "/v1/buckets",
      "/v1/caches",
      "/v1/cluster",
      "/v1/cluster/nodes",
      "/v1/cluster/findings",
      "/v1/cluster/ring",
      "/v1/cluster/layout",
      "/v1/cluster/scale",
      "/v1/cluster/transfer",
      "/v1/token",
      "/v1/links",
      "/metrics",
    ]);
  });

  test("a token that may only write is not shown what others wrote beside it", async () => {
    const { send } = await guarded([entry("w", ["write"])]);
    const headers = { ...bearer(tokenOf("w")), Prefer: "return=representation" };
    const response = await send("PUT /v1/kv/demo/a", "v", headers);
    expect([response.status, await response.text()]).toEqual([204, ""]);
  });
});

describe("hot answers", () => {
  test("an answer that is kept is never given to somebody who may not have it", async () => {
    const made = await guarded([
      entry("reader", ["read"], { expiresAt: "2026-06-01T00:00:00Z" }),
      entry("writer", ["write"]),
      entry("elsewhere", ["read"], { scopes: [{ bucket: "other" }] }),
      entry("slow", ["read"], { requestsPerSecond: 1 }),
    ]);
    made.clock.setWall(Date.parse("2026-01-01T00:00:00Z"));
    const get = async (headers: Record<string, string>) =>
      (await made.send("GET /v1/kv/demo/hot", null, headers)).status;
    await made.send("PUT /v1/kv/demo/hot", "v", bearer(tokenOf("writer")));
    const reader = bearer(tokenOf("reader"));
    let reads = 0;
    const read = made.kv.keys.read.bind(made.kv.keys);
    made.kv.keys.read = (...args) => {
      reads++;
      return read(...args);
    };
    for (let i = 0; i < 5; i++) expect(await get(reader)).toBe(200);
    // Otherwise nothing was kept, and this test shows nothing.
    expect(reads).toBeLessThan(5);
    const before = reads;
    expect(await get(reader)).toBe(200);
    expect(reads).toBe(before);
    expect(await get({})).toBe(401);
    expect(await get(bearer("unknown"))).toBe(401);
    expect(await get(bearer(tokenOf("writer")))).toBe(403);
    expect(await get(bearer(tokenOf("elsewhere")))).toBe(403);
    expect([await get(bearer(tokenOf("slow"))), await get(bearer(tokenOf("slow")))]).toEqual([
      200, 429,
    ]);
    made.clock.setWall(Date.parse("2026-06-01T00:00:00Z"));
    expect(await get(reader)).toBe(401);
    made.access.replace(new TokenTable([]));
    expect(await get(reader)).toBe(401);
  });
});

test("what somebody may not touch he does not make hot", async () => {
  const scopes = [{ bucket: "demo", prefix: "mine/" }];
  const { send, clock } = await guarded([
    entry("reader", ["read"]),
    entry("some", ["read", "write"], { scopes }),
  ]);
  const some = bearer(tokenOf("some"));
  for (let i = 0; i < 200; i++) {
    await send("GET /v1/kv/demo/guessed", null, i % 2 === 0 ? {} : bearer("guessed"));
    await send("GET /v1/kv/demo/guessed", null, some);
    await send("PUT /v1/kv/demo/guessed", "v", bearer(tokenOf("reader")));
    await send("GET /v1/kv/demo/mine/a", null, some);
  }
  const { body } = await send("GET /v1/admin/live", null, bearer(tokenOf("reader")));
  const reader = body!.getReader();
  clock.advance(0);
  const { value } = await reader.read();
  const text = new TextDecoder().decode(value as Uint8Array);
  expect([text.includes("mine/a"), text.includes("guessed")]).toEqual([true, false]);
  await reader.cancel();
});

describe("rates", () => {
  test("over its rate a token gets 429 with Retry-After and writes nothing; others go on", async () => {
    const { send, clock, spy } = await guarded([
      entry("busy", ["write"], { requestsPerSecond: 10 }),
      entry("calm", ["write"]),
    ]);
    const put = (id: string) => send("PUT /v1/kv/demo/a", "v", bearer(tokenOf(id)));
    for (let i = 0; i < 10; i++) expect((await put("busy")).status).toBe(204);
    const refused = await put("busy");
    expect(refused.headers.get("retry-after")).toBe("1");
    await problemOf(refused, 429, "rate-limited");
    expect(spy.writeCount).toBe(10);
    expect((await put("calm")).status).toBe(204);
    clock.advance(100);
    expect((await put("busy")).status).toBe(204);
    expect((await put("busy")).status).toBe(429);
  });
});

describe("audit", () => {
  test("an act of administration is one line: who, what, from where, how it ended", async () => {
    const { send, lines } = await guarded(EVERYBODY);
    await send("POST /v1/admin/flush", "", bearer(tokenOf("boss")));
    await send("PUT /v1/buckets/demo", '{"n":0}', bearer(tokenOf("boss")));
    await send("GET /v1/admin/jobs", null, bearer(tokenOf("boss")));
    expect(lines.map(([event, { who, act, status }]) => [event, who, act, status])).toEqual([
      ["admin_act", "boss", "POST /v1/admin/flush", 202],
      ["admin_act", "boss", "PUT /v1/buckets/demo", 400],
    ]);
  });

  test("refusals name the route and the token's id, no token and no key", async () => {
    const { send, lines } = await guarded(EVERYBODY);
    await send("GET /v1/kv/demo/private-key", null, bearer("guessed-token"));
    await send("PUT /v1/kv/demo/private-key", "value", bearer(tokenOf("reader")));
    expect(lines.map(([event, { who, code, route }]) => [event, who, code, route])).toEqual([
      ["access_refused", "anybody", "unauthenticated", "GET /v1/kv/{bucket}/{key}"],
      ["access_refused", "reader", "forbidden", "PUT /v1/kv/{bucket}/{key}"],
    ]);
    const text = JSON.stringify(lines);
    for (const secret of ["private-key", "guessed", "secret", "value"])
      expect(text).not.toContain(secret);
  });

  test("a thousand refusals in a second are a few lines, and the next one counts the rest", async () => {
    const { send, lines, clock } = await guarded(EVERYBODY);
    for (let i = 0; i < 1000; i++) await send("GET /v1/kv/demo/a");
    expect(lines).toHaveLength(10);
    clock.advance(1000);
    await send("GET /v1/kv/demo/a");
    expect(lines[10]![1]["unwritten"]).toBe(990);
  });
});

describe("the table", () => {
  test("finds each of many tokens and nothing else", () => {
    const entries = Array.from({ length: 1000 }, (_, i) => entry(`t${i}`, ["read"]));
    const table = new TokenTable(entries);
    for (const { id } of entries) expect(table.find(digest(tokenOf(id)))?.id).toBe(id);
    const last = digest(tokenOf("t999"));
    for (let bit = 0; bit < 256; bit++) {
      const other = new Uint8Array(last);
      other[bit >> 3]! ^= 1 << (bit & 7);
      expect(table.find(other)).toBeUndefined();
    }
    expect(new TokenTable([]).find(last)).toBeUndefined();
  });

  test("looking for a digest takes as long wherever the first difference is", () => {
    const table = new TokenTable(Array.from({ length: 1000 }, (_, i) => entry(`t${i}`, ["read"])));
    const own = digest(tokenOf("t0"));
    const lateWrong = new Uint8Array(own);
    lateWrong[31]! ^= 1;
    const allWrong = own.map((byte) => byte ^ 0xff);
    const candidates = [own, lateWrong, allWrong];
    const times = candidates.map((): number[] => []);
    for (let round = 0; round < 300; round++)
      for (const [index, candidate] of candidates.entries()) {
        const startMs = performance.now();
        for (let i = 0; i < 5; i++) table.find(candidate);
        times[index]!.push(performance.now() - startMs);
      }
    // The fastest rounds are those that nothing disturbed.
    const lows = times.map((all) => all.toSorted((a, b) => a - b)[30]!);
    // An early end at the first token, or at the first word, would be many times faster.
    expect(Math.max(...lows) / Math.min(...lows)).toBeLessThan(2);
  });

  test.each([
    ["no JSON", "{"],
    ["an unknown field", '{"tokens":[],"more":1}'],
    ["a short digest", '{"tokens":[{"id":"a","sha256":"00","roles":["read"]}]}'],
    ["an unknown role", `{"tokens":[{"id":"a","sha256":"${"0".repeat(64)}","roles":["root"]}]}`],
    ["no role", `{"tokens":[{"id":"a","sha256":"${"0".repeat(64)}","roles":[]}]}`],
    ["an impossible id", `{"tokens":[{"id":"a b","sha256":"${"0".repeat(64)}","roles":["read"]}]}`],
    [
      "one id twice",
      `{"tokens":[{"id":"a","sha256":"${"0".repeat(64)}","roles":["read"]},{"id":"a","sha256":"${"1".repeat(64)}","roles":["read"]}]}`,
    ],
    [
      "an admin with scopes",
      `{"tokens":[{"id":"a","sha256":"${"0".repeat(64)}","roles":["admin"],"scopes":[{"bucket":"b"}]}]}`,
    ],
    [
      "an expiry that is no instant",
      `{"tokens":[{"id":"a","sha256":"${"0".repeat(64)}","roles":["read"],"expiresAt":"soon"}]}`,
    ],
    ["a prototype", '{"tokens":[],"__proto__":{"x":1}}'],
  ])("a file with %s is refused", (_, text) => {
    expect(() => parseTokenFile(text)).toThrow("Cannot use the file of tokens");
  });

  test("a file of tokens that is broken is told what is broken, and not that it is one", () => {
    expect(() => parseTokenFile('{"tokens":[{"id":"a",}]}')).toThrow('} stands where " should be');
    expect(() => parseTokenFile("hutch_abc")).toThrow("it is a token itself");
  });

  test.each([
    ["its quotes are missing", (some: string) => `{"tokens":[{"id":"a","sha256":${some}}]}`],
    ["it is a field", (some: string) => `{"tokens":[],"${some}":1}`],
    ["it is a field twice", (some: string) => `{"${some}":1,"${some}":2}`],
  ])("a digest is not told where %s", (_, text) => {
    const some = `bd57${"06e4".repeat(15)}`;
    expect(() => parseTokenFile(text(some))).toThrow(
      expect.objectContaining({ message: expect.not.stringMatching(/06e4/) }),
    );
  });
});

test("without authentication nothing is asked, and the acts are of anybody", async () => {
  const lines: LogFields[] = [];
  const clock = new TurnClock();
  const app = createApp({
    kv: (await KvSpy.start(clock)).kv,
    admin: new FakeAdmin(),
    random: new Prng(1),
    clock,
    logger: silentLogger,
    auditSink: (_, fields) => void lines.push(fields),
  });
  const send = (method: string, path: string) =>
    app.fetch(new Request(`http://localhost${path}`, { method }));
  expect((await send("GET", "/v1/kv/demo/a")).status).toBe(404);
  expect((await send("POST", "/v1/admin/flush")).status).toBe(202);
  expect(lines[0]!["who"]).toBe("anybody");
});

describe("a client behind a global fetch that adds the current user's token", () => {
  const user = new AsyncLocalStorage<string>();
  const USERS = [entry("ann", ["read", "write"]), entry("bob", ["metrics"])];

  /** Ann may use the bucket, and Bob may not. */
  async function stage(hasTokens: boolean, options: Partial<HutchClientOptions> = {}) {
    const { app } = hasTokens ? await guarded(USERS) : await fixture();
    const paths: string[] = [];
    const spy = spyOn(globalThis, "fetch").mockImplementation(async (url, init) => {
      paths.push(new URL(url).pathname);
      const headers = { ...bearer(tokenOf(user.getStore()!)), ...init.headers };
      return app.fetch(new Request(url, { ...init, headers }));
    });
    const platform = standingPlatform();
    const urls = ["http://localhost:7001"];
    const bucket = new HutchClient({ urls, platform, ...options }).bucket("demo");
    await user.run("ann", () => bucket.put("k", "of ann"));
    /** The distinct outcomes of Bob's calls, each of which begins right after one of Ann's. */
    const ofBob = async (call: () => Promise<unknown>) => {
      const outcome = (name: string) => user.run(name, call).catch(({ code }) => code);
      const pairs = Array.from({ length: 50 }, () => Promise.all([outcome("ann"), outcome("bob")]));
      return [...new Set((await Promise.all(pairs)).map(([, bob]) => bob))];
    };
    /** What Ann and Bob get when both compute a page at once. */
    const computed = () => {
      const pageOf = (name: string) =>
        user.run(name, () =>
          bucket.getOrSet("page", async () => (await passTurns(), `of ${name}`), {
            onError: () => undefined,
          }),
        );
      return Promise.all(["ann", "bob"].map(pageOf));
    };
    return { bucket, paths, ofBob, computed, [Symbol.dispose]: () => spy.mockRestore() };
  }

  test("shares no request and no result", async () => {
    using staged = await stage(true);
    const { bucket, paths, ofBob, computed } = staged;
    expect(await ofBob(() => bucket.get("k"))).toEqual(["forbidden"]);
    expect(await ofBob(() => bucket.get("k", { maxStalenessMs: 60_000 }))).toEqual(["forbidden"]);
    expect(await computed()).toEqual(["of ann", "of bob"]);
    expect(await ofBob(() => bucket.put("k", user.getStore()))).toEqual(["forbidden"]);
    expect(paths).not.toContain("/v1/batch");
  });

  test("shares no computation between the tokens of its own function", async () => {
    using staged = await stage(true, { token: () => tokenOf(user.getStore()!) });
    expect(await staged.computed()).toEqual(["of ann", "of bob"]);
  });

  test.each([
    ["once a node has said that tokens are off", false, {}],
    ["with a token of its own", true, { token: tokenOf("ann") }],
    ["with coalesce: true", true, { coalesce: true }],
  ])("shares requests and results %s", async (_, hasTokens, options) => {
    using staged = await stage(hasTokens, options);
    const { bucket, paths, ofBob, computed } = staged;
    await ofBob(() => bucket.get("k"));
    expect(paths).toContain("/v1/batch");
    paths.length = 0;
    expect(await ofBob(() => bucket.get("k", { maxStalenessMs: 60_000 }))).toEqual(["of ann"]);
    expect(paths).toHaveLength(1);
    expect(new Set(await computed()).size).toBe(1);
  });
});
