/** What a sidecar repeats, and what it tells its caller when it does not. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { BATCH_TYPE } from "../../src/base/encoding/batch-groups.ts";
import { HutchClient } from "../../src/client/index.ts";
import { BODY_BYTES_MAX } from "../../src/sidecar/limits.ts";
import { bearer, closedNode, entry, tokenOf } from "../attacks/closed-node.ts";
import {
  MockCluster,
  NEVER,
  problemIn,
  soon,
  startRouting,
  startSidecar,
  stopAfterEach,
} from "./mocks.ts";

stopAfterEach();

type Call = readonly [
  method: string,
  target: string,
  headers?: Record<string, string>,
  body?: string,
];

const KEYED = { "Idempotency-Key": "mine" };
/** Without this header, a node lets no GET write. */
const SIGNED = { Authorization: "Bearer any" };
const PATCH = { method: "PATCH", body: '{"increment":1}' };
const batchIn = (bucket: string): string =>
  JSON.stringify({
    ops: [
      { op: "put", bucket: "b" },
      { op: "patch", bucket },
    ],
  });
const initOf = ([method, , headers = {}, body = "{}"]: Call) => ({
  method,
  headers,
  ...(method !== "GET" && { body }),
});
const named = (calls: readonly Call[]) =>
  calls.map(
    (call) =>
      [`${call[0]} ${call[1]} ${Object.keys(call[2] ?? {})} ${call[3] ?? ""}`, call] as const,
  );

const REPEATED: readonly Call[] = [
  ["GET", "/v1/kv/b/k"],
  ["GET", "/redis/b/get/k"],
  ["PUT", "/v1/kv/b/k"],
  ["PUT", "/v1/kv/cache/k"],
  ["PUT", "/v1/kv/b/k", { "If-None-Match": "*" }],
  ["DELETE", "/v1/kv64/b/aw"],
  ["PATCH", "/v1/kv/b/k"],
  ["POST", "/v1/touch/b/k"],
  ["POST", "/v1/kv/b", KEYED],
  ["POST", "/v1/batch", {}, batchIn("b")],
  ["PUT", "/unstorage/b/k"],
];
const NOT_REPEATED: readonly Call[] = [
  ["GET", "/redis/b/incr/k", SIGNED],
  ["POST", "/redis/b"],
  ["POST", "/v1/import/b"],
  ["POST", "/v1/import/b", KEYED],
  ["POST", "/v1/batch", { "Content-Type": BATCH_TYPE }],
  ["POST", "/v1/batch", {}, batchIn("cache")],
  ["POST", "/v1/kv/b"],
  ["POST", "/v1/kv/cache", KEYED],
  ["PATCH", "/v1/kv/cache/k"],
  ["PATCH", "/v1/kv/cache/k", KEYED],
  ["PUT", "/v1/kv/cache/k", { "If-None-Match": "*" }],
  ["PUT", "/v1/kv/cache/k", { "If-Match": "*" }, ""],
  ["PUT", "/v1/kv/cache/k", { "X-Causal-Context": "read" }],
  ["GET", "/redis/b/incr/k", { ...SIGNED, ...KEYED }],
  ["DELETE", "/v1/kv/cache/k?if-match=*"],
  ["DELETE", "/unstorage/b/base/:"],
  ["PUT", "/v1/buckets/b"],
  ["DELETE", "/v1/buckets/b"],
  ["POST", "/v1/deletions/b"],
  ["POST", "/v1/cluster/layout/apply"],
  ["DELETE", "/v1/admin/snapshots/s?node=n1"],
];

describe("after an unknown outcome", () => {
  test.each(named(REPEATED))("%s is repeated, with the same key", async (_, call) => {
    const cluster = new MockCluster(2);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) => (cluster.seen.length === 1 ? (node.kill(), NEVER) : undefined);
    expect(await (await side.call(call[1], initOf(call))).text()).toBe("ok");
    expect(new Set(cluster.seen.map(({ node }) => node)).size).toBe(2);
    expect(new Set(cluster.seen.map(({ headers }) => headers["idempotency-key"])).size).toBe(1);
  });

  test.each(named(NOT_REPEATED))("%s is not repeated, not even by the runtime", async (_, call) => {
    const cluster = new MockCluster(1);
    const side = await startRouting(cluster);
    // It leaves a kept connection.
    await (await side.call("/v1/kv/b/warm")).text();
    cluster.handler = (_, node) => (cluster.seen.length === 2 ? node.restart() : undefined);
    const hasKeys = (call[2] === KEYED && call[1] === "/v1/import/b") || call[2]?.["Content-Type"];
    const retry = hasKeys ? "safe-with-idempotency-key" : "no";
    const response = await side.call(call[1], initOf(call));
    expect(await problemIn(response)).toEqual([504, "write-indeterminate", retry, "sidecar"]);
    expect(cluster.seen).toHaveLength(2);
  });

  test("a touch that only meets refusals afterwards is not said to have had no effect", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) => (node.kill(), NEVER);
    const init = { method: "POST", headers: { "X-Timeout": "300ms" } };
    const [status, code] = await problemIn(await side.call("/v1/touch/b/k", init));
    expect([status, code]).toEqual([504, "write-indeterminate"]);
  });

  test("an increment is not repeated if the caller may not ask for the kind of its bucket", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) => node.unknownOutcome();
    expect((await side.call("/v1/kv/secret/k", PATCH)).status).toBe(504);
    expect(cluster.seen).toHaveLength(1);
  });

  test("a durable write vouches for its bucket, but not for ever", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) =>
      cluster.seen.length % 2 === 0
        ? node.unknownOutcome()
        : node.respond("", 200, { "X-Acks": "durable=2" });
    for (const status of [200, 200])
      expect((await side.call("/v1/kv/secret/k", PATCH)).status).toBe(status);
    side.skip(10_000);
    expect((await side.call("/v1/kv/secret/k", PATCH)).status).toBe(504);
    expect(cluster.seen).toHaveLength(4);
  });

  test("nor beyond a change of that bucket", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) =>
      cluster.seen.length === 3
        ? node.unknownOutcome()
        : node.respond("", 200, { "X-Acks": "durable=2" });
    await side.call("/v1/kv/cache/k", PATCH);
    await side.call("/v1/buckets/cache", { method: "PUT", body: "{}" });
    expect((await side.call("/v1/kv/cache/k", PATCH)).status).toBe(504);
  });

  test("a later refusal does not hide it", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) =>
      cluster.seen.length === 1
        ? node.unknownOutcome()
        : node.problem(412, "precondition-failed", "no");
    expect(await problemIn(await side.call("/v1/kv/b/k", PATCH))).toEqual([
      504,
      "write-indeterminate",
      "no",
      "sidecar",
    ]);
  });

  test("neither does the refusal of one write in a batch", async () => {
    const cluster = new MockCluster(1);
    const refused = '{"status":503,"problem":{"code":"unavailable","retry":"safe"}}';
    const read = '{"status":200,"value":12345678901234567890}';
    cluster.handler = (_, node) =>
      cluster.seen.length === 1
        ? node.unknownOutcome()
        : node.respond(`{"results":[${refused},${refused},${read}]}`);
    const body = JSON.stringify({
      ops: ["patch", "get", "get"].map((op) => ({ op, bucket: "b" })),
    });
    const text = await (
      await startSidecar(cluster.urls).call("/v1/batch", { method: "POST", body })
    ).text();
    expect(text).toEndWith(`,${refused},${read}]}`);
    expect(JSON.parse(text).results[0]).toMatchObject({
      status: 504,
      problem: { code: "write-indeterminate", retry: "no" },
    });
  });

  test("only a caller with its own key is advised to repeat", async () => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    cluster.handler = (_, node) => node.unknownOutcome();
    const [own, given] = await Promise.all(
      [{}, KEYED].map((headers) => side.call("/v1/kv/b/k", { ...PATCH, headers })),
    );
    expect(await problemIn(own!)).toEqual([504, "write-indeterminate", "no", "sidecar"]);
    expect(await problemIn(given!)).toEqual([
      504,
      "write-indeterminate",
      "safe-with-idempotency-key",
      "n1",
    ]);
  });
});

test.each(named(NOT_REPEATED))(
  "%s goes to another node while it has had no effect",
  async (_, call) => {
    const cluster = new MockCluster(3);
    cluster.ringToken = "none";
    cluster.nodes[0]!.kill();
    cluster.handler = (_, node) =>
      cluster.seen.length === 1 ? node.problem(503, "shutting-down", "safe") : undefined;
    expect(await (await startSidecar(cluster.urls).call(call[1], initOf(call))).text()).toBe("ok");
  },
);

test("a write gets a new key, unless it has one or the key would name it", async () => {
  const cluster = new MockCluster(1);
  const side = startSidecar(cluster.urls);
  await side.call("/v1/kv/b/k", PATCH);
  await side.call("/v1/kv/b/k", PATCH);
  await side.call("/v1/kv/b/k", { ...PATCH, headers: KEYED });
  await side.call("/v1/kv/b/k?idempotency%2Dkey=mine", PATCH);
  await side.call("/v1/kv/b", { method: "POST", body: "v" });
  await side.call("/v1/kv/b/k");
  const [first, second, ...rest] = cluster.seen.map(({ headers }) => headers["idempotency-key"]);
  expect(new Set([first, second, undefined]).size).toBe(3);
  expect(rest).toEqual(["mine", undefined, undefined, undefined]);
});

test.each([
  ["its own key", {}, ["first", "first", undefined]],
  ["the caller's word", { ...KEYED, "X-Attempt": "first" }, ["first", "first", undefined]],
  ["a key without that word", KEYED, [undefined, undefined, undefined]],
])("X-Attempt with %s, until an attempt may have been applied", async (_, headers, wanted) => {
  const cluster = new MockCluster(1);
  cluster.handler = (_, node) =>
    [node.problem(503, "overloaded", "safe"), node.unknownOutcome()][cluster.seen.length - 1];
  expect((await startSidecar(cluster.urls).call("/v1/kv/b/k", { ...PATCH, headers })).status).toBe(
    200,
  );
  expect(cluster.seen.map((seen) => seen.headers["x-attempt"])).toEqual(wanted);
});

test.each(["PUT", "DELETE"])(
  "a refusal does not hide a %s whose connection broke",
  async (method) => {
    // The node hangs up on the first write, and refuses any other. It goes on listening, so a resend arrives.
    const writes: string[] = [];
    using node = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: {
        data(socket, bytes) {
          const head = bytes.toString();
          if (!head.includes("\r\n\r\n")) return;
          if (head.startsWith(method) && writes.push(head) === 1) return void socket.terminate();
          socket.write("HTTP/1.1 409 Conflict\r\nX-Node: n1\r\nContent-Length: 2\r\n\r\n{}");
        },
      },
    });
    const side = startSidecar([`http://127.0.0.1:${node.port}`]);
    // It leaves a kept connection.
    await (await side.call("/v1/kv/b/warm")).text();
    const response = await side.call("/v1/kv/b/k", { method, body: method === "PUT" ? "v" : null });
    expect(await problemIn(response)).toEqual([504, "write-indeterminate", "no", "sidecar"]);
    expect(writes.map((head) => /^x-attempt: first/im.test(head))).toEqual([true, false]);
  },
);

test.each(named(NOT_REPEATED.filter(([method]) => ["GET", "PUT", "DELETE"].includes(method))))(
  "%s needs no connection of its own",
  async (_, call) => {
    const cluster = new MockCluster(1);
    const side = startSidecar(cluster.urls);
    const ports = new Set<number>();
    cluster.handler = async ({ request }, node) => {
      ports.add(node.portOf(request));
      await request.bytes();
      // The runtime drops a connection whose response is ahead of the end of its request.
      await Bun.sleep(1);
      return undefined;
    };
    for (let count = 0; count < 20; count++) await (await side.call(call[1], initOf(call))).text();
    expect(ports.size).toBeLessThan(10);
  },
);

test("a path with two slashes is refused, because the runtime would send it with one", async () => {
  const cluster = new MockCluster(1);
  const { sidecar } = startSidecar(cluster.urls);
  for (const path of ["//redis/b/incr/n", "/.//redis/b/incr/n", "/\\v1/kv/b/k"]) {
    const response = await sidecar.answer(
      new Request(`http://localhost${path}`, { headers: SIGNED }),
    );
    expect(await problemIn(response)).toEqual([404, "no-such-route", "no", "sidecar"]);
  }
  expect(cluster.seen).toEqual([]);
});

test("an import that was refused halfway is not sent again", async () => {
  const cluster = new MockCluster(1);
  cluster.handler = (_, node) =>
    node.respond('{"code":"overloaded","retry":"safe","imported":2}', 503);
  const { status } = await startSidecar(cluster.urls).call("/v1/import/b", {
    method: "POST",
    body: "{}",
  });
  expect([status, cluster.seen.length]).toEqual([503, 1]);
});

test("a client whose coalesced calls are lost behind the sidecar takes their outcome for unknown", async () => {
  const cluster = new MockCluster(1);
  const side = startSidecar(cluster.urls);
  const bucket = new HutchClient({ urls: [side.url], token: "alice" }).bucket("b");
  const headers = { "X-Batch": "1", "X-Causal-Context": "c" };
  let lostKeys: string[] = [];
  cluster.handler = async ({ target, request }, node) => {
    if (target !== "/v1/batch") return node.respond(null, 204, headers);
    lostKeys = [...lostKeys, ...(await request.text()).match(/(?<="Idempotency-Key":")\w+/g)!];
    return new Response(null, { status: 502 });
  };
  await bucket.put("warm", 1);
  await Promise.all(Array.from({ length: 8 }, (_, at) => bucket.put(`k${at}`, 1)));
  const again = cluster.seen.filter((seen) => lostKeys.includes(seen.headers["idempotency-key"]!));
  expect(again.length).toBeGreaterThan(1);
  expect(again.map((seen) => seen.headers["x-attempt"])).toEqual(lostKeys.map(() => undefined));
});

test("a silent node gets a share of X-Timeout, and the call ends within it", async () => {
  const cluster = new MockCluster(1);
  cluster.handler = () => NEVER;
  const startMs = performance.now();
  const response = await startSidecar(cluster.urls).call("/v1/kv/b/k?timeout=200ms");
  expect(await problemIn(response)).toEqual([504, "read-timeout", "safe", "sidecar"]);
  expect(performance.now() - startMs).toBeLessThan(2000);
  expect(cluster.seen[0]!.headers["x-timeout"]).toBe("90ms");
});

test.each([
  ["a write", PATCH],
  ["the read of a hot key", { headers: { "X-Max-Staleness": "1s" } }],
])("no attempt of %s begins after the caller has left", async (_, init) => {
  const cluster = new MockCluster(2);
  const [side, caller] = [startSidecar(cluster.urls), new AbortController()];
  cluster.handler = (_, node) =>
    cluster.seen.length < 3 ? node.problem(503, "unavailable", "safe") : NEVER;
  const called = side.call("/v1/kv/b/k", { ...init, signal: caller.signal }).catch(() => undefined);
  await soon("three attempts", () => cluster.seen.length === 3);
  caller.abort();
  await called;
  await soon("the node sees it", () => cluster.seen[2]!.request.signal.aborted);
  await Bun.sleep(300);
  expect([cluster.seen.length, await side.metric("waiting_requests")]).toEqual([3, 0]);
});

test("a long body goes to another node only while the sidecar has all that was sent", async () => {
  const cluster = new MockCluster(2);
  cluster.nodes[0]!.kill();
  cluster.ringToken = "none";
  const side = startSidecar(cluster.urls);
  const body = crypto.getRandomValues(new Uint8Array(3 * BODY_BYTES_MAX));
  cluster.handler = async ({ request }, node) => node.respond(`${Bun.hash(await request.bytes())}`);
  for (let count = 0; count < 2; count++)
    expect(await (await side.call("/v1/kv/b/k", { method: "PUT", body })).text()).toBe(
      `${Bun.hash(body)}`,
    );
  cluster.handler = async ({ request }, node) => (await request.bytes(), node.unknownOutcome());
  expect((await side.call("/v1/kv/b/k", { method: "PUT", body })).status).toBe(504);
  expect(cluster.seen.map(({ headers }) => Number(headers["content-length"]))).toEqual(
    Array(3).fill(body.length),
  );
});

test("a token that may only write creates no bucket, and keeps its retries, except in a cache", async () => {
  const kinds = { plain: {}, strong: { strong: true }, cache: { cache: { bytesMax: 1 << 20 } } };
  const scopes = Object.keys(kinds).map((bucket) => ({ bucket, prefix: "k" }));
  const closed = await closedNode([
    entry("admin", ["admin", "read", "write"]),
    entry("writer", ["write"], { scopes }),
  ]);
  // A proxy before the node loses the first response to each increment.
  const cluster = new MockCluster(1);
  const lostPaths = new Set<string>();
  cluster.answer = async (proxy, request) => {
    const { method, headers } = request;
    const { pathname, search } = new URL(request.url);
    headers.delete("host");
    const body = method === "GET" ? null : await request.bytes();
    const response = await fetch(closed.node.url + pathname + search, { method, headers, body })
      // The sidecar still reads the ring while the node closes.
      .catch(() => new Response(null, { status: 502 }));
    if (method !== "PATCH" || lostPaths.has(pathname)) return response;
    lostPaths.add(pathname);
    return proxy.unknownOutcome();
  };
  try {
    const direct = startSidecar([closed.node.url]);
    const put = { method: "PUT", body: "1", headers: bearer("writer") };
    const refused = await direct.call("/v1/kv/plain/k", put);
    expect([refused.status, (await refused.json()).code]).toEqual([409, "no-such-bucket"]);
    const shown = await direct.call("/v1/buckets/plain", { headers: bearer("admin") });
    expect(shown.headers.get("X-Bucket")).toBe("missing");
    const admin = new HutchClient({ urls: [closed.node.url], token: tokenOf("admin") });
    await admin.ensure(kinds);
    const client = new HutchClient({ urls: cluster.urls, token: tokenOf("writer") });
    const side = startSidecar(cluster.urls);
    const headers = { ...bearer("writer"), "Content-Type": "application/json" };
    for (const name of Object.keys(kinds)) {
      const calling = client.bucket(name).patch("k-client", { increment: 1 });
      const retry = await calling.then(
        () => "done",
        (error) => error.retry,
      );
      const { ok } = await side.call(`/v1/kv/${name}/k-sidecar`, { ...PATCH, headers });
      const counts = ["k-client", "k-sidecar"].map((key) => admin.bucket(name).get(key));
      expect([name, retry, ok, await Promise.all(counts)]).toEqual(
        name === "cache" ? [name, "no", false, [1, 1]] : [name, "done", true, [1, 1]],
      );
    }
  } finally {
    await closed.close();
  }
});
