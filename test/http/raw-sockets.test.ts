/**
 * The corpus of malformed, hostile and slow requests, byte by byte against a real server. What the parser
 * beneath answers itself has no body of ours; it must still be refused, and nothing may be written. Each test also runs
 * through a sidecar.
 */
// Needs real time.
import { afterAll, beforeAll, expect } from "bun:test";
import { connect } from "node:net";
import { Metrics } from "../../src/base/telemetry/metrics.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { type HttpServer, startHttpServer } from "../../src/bun/socket/http-server.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { createApp } from "../../src/http/app.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { PUT as EMPTY_PUT } from "../harness/parts/one-node.ts";
import { type Front, withTwins } from "../sidecar/through.ts";
import { FakeAdmin } from "../support/fakes/fake-admin.ts";
import { KvSpy } from "../support/kv-spy.ts";
import { metricsText } from "../../src/base/telemetry/exposition.ts";

const { isSidecar, startServer, describe, test } = await withTwins(import.meta);
const clock = new BunClock();
const spy = await KvSpy.start();
const { kv } = spy;
const metrics = new Metrics();
const logged: string[] = [];
let server: Front;
let slowHeader: Promise<Reply>;
let slowBody: Promise<Reply>;
let endless: Promise<Reply>;

interface Reply {
  readonly text: string;
  /** The server closed the connection. */
  readonly closed: boolean;
  readonly sentCount: number;
  readonly ms: number;
}

/** A busy machine may need this long for the first byte. */
const SILENCE_MS_MAX = 5000;

/**
 * Sends the parts, `everyMs` apart, and collects what comes back until the server closes or `forMs` have passed. A
 * response that has not begun by then gets `forMs` from its first byte.
 *
 * @param last ends the wait as soon as it has come
 */
function raw(
  parts: string | readonly string[],
  forMs = 250,
  everyMs = 0,
  last?: string,
): Promise<Reply> {
  const { promise, resolve } = Promise.withResolvers<Reply>();
  const startMs = clock.monoMs();
  let [text, sentCount] = ["", 0];
  const socket = connect(server.port, "127.0.0.1");
  const finish = (closed: boolean): void => {
    resolve({ text, closed, sentCount, ms: clock.monoMs() - startMs });
    socket.destroy();
  };
  socket.on("data", (data) => {
    text += data.toString("latin1");
    if (last !== undefined && text.includes(last)) finish(false);
  });
  socket.on("close", () => finish(true));
  socket.on("error", () => finish(true));
  setTimeout(() => {
    if (text !== "" || socket.destroyed) return finish(false);
    socket.once("data", () => setTimeout(() => finish(false), forMs));
    setTimeout(() => finish(false), SILENCE_MS_MAX);
  }, forMs);
  socket.on("connect", async () => {
    for (const part of typeof parts === "string" ? [parts] : parts) {
      if (socket.destroyed) return;
      socket.write(Buffer.from(part, "latin1"));
      sentCount++;
      if (everyMs > 0) await clock.sleep(everyMs);
    }
  });
  return promise;
}

/** Waits for the last response, however slow the ones before it are. */
const pipelined = (requests: string, last = "HTTP/1.1 200"): Promise<Reply> =>
  raw(requests, SILENCE_MS_MAX, 0, last);

const HOST = "Host: localhost\r\n";
const statusOf = ({ text }: Reply): number => Number(/^HTTP\/1\.1 (\d{3})/.exec(text)?.[1] ?? 0);
const answersIn = ({ text }: Reply): number[] =>
  [...text.matchAll(/HTTP\/1\.1 (\d{3})/g)].map((match) => Number(match[1]));

/** Refused with one of `statuses` (0 for no answer), closed, nothing written. */
async function refused(
  request: string | readonly string[],
  statuses: readonly number[],
): Promise<Reply> {
  const before = spy.writeCount;
  const reply = await raw(request, 1000);
  expect(statuses).toContain(statusOf(reply));
  expect(reply.closed).toBe(true);
  expect(answersIn(reply).length).toBeLessThanOrEqual(1);
  expect(spy.writeCount).toBe(before);
  return reply;
}

const PUT = `PUT /v1/kv/demo/row HTTP/1.1\r\n${HOST}`;
/** More than a value may have, without an end. */
const TOO_MANY_CHUNKS = `${PUT}Transfer-Encoding: chunked\r\n\r\n${`10000\r\n${"a".repeat(65_536)}\r\n`.repeat(17)}`;
const SMUGGLED = `PUT /v1/kv/demo/smuggled HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\nx`;

beforeAll(() => {
  const app = createApp({
    kv,
    admin: new FakeAdmin(),
    random: new BunRandom(),
    clock,
    logger: { ...silentLogger, error: (event) => void logged.push(event) },
    metrics,
  });
  server = startServer({ app, hostname: "127.0.0.1", port: 0, logger: silentLogger });
  // They take seconds, and run while the others do.
  endless = raw(TOO_MANY_CHUNKS, 9000);
  slowHeader = raw([`GET /v1/kv/demo/a HTTP/1.1\r\n${HOST}X-A: `, ..."a".repeat(20)], 20_000, 1000);
  slowBody = raw([`${PUT}Content-Length: 100\r\n\r\n`, ..."b".repeat(20)], 20_000, 1000);
});

afterAll(() => server.stop(0));

describe("malformed requests", () => {
  test("Content-Length with Transfer-Encoding is refused and what follows never handled", async () => {
    const both = `${PUT}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n${SMUGGLED}`;
    await refused(both, [400]);
  });

  test("odd or doubled Content-Lengths are refused", async () => {
    for (const lengths of [
      "Content-Length: 3\r\nContent-Length: 4",
      "Content-Length: +3",
      "Content-Length: -3",
      "Content-Length: 3, 3",
      "Content-Length: 3x",
    ]) {
      await refused(`${PUT}${lengths}\r\n\r\nabc${SMUGGLED}`, [400]);
    }
  });

  test("unknown transfer encodings are refused", async () => {
    for (const encoding of ["xchunked", "identity, chunked", "chunked, identity"]) {
      await refused(`${PUT}Transfer-Encoding: ${encoding}\r\n\r\n3\r\nabc\r\n0\r\n\r\n`, [400]);
    }
  });

  test("chunk sizes that are no hex or do not fit are refused", async () => {
    for (const size of ["xyz", "-1", "fffffffffffffffff", "8000000000000000"]) {
      await refused(
        `${PUT}Transfer-Encoding: chunked\r\n\r\n${size}\r\nabc\r\n0\r\n\r\n`,
        [400, 413, 0],
      );
    }
  });

  test("a client that leaves in the middle of its body writes nothing and is counted", async () => {
    const before = spy.writeCount;
    const aborted = (): number =>
      Number(/hutch_http_client_aborted_total (\d+)/.exec(metricsText(metrics))?.[1] ?? -1);
    const countBefore = aborted();
    const { promise, resolve } = Promise.withResolvers<void>();
    const socket = connect(server.port, "127.0.0.1", () => {
      socket.write(`${PUT}Content-Length: 10\r\n\r\nabc`);
      setTimeout(() => socket.destroy(), 50);
    });
    socket.on("close", () => resolve());
    await promise;
    for (let i = 0; i < (isSidecar ? 10 : 100) && aborted() === countBefore; i++)
      await clock.sleep(10);
    // A sidecar passes on a short body only when it is complete.
    expect(aborted()).toBe(countBefore + (isSidecar ? 0 : 1));
    expect(logged).not.toContain("request_failed");
    expect(spy.writeCount).toBe(before);
  });

  test("a client that leaves after its body has written", async () => {
    const before = spy.writeCount;
    const socket = connect(server.port, "127.0.0.1", () => {
      socket.write(`PUT /v1/kv/demo/left HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\nx`);
      setTimeout(() => socket.destroy(), 20);
    });
    for (let i = 0; i < 100 && spy.writeCount === before; i++) await clock.sleep(10);
    expect(spy.writeCount).toBe(before + 1);
  });

  test("bare LF line ends are never handled", async () => {
    await refused(
      `PUT /v1/kv/demo/a HTTP/1.1\nHost: localhost\nContent-Length: 1\n\nx`,
      [400, 505],
    );
  });

  test("folded headers, space before the colon and NUL are refused", async () => {
    for (const header of ["X-A: 1\r\n folded", "X-A : 1", "X-A: \0"]) {
      await refused(`${PUT}${header}\r\nContent-Length: 1\r\n\r\nx`, [400]);
    }
  });

  test("HTTP/1.1 without Host is refused", async () => {
    await refused("PUT /v1/kv/demo/a HTTP/1.1\r\nContent-Length: 1\r\n\r\nx", [400]);
  });

  test("HTTP/1.0 without Host, and a Host that is none, are bad-request", async () => {
    for (const head of [
      "PUT /v1/kv/demo/a HTTP/1.0\r\n",
      "PUT /v1/kv/demo/a HTTP/1.1\r\nHost: a b\r\n",
      "PUT /v1/kv/demo/a HTTP/1.1\r\nHost: u@localhost\r\n",
    ]) {
      const reply = await refused(`${head}Content-Length: 1\r\n\r\nx`, [400]);
      expect(reply.text).toContain('"code":"bad-request"');
    }
  });

  test("several Host headers are refused, equal ones too, and where an answer is kept", async () => {
    await raw(`PUT /v1/kv/demo/hosts HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\nx`);
    for (const path of ["/v1/cluster", "/v1/kv/demo/hosts"]) {
      const request = (hosts: string): string => `GET ${path} HTTP/1.1\r\n${hosts}\r\n`;
      for (let times = 0; times < 4; times++)
        expect(statusOf(await raw(request(HOST), 50))).toBe(200);
      const evil = "Host: evil.example\r\n";
      for (const reply of await Promise.all(
        [HOST + HOST, HOST + evil, evil + HOST].map((hosts) => raw(request(hosts))),
      )) {
        // From Bun 1.5.0 on the parser refuses them, and closes the connection without a problem document.
        const isRefused = Bun.semver.satisfies(Bun.version, ">=1.5.0")
          ? reply.closed
          : reply.text.includes('"code":"bad-request"');
        expect([statusOf(reply), isRefused]).toEqual([400, true]);
      }
    }
  });

  test("health is told under any name and without one, in HTTP/1.0 too; nothing else is", async () => {
    const heads = ["HTTP/1.0\r\n", "HTTP/1.0\r\nHost: lb\r\n", "HTTP/1.1\r\nHost: lb:7001\r\n"];
    const told = ["/healthz", "/readyz", "/readyz?verbose=1"];
    const others = ["/", "/v1/cluster", "/metrics", "/readyz/../v1/cluster", "/v1/kv/readyz/a"];
    for (const method of ["GET", "HEAD"])
      for (const head of heads) {
        const statuses = (paths: readonly string[]): Promise<number[]> =>
          Promise.all(
            paths.map(async (path) =>
              statusOf(await raw(`${method} ${path} ${head}\r\n`, 250, 0, "\r\n")),
            ),
          );
        expect([head, ...(await statuses(told))]).toEqual([head, 200, 200, 200]);
        for (const status of await statuses(others)) expect([400, 421]).toContain(status);
      }
    await refused(`PUT /healthz ${heads[0]}Content-Length: 1\r\n\r\nx`, [400]);
  });

  test("headers or a URL above 16 KiB are 431", async () => {
    await refused(`GET /healthz HTTP/1.1\r\n${HOST}X-A: ${"a".repeat(17_000)}\r\n\r\n`, [431]);
    await refused(`GET /healthz?${"a".repeat(17_000)} HTTP/1.1\r\n${HOST}\r\n`, [431, 414]);
  });

  test("150 small headers are fine", async () => {
    const headers = Array.from({ length: 150 }, (_, i) => `X-H${i}: ${i}\r\n`).join("");
    expect(statusOf(await raw(`GET /healthz HTTP/1.1\r\n${HOST}${headers}\r\n`))).toBe(200);
  });

  test("an unknown method is not handled, a known one without a route is 405", async () => {
    await refused(`FOO /v1/kv/demo/a HTTP/1.1\r\n${HOST}\r\n`, [0, 400, 405, 501]);
    for (const method of ["POST", "TRACE"]) {
      const reply = await raw(`${method} /v1/kv/demo/a HTTP/1.1\r\n${HOST}\r\n`);
      expect(statusOf(reply)).toBe(405);
      expect(reply.text).toMatch(/^allow: GET, HEAD, PUT, PATCH, DELETE\r$/im);
    }
  });

  test("an HTTP/2 preface and a TLS greeting are refused and closed", async () => {
    await refused("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", [400, 505, 0]);
    await refused("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", [400, 0]);
  });

  test("a body over the limit is 413 at once, chunked when it ends or has gone on for long enough", async () => {
    const declared = await raw(`${PUT}Content-Length: 1048577\r\n\r\nabc`, 1000, 0, "}");
    expect(declared.text).toContain('"code":"value-too-large"');
    const chunked = await raw(`${TOO_MANY_CHUNKS}0\r\n\r\n`, 1000, 0, "}");
    expect(chunked.text).toContain('"code":"value-too-large"');
    expect(statusOf(await endless)).toBe(413);
    const chunk = `10000\r\n${"a".repeat(65_536)}\r\n`;
    const fits = `${PUT}Transfer-Encoding: chunked\r\n\r\n${chunk.repeat(16)}0\r\n\r\n`;
    expect(statusOf(await raw(fits, 2000, 0, "\r\n"))).toBe(204);
  });

  test("Expect: 100-continue with too large a length ends in 413, otherwise in the write", async () => {
    const expecting = (length: number): string =>
      `${PUT}Expect: 100-continue\r\nContent-Length: ${length}\r\n\r\n`;
    const large = await raw(expecting(2_000_000), 1000, 0, "}");
    expect(answersIn(large)).toEqual([100, 413]);
    expect(answersIn(await raw([expecting(1), "x"], 500, 100))).toEqual([100, 204]);
  });

  test("pipelined requests are answered in order", async () => {
    const put = (value: string): string =>
      `PUT /v1/kv/demo/p HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\n${value}`;
    const get = `GET /v1/kv/demo/p HTTP/1.1\r\n${HOST}\r\n`;
    const missing = `GET /v1/kv/demo/none HTTP/1.1\r\n${HOST}\r\n`;
    const reply = await pipelined(put("1") + get + missing + put("2") + get, "\r\n\r\n2");
    expect(answersIn(reply)).toEqual([204, 200, 404, 204, 200]);
  });

  test("an absolute-form target is judged by the Host rule", async () => {
    const absolute = (target: string, host: string): string =>
      `GET http://${target}/v1/cluster HTTP/1.1\r\nHost: ${host}\r\n\r\n`;
    expect(statusOf(await raw(absolute("localhost", "evil.example")))).toBe(421);
    expect([200, 421]).toContain(statusOf(await raw(absolute("evil.example", "localhost"))));
  });

  test("GET and DELETE with a chunked body are refused, closed, and nothing is deleted", async () => {
    for (const method of ["GET", "DELETE"]) {
      const request = `${method} /v1/kv/demo/p HTTP/1.1\r\n${HOST}Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n`;
      const reply = await refused(request, [400]);
      expect(reply.text).toContain('"code":"bad-request"');
    }
  });

  test("an error after a body that was read keeps the connection", async () => {
    const put = `PUT /v1/kv/demo/a HTTP/1.1\r\n${HOST}If-Match: "x"\r\n`;
    const chunked = `${put}Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n`;
    const requests = `${put}Content-Length: 1\r\n\r\nx${chunked}GET /healthz HTTP/1.1\r\n${HOST}\r\n`;
    expect(answersIn(await pipelined(requests))).toEqual([412, 412, 200]);
  });

  test("what is left of a body over the limit is no request either, however long it is", async () => {
    const before = spy.writeCount;
    const piece = `${"a".repeat(1024 * 1024)}${SMUGGLED}`;
    const chunk = `${piece.length.toString(16)}\r\n${piece}\r\n`;
    const health = `GET /healthz HTTP/1.1\r\n${HOST}\r\n`;
    const reply = await raw(
      `${TOO_MANY_CHUNKS}${chunk.repeat(80)}0\r\n\r\n${health}`,
      20_000,
      0,
      "HTTP/1.1 200",
    );
    expect(answersIn(reply)).toEqual([413, 200]);
    expect(spy.writeCount).toBe(before);
  });

  test("what is left of a body after an error is no request", async () => {
    const before = spy.writeCount;
    const bad = `PUT /v1/kv/demo/%zz HTTP/1.1\r\n${HOST}`;
    const health = `GET /healthz HTTP/1.1\r\n${HOST}\r\n`;
    const known = `${bad}Content-Length: ${SMUGGLED.length}\r\n\r\n${SMUGGLED}`;
    expect(answersIn(await pipelined(known + health))).toEqual([400, 200]);
    const size = SMUGGLED.length.toString(16);
    const chunked = `${bad}Transfer-Encoding: chunked\r\n\r\n${size}\r\n${SMUGGLED}\r\n0\r\n\r\n`;
    const reply = await pipelined(chunked + health);
    // A sidecar has read the body before the node refuses it, so the connection can stay.
    expect([answersIn(reply), reply.closed]).toEqual(
      isSidecar ? [[400, 200], false] : [[400], true],
    );
    expect(spy.writeCount).toBe(before);
  });
});

describe("raw keys and values", () => {
  test("a broken escape in the raw target is bad-key-encoding", async () => {
    const reply = await raw(`GET /v1/kv/demo/a%zz HTTP/1.1\r\n${HOST}\r\n`);
    expect(reply.text).toContain('"code":"bad-key-encoding"');
    const fragment = await raw(`GET /v1/kv/demo/a#b HTTP/1.1\r\n${HOST}\r\n`);
    expect(fragment.text).toContain('"code":"bad-key-encoding"');
  });

  test("a/../b arrives as b", async () => {
    await raw(`PUT /v1/kv/demo/x/../y HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\n!`);
    expect(statusOf(await raw(`GET /v1/kv/demo/y HTTP/1.1\r\n${HOST}\r\n`))).toBe(200);
  });

  test("metadata and all 256 byte values survive a real connection", async () => {
    const url = `http://127.0.0.1:${server.port}/v1/kv/demo/bytes`;
    const value = Uint8Array.from({ length: 256 * 300 }, (_, i) => i);
    const put = await fetch(url, {
      method: "PUT",
      body: value,
      headers: { "X-Meta-Name": "caf\u00c3\u00a9" },
    });
    expect(put.status).toBe(204);
    const get = await fetch(url);
    expect(await get.bytes()).toEqual(value);
    expect(get.headers.get("x-meta-name")).toBe("caf\u00c3\u00a9");
  });

  test("HEAD sends the length of the value and no byte of it", async () => {
    await raw(`PUT /v1/kv/demo/h HTTP/1.1\r\n${HOST}Content-Length: 5\r\n\r\nhello`);
    const reply = await raw(`HEAD /v1/kv/demo/h HTTP/1.1\r\n${HOST}\r\n`);
    expect(reply.text).toMatch(/content-length: 5\r\n/i);
    expect(reply.text).toEndWith("\r\n\r\n");
  });

  test("an export that fails in the middle ends the connection without the last chunk", async () => {
    await Promise.all(
      Array.from({ length: 3000 }, (_, i) => kv.keys.write("broken", utf8(`key-${i}`), EMPTY_PUT)),
    );
    const request = `GET /v1/export/broken HTTP/1.1\r\n${HOST}`;
    const whole = await raw(`${request}Connection: close\r\n\r\n`, 5000);
    expect(whole.text).toEndWith("0\r\n\r\n");
    const real = kv.listings.export.bind(kv.listings);
    kv.listings.export = async function* (bucket, after) {
      let count = 0;
      for await (const exported of real(bucket, after)) {
        if (++count === 2500) throw new Error("disk");
        yield exported;
      }
    };
    const reply = await raw(`${request}\r\n`, 5000);
    kv.listings.export = real;
    expect(reply.closed).toBe(true);
    expect(reply.text).not.toEndWith("0\r\n\r\n");
  });
});

describe("startHttpServer()", () => {
  test("a port that is taken is port-in-use, not a second listener", () => {
    const app = { fetch: () => new Response("x") };
    const again = (): HttpServer =>
      startHttpServer({ app, hostname: "127.0.0.1", port: server.port, logger: silentLogger });
    expect(again).toThrow(expect.objectContaining({ code: "port-in-use" }));
  });

  test("an application that throws is answered with a problem document and no stack", async () => {
    const app = {
      fetch: (): Response => {
        throw new Error("secret");
      },
    };
    const broken = startHttpServer({ app, hostname: "127.0.0.1", port: 0, logger: silentLogger });
    const response = await fetch(`http://127.0.0.1:${broken.port}/`);
    expect(response.status).toBe(500);
    const text = await response.text();
    expect(text).toContain('"code":"internal"');
    expect(text).not.toContain("secret");
    await broken.stop(0);
  });

  test("stop() lets a request in flight end", async () => {
    const { promise: gate, resolve: open } = Promise.withResolvers<void>();
    const app = {
      fetch: async (): Promise<Response> => {
        await gate;
        return new Response("done");
      },
    };
    const own = startHttpServer({ app, hostname: "127.0.0.1", port: 0, logger: silentLogger });
    const answer = fetch(`http://127.0.0.1:${own.port}/`);
    await clock.sleep(30);
    const stopped = own.stop();
    open();
    expect(await (await answer).text()).toBe("done");
    await stopped;
    await expect(fetch(`http://127.0.0.1:${own.port}/`)).rejects.toThrow();
  });
});

describe("slow requests", () => {
  test("a body below the minimum rate is 408 or closed within 10 s, and nothing is written", async () => {
    const reply = await slowBody;
    expect(statusOf(reply)).toBe(408);
    expect(reply.closed).toBe(true);
    expect(reply.ms).toBeLessThan(10_500);
  });

  test("of too many slow bodies of one address the younger are cut, and others are served meanwhile", async () => {
    // The older bodies outlast the test, however slow the machine is.
    const limits = { slowBodiesPerAddressMax: 50, bodyGraceMs: 120_000 };
    const [admin, random, logger] = [new FakeAdmin(), new BunRandom(), silentLogger];
    const app = createApp({ kv, admin, random, clock, logger, limits });
    const guarded = startServer({ app, hostname: "127.0.0.1", port: 0, logger }, limits);
    const statuses: number[] = [];
    const sockets = Array.from({ length: 200 }, () => {
      const socket = connect(guarded.port, "127.0.0.1");
      socket.on("connect", () =>
        socket.write(`${PUT}X-Timeout: 60s\r\nContent-Length: 100\r\n\r\nb`),
      );
      socket.on("data", (data) => statuses.push(Number(data.toString().slice(9, 12))));
      socket.on("error", () => undefined);
      return socket;
    });
    try {
      const url = `http://127.0.0.1:${guarded.port}/v1/kv/demo/meanwhile`;
      for (const endMs = clock.monoMs() + 30_000; statuses.length < 150; await clock.sleep(50)) {
        expect(clock.monoMs()).toBeLessThan(endMs);
        const headers = { "X-Timeout": "60s" };
        expect((await fetch(url, { method: "PUT", body: "v", headers })).status).toBe(204);
      }
      // The next look at them is a second away.
      await clock.sleep(1200);
      expect([statuses.length, new Set(statuses)]).toEqual([150, new Set([408])]);
    } finally {
      for (const socket of sockets) socket.destroy();
      await guarded.stop(0);
    }
  });

  test("a header that never ends is closed within 15 s", async () => {
    const reply = await slowHeader;
    expect(reply.closed).toBe(true);
    // One part a second. Like the server's timer, they wait while the other tests of this process block it.
    expect(reply.sentCount).toBeLessThanOrEqual(15);
  });
});
