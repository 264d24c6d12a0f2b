/** The reads that a sidecar serves from memory, and to whom. */
import { expect, test } from "bun:test";
import { RECENT_BYTES_MAX } from "../../src/base/collections/recent-reads.ts";
import { WHOLE_ANSWER_BYTES_MAX } from "../../src/sidecar/limits.ts";
import { MockCluster, NEVER, soon, startSidecar, stopAfterEach } from "./mocks.ts";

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

test.each([
  ["PUT", KEY, false],
  ["DELETE", "/v1/kv64/b/aw", false],
  ["PATCH", "/v1/kv/%62/%6b?ttl=5", false],
  ["POST", "/v1/touch64/b/aw", false],
  ["POST", "/v1/batch", true],
  ["GET", "/redis/b/del/k", true],
  ["PUT", "/unstorage/b/k", true],
  ["POST", "/v1/import/b", true],
  ["DELETE", "/v1/buckets/b", true],
])("%s %s drops the key for all tokens; other keys too: %p", async (method, target, dropsAll) => {
  const { cluster, side, read } = start();
  const before = [await read(), await read(ALICE, `${KEY}2`)];
  await side.call(target, { method, headers: { Authorization: "Bearer bob" } });
  expect(await read()).not.toBe(before[0]);
  // The node's own memory must not be older than the write either.
  expect(parseInt(cluster.seen.at(-1)!.headers["x-max-staleness"]!)).toBeLessThan(5000);
  expect((await read(ALICE, `${KEY}2`)) !== before[1]).toBe(dropsAll);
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
