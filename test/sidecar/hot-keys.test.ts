/** The reads that a sidecar serves from memory, and to whom. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { RECENT_BYTES_MAX } from "../../src/base/collections/recent-reads.ts";
import { BATCH_TYPE } from "../../src/base/encoding/batch-groups.ts";
import { HOT_MS_MAX, PREFIXES_MAX, WHOLE_ANSWER_BYTES_MAX } from "../../src/sidecar/limits.ts";
import {
  MockCluster,
  type MockNode,
  NEVER,
  problemIn,
  soon,
  startSidecar,
  stopAfterEach,
} from "./mocks.ts";

stopAfterEach();

const KEY = "/v1/kv/b/k";
const ALICE = { Authorization: "Bearer alice" };

/** Each read that reaches the node returns its token and its number. */
function start(headers: Record<string, string> = {}) {
  const cluster = new MockCluster(1);
  const side = startSidecar(cluster.urls);
  let count = 0;
  cluster.handler = (seen, node) =>
    seen.method === "GET" && seen.target.startsWith("/v1/kv")
      ? node.respond(`${seen.headers["authorization"]} ${++count}`, 200, {
          "X-Age": "0ms",
          ...headers,
        })
      : undefined;
  const get = (more: Record<string, string> = ALICE, target = KEY): Promise<Response> =>
    side.call(target, { headers: { "X-Max-Staleness": "1m", ...more } });
  const read = async (...given: Parameters<typeof get>): Promise<string> =>
    (await get(...given)).text();
  return { cluster, side, get, read };
}

test("a bounded read is served from memory in every spelling, with an age that includes the node's", async () => {
  const { side, get, read } = start({ "X-Age": "400ms", "X-Expires-In": "3000ms" });
  await read();
  side.skip(1000);
  const { headers } = await get();
  const [ageMs, leftMs] = ["X-Age", "X-Expires-In"].map((name) => parseInt(headers.get(name)!));
  expect(ageMs).toBeWithin(1400, 3000);
  expect(ageMs! + leftMs!).toBe(3400);
  for (const target of ["/v1/kv64/b/aw", "/v1/kv/%62/%6B"])
    expect(await read(ALICE, target)).toBe("Bearer alice 1");
  expect(await (await side.call(`${KEY}?max-staleness=1m`, { headers: ALICE })).text()).toBe(
    "Bearer alice 1",
  );
  expect(await side.metric("hot_hits_total")).toBe(4);
  expect(await read({ ...ALICE, "X-Max-Staleness": "1300ms" })).toBe("Bearer alice 2");
  side.skip(3000);
  expect(await read()).toBe("Bearer alice 3");
});

test("no result reaches another token, neither from memory nor from a read in flight", async () => {
  const { cluster, read } = start();
  const [answer, held] = [cluster.handler, Promise.withResolvers<void>()];
  cluster.handler = (seen, node) => held.promise.then(() => answer(seen, node));
  const tokens = ["Bearer alice", "Bearer bob", "bearer alice", "Bearer alice b/k", "", undefined];
  const readAll = (): Promise<string[]> =>
    Promise.all(
      [...tokens, ...tokens].map((token) =>
        read(token === undefined ? {} : { Authorization: token }),
      ),
    );
  const reading = readAll();
  await soon("a request for each token", () => cluster.seen.length === tokens.length);
  held.resolve();
  for (const texts of [await reading, await readAll()])
    expect(texts.map((text) => text.replace(/ \d+$/, ""))).toEqual(
      [...tokens, ...tokens].map(String),
    );
  expect(cluster.seen).toHaveLength(tokens.length);
});

test.each<[string, Record<string, string>, string?]>([
  ["another level", { "X-Consistency": "ALL" }],
  ["another level in the query", {}, "?consistency=ALL"],
  ["another type", { Accept: "application/json" }],
  ["another encoding", { "Accept-Encoding": "identity" }],
  ["a session", { "X-Session": "new" }],
  ["a session in the query", {}, "?session=new"],
  ["a range", { Range: "bytes=0-1" }],
  ["a condition", { "If-None-Match": '"a"' }],
  ["a date", { "If-Modified-Since": "Tue, 05 Jan 2027 21:09:51 GMT" }],
  ["another view", {}, "?resolve=lww"],
  ["no bound", { "X-Max-Staleness": "0" }],
  ["a malformed bound", { "X-Max-Staleness": "soon" }],
])(
  "a read with %s neither gets the result of a plain one nor replaces it",
  async (_, headers, query = "") => {
    const { read } = start();
    const texts = [await read(), await read({ ...ALICE, ...headers }, KEY + query), await read()];
    expect(texts).toEqual(["Bearer alice 1", "Bearer alice 2", "Bearer alice 1"]);
  },
);

test("a key with a raw # does not get the result of the key before it", async () => {
  const { side } = start();
  const headers = { ...ALICE, "X-Max-Staleness": "1m" };
  const statusOf = async (target: string): Promise<number> =>
    (await side.sidecar.answer(new Request(`http://localhost${target}`, { headers }))).status;
  expect([await statusOf(KEY), await statusOf(`${KEY}#`)]).toEqual([200, 400]);
});

test("a revoked token gets nothing after 5 s, and a refusal is not kept", async () => {
  const { cluster, side, get } = start();
  const answer = cluster.handler;
  await get();
  cluster.handler = (_, node) => node.problem(401, "unauthenticated", "no");
  side.skip(5000);
  expect((await get()).status).toBe(401);
  cluster.handler = answer;
  expect((await get()).status).toBe(200);
});

test("any number of tokens keep their results, and one write drops them all", async () => {
  const { cluster, side, read } = start();
  const readAll = (): Promise<string[]> =>
    Promise.all(Array.from({ length: 40 }, (_, at) => read({ Authorization: `Bearer t${at}` })));
  const before = await readAll();
  expect([await readAll(), cluster.seen.length]).toEqual([before, 40]);
  await side.call(KEY, { method: "DELETE" });
  expect((await readAll()).filter((text) => before.includes(text))).toEqual([]);
});

const PLACES = ["b/k", "b/k/2", "b/x", "c/k"];
const [NONE, ONE, PREFIX, BUCKET, ALL] = [0, 1, 2, 3, 4];
const batch = (...ops: object[]) => ({ body: JSON.stringify({ ops }) });
const items = (...heads: [method: string, path: string][]) => ({
  body: `${JSON.stringify(heads.map(([method, path]) => ({ method, path, bytes: 0 })))}\n`,
  headers: { "Content-Type": BATCH_TYPE },
});
const job = (state: string) => ({ id: "1.n1", bucket: "b", prefix: "k", state });
const GET_OTHER = { op: "get", bucket: "c", key: "k" };

interface Exchange {
  readonly body?: string;
  readonly headers?: Record<string, string>;
  readonly status?: number;
  readonly report?: object;
}

test.each<[string, number, Exchange]>([
  [`PUT ${KEY}`, ONE, {}],
  [`PUT ${KEY}`, ONE, { status: 412 }],
  [`PUT ${KEY}`, NONE, { status: 403 }],
  ["DELETE /v1/kv64/b/aw", ONE, {}],
  ["PATCH /v1/kv/%62/%6b?ttl=5", ONE, {}],
  ["POST /v1/touch64/b/aw", ONE, {}],
  ["POST /v1/kv/b", NONE, {}],
  ["POST /v1/kv/b", BUCKET, { headers: { "Idempotency-Key": "new" } }],
  ["POST /v1/batch", NONE, batch(GET_OTHER)],
  ["POST /v1/batch", ONE, batch(GET_OTHER, { op: "put", bucket: "b", key: "k" })],
  ["POST /v1/batch", ONE, batch({ op: "delete", bucket: "b", key: null, keyB64: "aw==" })],
  ["POST /v1/batch", ALL, { body: "compressed" }],
  ["POST /v1/batch", NONE, { body: "compressed", status: 401 }],
  ["POST /v1/batch", ONE, items(["GET", "/v1/kv/c/k"], ["PUT", KEY])],
  ["POST /v1/batch", ALL, items(["PUT", "/v1/kv/c/../b/k"])],
  ["GET /redis/b/del/k", BUCKET, {}],
  ["PUT /unstorage/b/k", ONE, {}],
  ["DELETE /unstorage/b/:", BUCKET, {}],
  ["POST /v1/import/b", BUCKET, {}],
  ["POST /v1/import/b", BUCKET, { status: 401 }],
  ["POST /v1/restore/b", BUCKET, {}],
  ["DELETE /v1/buckets/b", BUCKET, {}],
  ["POST /v1/deletions/b?prefix=k", PREFIX, { status: 202, report: job("running") }],
  ["POST /v1/deletions/b?all=1", BUCKET, { status: 202, report: job("running") }],
  ["POST /v1/deletions/b?prefix=k&dry-run=1", NONE, {}],
  ["GET /v1/deletions/b/1.n1", NONE, { report: job("running") }],
  ["GET /v1/deletions/b/1.n1", PREFIX, { report: job("done") }],
  ["GET /v1/deletions/b", PREFIX, { report: { deletions: [job("waiting")] } }],
  ["DELETE /v1/deletions/b/1.n1", PREFIX, { report: job("cancelled") }],
  ["POST /v1/backup/b", NONE, {}],
  ["POST /v1/unknown", ALL, {}],
  ["POST /v1/unknown", NONE, { status: 404 }],
])("%s drops %i of four keys for all tokens: %j", async (line, count, exchange) => {
  const { cluster, side, read } = start();
  const [[method, target], answer] = [line.split(" ") as [string, string], cluster.handler];
  const { body, headers, status = 200, report = {} } = exchange;
  cluster.handler = (seen, node) =>
    answer(seen, node) ?? node.respond(JSON.stringify(report), status);
  const readAll = () => Promise.all(PLACES.map((place) => read(ALICE, `/v1/kv/${place}`)));
  const before = await readAll();
  await side.call(target, { method, body, headers: { Authorization: "Bearer bob", ...headers } });
  const after = await readAll();
  expect(PLACES.filter((_, at) => after[at] !== before[at])).toEqual(PLACES.slice(0, count));
  // The node's own memory must not be older than the write either.
  for (const seen of cluster.seen.slice(PLACES.length + 1))
    expect(parseInt(seen.headers["x-max-staleness"]!)).toBeLessThan(5000);
});

test("a request without a token that is refused drops nothing", async () => {
  const { cluster, side, read } = start();
  const answer = cluster.handler;
  cluster.handler = (seen, node) =>
    answer(seen, node) ?? node.problem(401, "unauthenticated", "no");
  const before = await read();
  for (const target of ["/v1/import/b", "/redis/b", "/v1/batch"])
    await side.call(target, { method: "POST" });
  expect(await read()).toBe(before);
});

test("no number of deletions by prefix brings a dropped result back", async () => {
  const { cluster, side, read } = start();
  const answer = cluster.handler;
  cluster.handler = (seen, node) => answer(seen, node) ?? node.respond("{}", 202);
  await read();
  await side.call("/v1/deletions/b?prefix=k", { method: "POST" });
  for (let at = 0; at <= PREFIXES_MAX; at++) {
    await side.call(`/v1/deletions/b?prefix=other${at}/`, { method: "POST" });
    expect(await read()).not.toBe("Bearer alice 1");
  }
});

describe("in an outage", () => {
  const HOUR = { ...ALICE, "X-Max-Staleness": "1h" };
  const [SHORT, MINUTE_MS] = [{ ...HOUR, "X-Timeout": "20ms" }, 60_000];

  /** The key was read a minute ago. */
  async function startAged(headers?: Record<string, string>) {
    const started = start(headers);
    await started.read(HOUR);
    started.side.skip(MINUTE_MS);
    return started;
  }

  test("a result is served with its age, to its token, up to the caller's bound", async () => {
    const { cluster, side, get } = await startAged();
    cluster.nodes[0]!.kill();
    const response = await get(HOUR);
    expect(await response.text()).toBe("Bearer alice 1");
    expect(parseInt(response.headers.get("X-Age")!)).toBeWithin(MINUTE_MS, 2 * MINUTE_MS);
    side.skip(30 * MINUTE_MS);
    expect((await get(HOUR)).status).toBe(200);
    for (const other of [{ Authorization: "Bearer bob" }, { "X-Max-Staleness": "30m" }])
      expect((await get({ ...SHORT, ...other })).ok).toBeFalse();
  });

  test.each<[string, (node: MockNode) => Response]>([
    ["a proxy", () => new Response(null, { status: 502 })],
    ["a node that is cut off", (node) => node.problem(503, "unavailable", "no")],
  ])("the failures of %s do not replace it, and a node that is back ends it", async (_, fail) => {
    const { cluster, get, read } = await startAged();
    const answer = cluster.answer;
    cluster.answer = async (node) => fail(node);
    expect([await read(HOUR), await read(HOUR)]).toEqual(["Bearer alice 1", "Bearer alice 1"]);
    cluster.answer = answer;
    cluster.handler = (_, node) => node.problem(401, "unauthenticated", "no");
    await soon("the refusal", async () => (await get(HOUR)).status === 401);
  });

  test("the reads that get a result leave one load behind, and no request of their own", async () => {
    const { cluster, side, read } = await startAged();
    const [refusing, loads] = [Promise.withResolvers<void>(), [] as string[]];
    cluster.answer = async (node, { url }) => {
      if (url.endsWith(KEY)) await (loads.push(url), refusing.promise);
      return node.problem(503, "unavailable", "no");
    };
    for (let count = 0; count < 30; count++) expect(await read(HOUR)).toBe("Bearer alice 1");
    const [hedgedCount, isIdle] = [
      loads.length,
      async () => !(await side.metric("waiting_requests")),
    ];
    refusing.resolve();
    await soon("the end of the load", isIdle);
    // Each load has at most two hedges.
    expect(loads.length).toBeLessThanOrEqual(3);
    await read(HOUR);
    await soon("the next load", () => loads.length > hedgedCount);
  });

  test.each<[string, number, boolean, (node: MockNode) => Response]>([
    ["no node takes", 503, true, (node) => node.problem(503, "unavailable", "safe")],
    ["finds a full disk", 507, true, (node) => node.problem(507, "disk-full", "safe")],
    ["has an unknown outcome", 504, false, (node) => node.unknownOutcome()],
    ["fails its condition", 412, false, (node) => node.problem(412, "precondition-failed", "no")],
  ])("after a write that %s, with HTTP %d, a result is served: %p", async (_, status, is, fail) => {
    const { cluster, side, get } = await startAged();
    cluster.handler = (_, node) => fail(node);
    const put = await side.call(KEY, { method: "PUT", body: "v", headers: { "X-Timeout": "1s" } });
    cluster.nodes[0]!.kill();
    const read = await get({ ...HOUR, "X-Timeout": "2s" });
    expect([put.status, read.ok]).toEqual([status, is]);
  });

  test("writes that reach no node leave a result in place", async () => {
    const { cluster, side, read } = await startAged();
    cluster.nodes[0]!.kill();
    expect(await read(HOUR)).toBe("Bearer alice 1");
    const put = await side.call(KEY, { method: "PUT", body: "v", headers: SHORT });
    expect(await problemIn(put)).toEqual([503, "unavailable", "safe", "sidecar"]);
    expect(await read(HOUR)).toBe("Bearer alice 1");
  });

  test("a read does not wait for nodes that hang", async () => {
    const { cluster, read } = await startAged();
    cluster.answer = () => NEVER;
    expect(await read({ ...HOUR, "X-Timeout": "10m" })).toBe("Bearer alice 1");
  });

  test.each<[string, (started: ReturnType<typeof start>) => unknown]>([
    ["its expiry", ({ side }) => side.skip(MINUTE_MS)],
    ["a write", ({ side }) => side.call(KEY, { method: "DELETE" })],
    ["a deletion of its bucket", ({ side }) => side.call("/v1/buckets/b", { method: "DELETE" })],
    ...[401, 403].map((status): [string, (started: ReturnType<typeof start>) => unknown] => [
      `HTTP ${status} for another key`,
      ({ cluster, side }) => {
        cluster.handler = (_, node) => node.problem(status, "forbidden", "no");
        return side.call(`${KEY}2`, { headers: ALICE });
      },
    ]),
  ])("a result is not served after %s", async (_, act) => {
    const started = await startAged({ "X-Expires-In": "100s" });
    const { cluster, side, get } = started;
    const answer = cluster.handler;
    await act(started);
    cluster.handler = answer;
    const getOther = () => get({ ...HOUR, Authorization: "Bearer bob" }, "/v1/kv/c/k");
    await getOther();
    side.skip(HOT_MS_MAX);
    cluster.nodes[0]!.kill();
    expect([(await getOther()).ok, (await get(SHORT)).ok]).toEqual([true, false]);
  });

  test("a read that fails beside a ready node is none, so a short timeout keeps no token alive", async () => {
    const { cluster, get } = await startAged();
    cluster.handler = () => NEVER;
    for (const timeout of ["1ms", "1ms", "400ms"])
      expect((await get({ ...HOUR, "X-Timeout": timeout })).status).toBe(504);
  });
});

test("long headers count against the memory", async () => {
  const { cluster, side } = start();
  const LONG = 15_000;
  const count = Math.ceil(RECENT_BYTES_MAX / LONG);
  const read = async (at: number): Promise<unknown> => {
    const headers = { "X-Max-Staleness": "1m", Accept: "*".repeat(LONG) };
    return side.sidecar.answer(new Request(`http://localhost${KEY}${at}`, { headers }));
  };
  cluster.handler = (_, node) => node.respond("v", 200, { "X-Age": "0ms" });
  for (let at = 0; at < count; at++) await read(at);
  await read(count - 1);
  expect(await side.metric("hot_hits_total")).toBe(1);
  await read(0);
  expect(await side.metric("hot_hits_total")).toBe(1);
});

test("a write whose results are streamed drops everything with each of them", async () => {
  const { cluster, side, read } = start();
  const [answer, pipe] = [cluster.handler, new TransformStream<string, string>()];
  const writer = pipe.writable.getWriter();
  cluster.handler = (seen, node) => answer(seen, node) ?? node.respond(pipe.readable);
  void writer.write("first");
  const results = (await side.call("/v1/import/b", { method: "POST" })).body!.getReader();
  await results.read();
  expect([await read(), await read()]).toEqual(["Bearer alice 1", "Bearer alice 1"]);
  void writer.write("second");
  await results.read();
  expect(await read()).toBe("Bearer alice 2");
  await writer.close();
  await results.read();
});

test("a read that shared the request of a caller who has left still gets its result", async () => {
  const { cluster, side, read } = start();
  const [answer, caller] = [cluster.handler, new AbortController()];
  cluster.handler = (seen, node) => (cluster.seen.length === 1 ? NEVER : answer(seen, node));
  const headers = { ...ALICE, "X-Max-Staleness": "1m" };
  const left = side.call(KEY, { headers, signal: caller.signal }).catch(() => undefined);
  await soon("the first request", () => cluster.seen.length === 1);
  const joined = read();
  await Bun.sleep(30);
  caller.abort();
  expect([await left, await joined]).toEqual([undefined, "Bearer alice 1"]);
});

test("the memory is limited, and a longer value passes it by", async () => {
  const { cluster, read } = start();
  let bytes = WHOLE_ANSWER_BYTES_MAX;
  cluster.handler = (_, node) => node.respond(new Uint8Array(bytes), 200, { "X-Age": "0ms" });
  const count = RECENT_BYTES_MAX / bytes + 1;
  for (let at = 0; at < count; at++) await read(ALICE, KEY + at);
  await read(ALICE, KEY + (count - 1));
  expect(cluster.seen).toHaveLength(count);
  await read(ALICE, `${KEY}0`);
  expect(cluster.seen).toHaveLength(count + 1);
  bytes++;
  expect([(await read()).length, (await read()).length]).toEqual([bytes, bytes]);
});

test.each(["k/:", "k:"])(
  "a clear of the unstorage base %s drops the keys below it",
  async (base) => {
    const { cluster, side, read } = start();
    const answer = cluster.handler;
    cluster.handler = (seen, node) => answer(seen, node) ?? node.respond("{}", 200);
    const readAll = () => Promise.all(PLACES.map((place) => read(ALICE, `/v1/kv/${place}`)));
    const before = await readAll();
    await side.call(`/unstorage/b/${base}`, {
      method: "DELETE",
      headers: { Authorization: "Bearer bob" },
    });
    const after = await readAll();
    expect(PLACES.filter((_, at) => after[at] !== before[at])).toEqual(["b/k/2"]);
  },
);
