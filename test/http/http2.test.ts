/** The limits of the client port count the streams of one HTTP/2 connection, as they count connections of HTTP/1.1. */
// Needs real time.
import { afterEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { constants } from "node:http2";
import { connect } from "node:net";
import { utf8 } from "../../src/base/bytes.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { startHttpServer, startSocketServer } from "../../src/bun/socket/http-server.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { createApp } from "../../src/http/app.ts";
import { STREAMS_MAX } from "../../src/http/request/answer-places.ts";
import type { HttpLimits } from "../../src/http/request/limits.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { withDirectory } from "../harness/node-process.ts";
import { PUT } from "../harness/parts/one-node.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { bunPeers } from "../ports/bun-peers.ts";
import { Heard, bytesOf } from "../ports/peer-world.ts";
import { type Front, startBehindSidecar } from "../sidecar/through.ts";
import { FakeAdmin } from "../support/fakes/fake-admin.ts";
import { Http2Client } from "../support/http2-client.ts";
import { KvSpy } from "../support/kv-spy.ts";
import { testTls } from "../support/test-certificates.ts";

const MIB = 1024 * 1024;
const PATIENT = { "x-timeout": "60s" };
const ADDRESS = { hostname: "127.0.0.1", port: 0, logger: silentLogger, http2: true };
const spy = await KvSpy.start(new BunClock());
const { kv } = spy;
const ends: (() => unknown)[] = [];
afterEach(() => Promise.all(ends.splice(0).map((end) => end())));

function appWith(limits: Partial<HttpLimits> = {}, memory?) {
  const [admin, random, clock] = [new FakeAdmin(), new BunRandom(), new BunClock()];
  const patient = { bodyGraceMs: 120_000, requestTimeoutMs: 60_000, ...limits };
  return createApp({ kv, admin, random, clock, logger: silentLogger, limits: patient, memory });
}

function clientOf(server: Front, ca?: string): Http2Client {
  const client = new Http2Client(
    `${ca ? "https" : "http"}://127.0.0.1:${server.port}`,
    ca ? { ca } : {},
  );
  ends.push(() => (client[Symbol.dispose](), server.stop(0)));
  return client;
}

async function outcomeOf(answer: Promise<Response>): Promise<string> {
  const response = await answer;
  return response.ok ? `${response.status}` : `${response.status} ${(await response.json()).code}`;
}

function withoutLength(
  client: Http2Client,
  line: string,
  body: string | Uint8Array,
): Promise<Response> {
  const { stream, response } = client.begin(line);
  stream.end(body);
  return response;
}

describe.each([
  ["at a node", startHttpServer],
  ["through a sidecar", startBehindSidecar],
])("HTTP/2 %s", (way, start: typeof startBehindSidecar) => {
  const serve = (limits: Partial<HttpLimits> = {}) =>
    start({ ...ADDRESS, app: appWith(limits) }, { bodyGraceMs: 120_000, ...limits });
  const keyOf = (name: string) => `/v1/kv/demo/${name}-${way.length}`;

  test("a body without a length is stored whole, and refused above the limit", async () => {
    const [client, key] = [clientOf(serve()), keyOf("unsized")];
    const value = "0123456789".repeat(30_000);
    expect(await outcomeOf(withoutLength(client, `PUT ${key}`, value))).toBe("204");
    const large = withoutLength(client, `PUT ${key}`, new Uint8Array(3 * MIB));
    expect(await outcomeOf(large)).toBe("413 value-too-large");
    expect(await (await client.fetch(key)).text()).toBe(value);
  });

  test("a DELETE with a body without a length is refused, and deletes nothing", async () => {
    const [client, key] = [clientOf(serve()), keyOf("kept")];
    await client.fetch(key, { method: "PUT", body: "v" });
    expect(await outcomeOf(withoutLength(client, `DELETE ${key}`, '{"if":1}'))).toBe(
      "400 bad-request",
    );
    expect(await outcomeOf(client.fetch(key))).toBe("200");
    expect(await outcomeOf(client.fetch(key, { method: "DELETE" }))).toBe("204");
  });

  test("a request that ends with an empty frame has no body", async () => {
    const [client, key] = [clientOf(serve()), keyOf("ended")];
    await client.fetch(key, { method: "PUT", body: "v" });
    const ended = async (method: string) => {
      const { stream, response } = client.begin(`${method} ${key}`);
      await client.fetch("/healthz");
      stream.end();
      return (await response).status;
    };
    const statuses = [await ended("HEAD"), await ended("DELETE"), await ended("GET")];
    expect(statuses).toEqual([200, 204, 404]);
  });

  test("a body that ends early, or exceeds its length, writes nothing", async () => {
    const server = serve();
    const [client, leaving, key] = [clientOf(server), clientOf(server), keyOf("cut")];
    const writeCount = spy.writeCount;
    for (const length of [2, 4]) {
      const { stream, response } = client.begin(`PUT ${key}`, { "content-length": length });
      stream.end("abc");
      await expect(response).rejects.toThrow();
    }
    const [reset] = [client, leaving].map((each) => each.begin(`PUT ${key}`).stream);
    reset.write("abc");
    await Promise.all([client, leaving].map((each) => each.fetch("/healthz")));
    reset.destroy(new Error("given up"));
    leaving.session.destroy();
    expect(await outcomeOf(client.fetch(key))).toBe("404 key-not-found");
    await server.stop();
    expect(spy.writeCount).toBe(writeCount);
  });

  test("slow bodies are counted and timed by stream, and the connection goes on", async () => {
    const few = clientOf(serve({ slowBodiesPerAddressMax: 5 }));
    const hasty = clientOf(serve({ bodyGraceMs: 100 }));
    const slow = (client: Http2Client) => {
      const request = client.begin(`PUT ${keyOf("slow")}`, { "content-length": 2, ...PATIENT });
      request.stream.write("a");
      return request;
    };
    const requests = Array.from({ length: 20 }, () => slow(few));
    const outcomes = requests.map(({ response }) => outcomeOf(response));
    const refusals = await Promise.all([outcomeOf(slow(hasty).response), ...outcomes.slice(5)]);
    expect(new Set(refusals)).toEqual(new Set(["408 body-timeout"]));
    for (const { stream } of requests.slice(0, 5)) stream.end("b");
    expect(new Set(await Promise.all(outcomes.slice(0, 5)))).toEqual(new Set(["204"]));
    expect(await outcomeOf(hasty.fetch(keyOf("slow")))).toBe("200");
  });

  test("each watch of a connection counts, and a reset one makes room", async () => {
    const client = clientOf(serve({ watchesMax: 8 }));
    const watch = () => client.fetch(`/v1/watch/demo`);
    const watches = await Promise.all(Array.from({ length: 8 }, watch));
    expect(new Set(watches.map(({ status }) => status))).toEqual(new Set([200]));
    if (start === startHttpServer) expect(await outcomeOf(watch())).toBe("503 overloaded");
    await watches[0].body.cancel();
    await until("a watch is taken", async () => (await watch()).ok);
  });

  testUnless(lacking("curl"))("an early refusal reaches curl", async () => {
    const server = serve();
    ends.push(() => server.stop(0));
    for (const [path, bytes, status] of [
      ["/v1/nowhere", 200_000, "404"],
      [keyOf("large"), 5_000_000, "413"],
    ] as const) {
      const options = [
        "-sS",
        "--http2-prior-knowledge",
        "-X",
        "PUT",
        "--data-binary",
        "@-",
        "-o",
        "/dev/null",
      ];
      const url = `http://127.0.0.1:${server.port}${path}`;
      const curl = Bun.spawn(["curl", ...options, "-w", "%{http_version} %{http_code}", url], {
        stdin: new Uint8Array(bytes),
      });
      expect(await curl.stdout.text()).toBe(`2 ${status}`);
    }
  });
});

describe("the memory of a node", () => {
  test("a body without a length reserves memory as it arrives", async () => {
    const memory = { isOver: false, hasRoomFor: (bytes: number) => bytes < MIB };
    const client = clientOf(startHttpServer({ ...ADDRESS, app: appWith({}, memory) }));
    const put = (bytes: number) =>
      outcomeOf(withoutLength(client, "PUT /v1/kv/demo/room", new Uint8Array(bytes)));
    expect([await put(MIB / 2), await put(MIB / 8)]).toEqual(["503 overloaded", "204"]);
  });

  test("a body is announced as chunked if it has no length, unless it is a link of a node", async () => {
    const app = { fetch: ({ headers }: Request) => new Response(headers.get("transfer-encoding")) };
    const client = clientOf(startHttpServer({ ...ADDRESS, app }));
    const responses = await Promise.all([
      withoutLength(client, "POST /", "v"),
      withoutLength(client, "PUT /v1/kv/demo/hutch/peer/1", "v"),
      withoutLength(client, "POST /hutch/peer/1", "v"),
      client.fetch("/", { method: "POST", body: "v" }),
      client.fetch("/", { method: "POST" }),
    ]);
    expect(await Promise.all(responses.map((each) => each.text()))).toEqual([
      "chunked",
      "chunked",
      "",
      "",
      "",
    ]);
  });

  test("unread exports of one connection each hold a place, until they are reset", async () => {
    for (let index = 0; index < 4; index++)
      await kv.keys.write("films", utf8(`${index}`), { ...PUT, value: new Uint8Array(MIB / 2) });
    const client = clientOf(startHttpServer({ ...ADDRESS, app: appWith() }));
    const exports = [];
    while (exports.length < STREAMS_MAX) exports.push(await client.fetch("/v1/export/films"));
    expect(new Set(exports.map(({ status }) => status))).toEqual(new Set([200]));
    expect((await client.fetch("/v1/export/films")).status).toBe(503);
    await exports[0].body.cancel();
    await until("an export begins", async () => (await client.fetch("/v1/export/films")).ok);
  });
});

describe("the listener", () => {
  const echo = { fetch: async (request: Request) => new Response(`got ${await request.text()}`) };

  test.each(["a stop", "a renewal"])(
    "%s sends GOAWAY, and cuts no stream that has begun",
    async (what) => {
      const certificate = testTls("127.0.0.1");
      const server = startHttpServer({ ...ADDRESS, app: echo, certificate });
      const client = clientOf(server, certificate.ca);
      const requests = Array.from({ length: 40 }, () => client.begin("PUT /"));
      await until("all have begun", () => server.pendingRequests() === requests.length);
      const goneAway = once(client.session, "goaway");
      const ended = what === "a stop" ? server.stop(120_000) : server.useCertificate(certificate);
      expect((await goneAway)[0]).toBe(constants.NGHTTP2_NO_ERROR);
      for (const { stream } of requests) stream.end("all");
      const texts = await Promise.all(
        requests.map(async ({ response }) => (await response).text()),
      );
      expect(new Set(texts)).toEqual(new Set(["got all"]));
      await ended;
      if (what === "a renewal")
        expect((await clientOf(server, certificate.ca).fetch("/")).ok).toBe(true);
    },
  );

  test("a response that fails in the middle does not look complete", async () => {
    const { promise: isBegun, resolve: begin } = Promise.withResolvers<void>();
    const body = new ReadableStream({
      start: (controller) => controller.enqueue(utf8("half")),
      pull: (controller) => isBegun.then(() => controller.error(undefined)),
    });
    const client = clientOf(
      startHttpServer({ ...ADDRESS, app: { fetch: () => new Response(body) } }),
    );
    const response = await client.fetch("/");
    begin();
    await expect(response.text()).rejects.toThrow();
  });

  test("a node that takes it for a peer port is told so", async () => {
    const server = startHttpServer({ ...ADDRESS, app: appWith() });
    const peers = bunPeers();
    ends.push(() => Promise.all([server.stop(0), peers.closeAll()]));
    const { transport } = await peers.bind();
    const link = transport.connect(
      `127.0.0.1:${server.port}`,
      bytesOf("x"),
      60_000,
      new Heard().open,
    );
    await expect(link).rejects.toThrow("it responds like a client port");
  });

  test("a Unix socket serves it too", () =>
    withDirectory(async (directory) => {
      const path = `${directory}/socket`;
      const server = await startSocketServer(path, 0o600, { ...ADDRESS, app: echo });
      using client = new Http2Client("http://localhost", { createConnection: () => connect(path) });
      expect(await (await client.fetch("/")).text()).toBe("got ");
      await server.stop(0);
    }));

  const frame = (type: number, flags: number, stream: number, ...payload: number[]) =>
    Buffer.from([
      0,
      0,
      payload.length,
      type,
      flags,
      0,
      stream >> 16,
      stream >> 8,
      stream,
      ...payload,
    ]);
  /** `GET http://a/` in HPACK. */
  const get = (stream: number) => frame(1, 5, stream, 0x82, 0x86, 0x84, 1, 1, 0x61);
  const cancel = (stream: number) => frame(3, 0, stream, 0, 0, 0, constants.NGHTTP2_CANCEL);

  test.each([
    ["resets", (index: number) => Buffer.concat([get(2 * index + 1), cancel(2 * index + 1)])],
    ["pings", () => frame(6, 0, 0, ...new Uint8Array(8))],
    ["settings", () => frame(4, 0, 0)],
  ])("a flood of %s whose replies are not read loses its connection", async (_, frameAt) => {
    let requestCount = 0;
    const app = { fetch: async () => (requestCount++, await Bun.sleep(1), new Response("")) };
    const server = startHttpServer({ ...ADDRESS, app });
    const client = clientOf(server);
    const socket = connect(server.port, "127.0.0.1").pause();
    socket.on("error", () => socket.destroy());
    socket.write(Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), frame(4, 0, 0)]));
    const burst = Buffer.concat(Array.from({ length: 20_000 }, (__, index) => frameAt(index)));
    for (let count = 0; count < 1000 && !socket.destroyed; count++)
      await new Promise((resolve) => socket.write(burst, () => setImmediate(resolve)));
    expect([socket.destroyed, requestCount < 10_000]).toEqual([true, true]);
    expect((await client.fetch("/")).ok).toBe(true);
  });
});
