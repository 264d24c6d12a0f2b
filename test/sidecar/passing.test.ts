/** What a sidecar passes on unchanged, what it streams, and what it refuses itself. */
import { describe, expect, test } from "bun:test";
import { startHttpServer } from "../../src/bun/socket/http-server.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { BODY_BYTES_MAX, KEPT_BYTES_MAX, REQUESTS_MAX } from "../../src/sidecar/limits.ts";
import { startLocalNode } from "../client/local-node.ts";
import { MockCluster, NEVER, problemIn, soon, startSidecar, stopAfterEach } from "./mocks.ts";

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
