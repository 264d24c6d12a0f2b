/** What a sidecar passes on unchanged, what it streams, and what it refuses itself. */
// Needs real time.
import { describe, expect, spyOn, test } from "bun:test";
import { startHttpServer } from "../../src/bun/socket/http-server.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { DEFAULT_HTTP_LIMITS } from "../../src/http/request/limits.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import {
  BODY_BYTES_MAX,
  KEPT_BYTES_MAX,
  LONG_ANSWERS_BYTES_MAX,
  REQUESTS_MAX,
} from "../../src/sidecar/limits.ts";
import { startLocalNode } from "../client/local-node.ts";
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

const MIB = 1024 * 1024;

function start(options: Parameters<typeof startSidecar>[1] = {}) {
  const cluster = new MockCluster(1);
  return { cluster, side: startSidecar(cluster.urls, options) };
}

/** A source without an end, which counts what was taken. */
function endless() {
  const state = { bytes: 0, isCancelled: false };
  const piece = new Uint8Array(64 * 1024);
  const stream = new ReadableStream({
    pull: async (controller) => {
      if (state.bytes % MIB === 0) await Bun.sleep(0);
      state.bytes += piece.length;
      controller.enqueue(piece);
    },
    cancel: () => void (state.isCancelled = true),
  });
  return { state, stream };
}

/** Resolves to the bytes that were taken when the source stands still, or is beyond all buffers. */
async function restOf(state: { bytes: number }): Promise<number> {
  for (let before = -1; state.bytes !== before && state.bytes < 128 * MIB; await Bun.sleep(100))
    before = state.bytes;
  return state.bytes;
}

test("target, headers and encoded bodies pass unchanged, also empty headers", async () => {
  const { cluster, side } = start();
  const body = Bun.gzipSync("value");
  const headers = {
    "content-encoding": "gzip",
    "x-meta-empty": "",
    "x-meta-name": "\xc3\xa4",
    "if-match": "",
  };
  cluster.handler = async ({ request }, node) => node.respond(await request.bytes(), 201, headers);
  const target = "/v1/kv/b/a%2Fb//%zz?meta-x=%ff+1&bare";
  const response = await side.call(target, { method: "PUT", body, headers, decompress: false });
  expect(cluster.seen).toMatchObject([{ target, headers }]);
  for (const added of ["authorization", "accept-encoding", "content-type"])
    expect(cluster.seen[0]!.headers).not.toHaveProperty(added);
  expect([response.status, await response.bytes()]).toEqual([201, body]);
  expect(response.headers.toJSON()).toMatchObject(headers);
});

test("a proxy that compresses hides no unknown outcome in the results of a batch", async () => {
  const { cluster, side } = start();
  const text = JSON.stringify({
    results: [{ status: 412, problem: { code: "precondition-failed" } }],
  });
  cluster.handler = ({ headers }, node) => {
    if (cluster.seen.length === 1) return node.unknownOutcome();
    if (!headers["accept-encoding"]?.includes("gzip")) return node.respond(text);
    return node.respond(Bun.gzipSync(text), 200, { "Content-Encoding": "gzip" });
  };
  const body = JSON.stringify({ ops: [{ op: "delete", bucket: "b", key: "k", ifMatch: "*" }] });
  const response = await side.call("/v1/batch", { method: "POST", body });
  expect(await response.json()).toMatchObject({
    results: [{ status: 504, problem: { code: "write-indeterminate" } }],
  });
});

test("a key with a raw # is refused, and not cut to another key", async () => {
  const { cluster, side } = start();
  const response = await side.sidecar.answer(
    new Request("http://localhost/v1/kv/b/k#2", { method: "DELETE" }),
  );
  expect(await problemIn(response)).toEqual([400, "bad-key-encoding", "no", "sidecar"]);
  expect(cluster.seen).toEqual([]);
});

test("a change of one node has to name it", async () => {
  const { cluster, side } = start();
  const post = (target: string, headers = {}) => side.call(target, { method: "POST", headers });
  for (const target of ["/v1/admin/drain", "/v1/admin/drain?node="])
    expect(await problemIn(await post(target))).toEqual([400, "bad-request", "no", "sidecar"]);
  await post("/v1/admin/drain?node=n1");
  await post("/v1/admin/flush", { "X-Node": "n1" });
  await side.call("/v1/admin/hints");
  await side.call("/metrics?node=n1");
  expect(cluster.seen).toHaveLength(4);
});

test("it has its own host names and origins, which the nodes do not see", async () => {
  const { cluster, side } = start({ hosts: ["kv.test"], origins: ["https://app.test"] });
  const put = (headers: Record<string, string>) =>
    side.call("/v1/kv/b/k", { method: "PUT", headers });
  expect((await put({ Host: "other.test" })).status).toBe(421);
  expect((await put({ Origin: "https://other.test" })).status).toBe(403);
  const allowed = await put({ Host: "kv.test", Origin: "https://app.test" });
  expect(allowed.headers.get("Access-Control-Allow-Origin")).toBe("https://app.test");
  expect(cluster.seen.map(({ headers }) => [headers["host"], headers["origin"]])).toEqual([
    [new URL(cluster.urls[0]!).host, undefined],
  ]);
});

describe("a stream", () => {
  test("from a node waits for the caller, and ends when the caller leaves", async () => {
    const { cluster, side } = start();
    const [{ state, stream }, caller] = [endless(), new AbortController()];
    cluster.handler = (_, node) => node.respond(stream);
    await (await side.call("/v1/export/b", { signal: caller.signal })).body!.getReader().read();
    expect(await restOf(state)).toBeLessThan(64 * MIB);
    caller.abort();
    await soon("the node's side ends", () => state.isCancelled);
    expect(await side.metric("streams")).toBe(0);
  });

  test("that a node breaks does not look complete", async () => {
    const { cluster, side } = start();
    cluster.handler = (_, node) =>
      node.respond(new ReadableStream({ start: (out) => out.enqueue("part") }));
    const reader = (await side.call("/v1/kv/b")).body!.getReader();
    await reader.read();
    cluster.nodes[0]!.kill();
    expect(await reader.read().catch(() => "broken")).toBe("broken");
    expect([cluster.seen.length, await side.metric("streams")]).toEqual([1, 0]);
  });

  test("to a node waits for that node, and does not look complete when the caller leaves", async () => {
    const { cluster, side } = start();
    const [{ state, stream }, caller] = [endless(), new AbortController()];
    let reader!: { read(): Promise<{ done: boolean }> };
    cluster.handler = ({ request }) => ((reader = request.body!.getReader()), NEVER);
    void side
      .call("/v1/kv/b/k", { method: "PUT", body: stream, signal: caller.signal })
      .catch(() => undefined);
    await soon("the request", () => reader);
    expect(await restOf(state)).toBeLessThan(64 * MIB);
    caller.abort();
    const drain = async (): Promise<void> => {
      while (!(await reader.read()).done);
    };
    expect(await drain().catch(() => "broken")).toBe("broken");
    expect(cluster.seen).toHaveLength(1);
  });
});

test.each([
  ["requests", REQUESTS_MAX, "GET", {}],
  ["bodies", KEPT_BYTES_MAX / BODY_BYTES_MAX, "PUT", { "Content-Length": `${BODY_BYTES_MAX}` }],
])("above its limit of %s it refuses at once, and recovers", async (_, count, method, headers) => {
  const { cluster, side } = start();
  const callers = new AbortController();
  cluster.handler = () => NEVER;
  const call = () =>
    side.sidecar.answer(
      new Request("http://localhost/v1/kv/b/k", { method, headers, signal: callers.signal }),
    );
  const waiting = Array.from({ length: count }, call);
  const refused = call();
  callers.abort();
  expect(await problemIn(refused as Response)).toEqual([503, "overloaded", "safe", "sidecar"]);
  await Promise.all(waiting);
  cluster.handler = () => undefined;
  expect((await side.call("/v1/kv/b/k", { method: "PUT", body: "v" })).status).toBe(200);
});

describe("a body of unknown length", () => {
  /** A request whose body begins with `first`, and ends when `rest` settles. */
  function chunked(target: string, method: string, first: Uint8Array, rest: Promise<unknown>) {
    const body = new ReadableStream({
      start: (out) => out.enqueue(first),
      pull: (out) => rest.then(() => out.close()),
    });
    const headers = { "Transfer-Encoding": "chunked" };
    return new Request(`http://localhost${target}`, { method, headers, body });
  }

  test.each([
    ["PUT", "/v1/kv/b/k"],
    ["POST", "/redis/b"],
  ])("of %s %s counts only the bytes that arrive", async (method, target) => {
    const { cluster, side } = start();
    cluster.handler = async ({ request }, node) => node.respond(await request.bytes());
    const end = Promise.withResolvers<void>();
    const calls = Array.from({ length: 200 }, async () => {
      const request = chunked(target, method, Buffer.from("hello"), end.promise);
      return (await side.sidecar.answer(request)).text();
    });
    end.resolve();
    expect(new Set(await Promise.all(calls))).toEqual(new Set(["hello"]));
  });

  test("is refused when those fill the room, which is free again afterwards", async () => {
    const { side } = start();
    const [count, piece] = [KEPT_BYTES_MAX / BODY_BYTES_MAX, new Uint8Array(BODY_BYTES_MAX)];
    const end = Promise.withResolvers<void>();
    const put = async () => side.sidecar.answer(chunked("/v1/kv/b/k", "PUT", piece, end.promise));
    const waiting = Array.from({ length: count }, put);
    expect(await problemIn(await put())).toEqual([503, "overloaded", "safe", "sidecar"]);
    end.reject(new Error("the callers have left"));
    await Promise.all(waiting);
    const body = new Uint8Array(BODY_BYTES_MAX);
    expect((await side.call("/v1/kv/b/k", { method: "PUT", body })).status).toBe(200);
  });

  test.each([1, 2 * MIB])(
    "that stalls after %d bytes is refused, and blames no node",
    async (bytes) => {
      const { cluster, side } = start({
        limits: { ...DEFAULT_HTTP_LIMITS, bodyGraceMs: 0, bodyBytesPerSecondMin: 2 ** 40 },
      });
      cluster.handler = () => NEVER;
      side.hurry();
      const response = await side.sidecar.answer(
        chunked("/v1/kv/b/k", "PUT", new Uint8Array(bytes), NEVER),
      );
      expect(response.headers.get("Connection")).toBe("close");
      expect((await problemIn(response)).slice(0, 2)).toEqual([408, "body-timeout"]);
      expect(cluster.seen).toHaveLength(bytes > MIB ? 1 : 0);
    },
  );

  test("renews the idle time of its connection while it arrives", async () => {
    const { side } = start();
    const [end, allowed] = [Promise.withResolvers<void>(), [] as number[]];
    const beneath = { timeout: (_: Request, seconds: number) => void allowed.push(seconds) };
    side.hurry();
    const request = chunked("/v1/kv/b/k", "PUT", new Uint8Array(MIB), end.promise);
    const answer = side.sidecar.answer(request, beneath);
    await soon("the renewal", () => allowed.length > 0);
    end.resolve();
    expect([(await answer).status, allowed[0]]).toEqual([200, 120]);
  });
});

describe("a long request", () => {
  const LONG = [
    ["POST", "/v1/import/b"],
    ["POST", "/v1/batch"],
    ["GET", "/v1/kv/b"],
  ];
  const initOf = (method: string) => ({
    method,
    headers: { "X-Timeout": "600ms" },
    body: method === "POST" ? "{}" : null,
  });

  test("takes any time while its node responds, and ends when that hangs", async () => {
    const [working, hanging] = [start(), start()];
    const allowed: number[] = [];
    const beneath = { timeout: (_: Request, seconds: number) => void allowed.push(seconds) };
    const probeCount = () =>
      working.cluster.all.filter((seen) => seen.target === "/healthz").length;
    working.cluster.handler = () => soon("probes", () => probeCount() > 8).then(() => undefined);
    hanging.cluster.hung.add("n1");
    const statuses = ({ side }: typeof working) =>
      LONG.map(async ([method, target]) => {
        const init = initOf(method!);
        const headers = { ...init.headers, "Content-Length": `${init.body?.length ?? 0}` };
        const request = new Request(`http://localhost${target}`, { ...init, headers });
        return (await side.sidecar.answer(request, beneath)).status;
      });
    const all = await Promise.all([...statuses(working), ...statuses(hanging)]);
    expect(all).toEqual([200, 200, 200, 504, 504, 504]);
    expect(working.cluster.seen.map(({ headers }) => headers["x-timeout"])).toEqual(
      LONG.map(() => "600ms"),
    );
    // The caller's connection has no idle time meanwhile, and has one again afterwards.
    expect(allowed.toSorted()).toEqual([...all.map(() => 0), ...all.map(() => 120)]);
  });
});

describe("a watch", () => {
  test("ends when its node falls silent, and begins again on another", async () => {
    const cluster = new MockCluster(2);
    const side = await startRouting(cluster);
    cluster.handler = (_, node) =>
      node.respond(new ReadableStream({ start: (out) => out.enqueue("\n") }));
    side.hurry();
    const reader = (await side.call("/v1/watch/b")).body!.getReader();
    await reader.read();
    const silent = cluster.seen[0]!.node;
    cluster.hung.add(silent);
    side.skip(10_000);
    expect(await reader.read().catch(() => "broken")).toBe("broken");
    const again = await Promise.all([1, 2].map(() => side.call("/v1/watch/b")));
    expect(again.map(({ status }) => status)).toEqual([200, 200]);
    const watches = cluster.all.filter(({ target }) => target === "/v1/watch/b");
    expect(watches.filter(({ node }) => node === silent)).toHaveLength(1);
  });

  test("is sent away during an outage, so that an EventSource comes back", async () => {
    const { cluster, side } = start();
    const watch = (query: string, headers = {}) =>
      side.call(`/v1/watch/b?timeout=100ms${query}`, { headers });
    cluster.handler = (_, node) => node.problem(503, "overloaded", "no");
    expect((await watch("")).status).toBe(503);
    cluster.nodes[0]!.kill();
    const [startMs, response] = [Date.now(), await watch("")];
    expect([response.status, response.headers.get("Content-Type")]).toEqual([
      200,
      "text/event-stream",
    ]);
    const [, id] = /\nretry: 1000\nevent: ready\ndata: {}\nid: (\d+)\n\n$/.exec(
      await response.text(),
    )!;
    expect(Number(id)).toBeWithin(startMs - 10_000, Date.now());
    for (const resumed of [watch("&since=0"), watch("", { "Last-Event-ID": "17" })])
      expect(await (await resumed).text()).toEndWith("\nretry: 1000\n\n");
    expect((await watch("", { Accept: "application/x-ndjson" })).status).toBe(503);
  });
});

test("long values keep their length while unread ones leave room", async () => {
  const { cluster, side } = start();
  const value = new Uint8Array(LONG_ANSWERS_BYTES_MAX / 4);
  cluster.handler = (_, node) => node.respond(value);
  let isUnderWay = true;
  const beneath = { requestIP: () => (isUnderWay ? { address: "127.0.0.1" } : null) };
  for (let count = 0; count < 4; count++)
    await side.sidecar.answer(new Request("http://localhost/v1/kv/b/k"), beneath);
  const lengths = async () => {
    const response = await side.call("/v1/kv/b/k");
    return [response.headers.get("Content-Length"), (await response.bytes()).length];
  };
  expect(await lengths()).toEqual([null, value.length]);
  isUnderWay = false;
  expect(await lengths()).toEqual([`${value.length}`, value.length]);
});

test("its requests use neither the proxy of the environment nor the runtime's timeout", async () => {
  const sent = spyOn(globalThis, "fetch").mockResolvedValue(new Response());
  try {
    const { send, sendEncoded } = sidecarPlatform(["http://n1.test"], "", silentLogger);
    await Promise.all([send, sendEncoded].map((way) => way("http://n1.test/v1/cluster", {})));
    const options = { proxy: false, timeout: false };
    expect(sent.mock.calls.map(([, init]) => init)).toMatchObject([options, options]);
  } finally {
    sent.mockRestore();
  }
});

test("on a real node, a lost response leaves an increment counted once, also in a cache and in a batch", async () => {
  const node = await startLocalNode();
  let lostCount = 0;
  // As a proxy that has given up.
  const fetch = async (request: Request): Promise<Response> => {
    const response = await node.app.fetch(request);
    return request.method !== "GET" && lostCount-- > 0
      ? new Response(null, { status: 504 })
      : response;
  };
  const server = startHttpServer({
    app: { fetch },
    hostname: "127.0.0.1",
    port: 0,
    logger: silentLogger,
  });
  const side = startSidecar([`http://127.0.0.1:${server.port}`]);
  const send = async (method: string, target: string, json: object, lost = 1): Promise<number> => {
    lostCount = lost;
    const headers = { "Content-Type": "application/json" };
    const response = await side.call(target, { method, headers, body: JSON.stringify(json) });
    expect(response.headers.has("X-Ignored")).toBeFalse();
    return response.status;
  };
  try {
    expect(await send("PUT", "/v1/buckets/fast", { cache: { bytesMax: "1MiB" } }, 0)).toBe(200);
    const patch = { increment: 1 };
    for (const [bucket, status] of [
      ["b", 200],
      ["fast", 504],
    ] as const) {
      expect(await send("PATCH", `/v1/kv/${bucket}/k`, patch)).toBe(status);
      expect(
        await send("POST", "/v1/batch", { ops: [{ op: "patch", bucket, key: "k", patch }] }),
      ).toBe(status);
      expect(await (await side.call(`/v1/kv/${bucket}/k`)).json()).toBe(2);
    }
  } finally {
    await server.stop(0);
    await node.close();
  }
});
