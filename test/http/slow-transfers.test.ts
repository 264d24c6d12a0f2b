/** A connection that moves is not silent, in either direction: what is sent or taken at twice the least rate arrives, what stands still does not. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { startHttpServer } from "../../src/bun/socket/http-server.ts";
import { BunRandom } from "../../src/bun/random.ts";
import { createApp } from "../../src/http/app.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { type Front, startBehindSidecar } from "../sidecar/through.ts";
import { FakeAdmin } from "../support/fakes/fake-admin.ts";
import { KvSpy } from "../support/kv-spy.ts";
import { fixture } from "./fixture.ts";

/** The runtime counts in steps of four seconds. */
const IDLE_SECONDS = 4;
const BYTES_PER_SECOND_MIN = 500_000;
const LARGE = 12_000_000;
const clock = new BunClock();
const { kv } = await KvSpy.start();
const limits = { bodyBytesPerSecondMin: BYTES_PER_SECOND_MIN, bodyGraceMs: 2000 };
const WAYS = ["at a node", "through a sidecar"] as const;
let servers: Record<(typeof WAYS)[number], Front>;

beforeAll(async () => {
  const [admin, random] = [new FakeAdmin(), new BunRandom()];
  const app = createApp({ kv, admin, random, clock, logger: silentLogger, limits });
  const options = { app, hostname: "127.0.0.1", port: 0, logger: silentLogger };
  const server = startHttpServer({ ...options, idleTimeout: IDLE_SECONDS });
  const sidecar = startBehindSidecar({ ...options, idleTimeout: IDLE_SECONDS }, limits);
  servers = { "at a node": server, "through a sidecar": sidecar };
  await kv.buckets.set("demo", "put", { valueBytesMax: 16 * 1024 * 1024 });
  const put = await fetch(`http://127.0.0.1:${server.port}/v1/kv/demo/large`, {
    method: "PUT",
    body: new Uint8Array(LARGE),
  });
  expect(put.status).toBe(204);
});
afterAll(() => Promise.all(WAYS.map((way) => servers[way].stop(0))));

interface Connection {
  readonly text: string;
  readonly bytes: number;
  readonly isClosed: boolean;
  write(text: string): void;
  end(): void;
}

/** Takes so many bytes a second; 0 for none at all. */
async function connect(bytesPerSecond: number, port: number): Promise<Connection> {
  const state = { text: "", bytes: 0, isClosed: false };
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: {
      data(from, data) {
        state.bytes += data.length;
        if (state.text.length < 4096) state.text += data.toString("latin1", 0, 4096);
        from.pause();
        if (bytesPerSecond > 0)
          setTimeout(() => from.resume(), (data.length / bytesPerSecond) * 1000);
      },
      close: () => void (state.isClosed = true),
      error: () => void (state.isClosed = true),
    },
  });
  return Object.assign(state, {
    write: (text: string) => void socket.write(text),
    end: () => void socket.end(),
  });
}

const head = (line: string, length = 0): string =>
  `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n\r\n`;

describe("at twice the least rate", () => {
  // It stands here to wait at the same time as the others.
  test.concurrent("an unfinished head is cut off while an idle connection stays open", async () => {
    const app = { fetch: () => new Response("") };
    const options = { app, hostname: "127.0.0.1", port: 0, logger: silentLogger };
    const patient = startHttpServer({ ...options, idleTimeout: 255 });
    const idle = await connect(Infinity, patient.port);
    idle.write(head("GET /"));
    while (idle.text === "") await clock.sleep(10);
    const unfinished = await connect(Infinity, patient.port);
    unfinished.write("GET / HTTP/1.1\r\n");
    while (!unfinished.isClosed) await clock.sleep(50);
    await clock.sleep(100);
    expect([unfinished.text, idle.isClosed]).toEqual(["", false]);
    await patient.stop(0);
  });

  test.concurrent.each([...WAYS])("a large value is read to its end %s", async (way) => {
    const client = await connect(2 * BYTES_PER_SECOND_MIN, servers[way].port);
    client.write(head("GET /v1/kv/demo/large"));
    while (client.bytes < LARGE && !client.isClosed) await clock.sleep(50);
    expect(client.bytes).toBeGreaterThanOrEqual(LARGE);
    expect(client.text.toLowerCase()).toContain(`content-length: ${LARGE}\r\n`);
    client.end();
  });

  test.concurrent.each([...WAYS])(
    "whenever a request begins %s, its body may come later",
    async (way) => {
      const begin = async (delayMs) => {
        await clock.sleep(delayMs);
        const client = await connect(Infinity, servers[way].port);
        client.write(head("PUT /v1/kv/demo/late", 1));
        await clock.sleep(900);
        client.write("x");
        while (client.text === "" && !client.isClosed) await clock.sleep(50);
        client.end();
        return client.text.slice(0, 12);
      };
      // The runtime's steps lie anywhere between these.
      const begins = Array.from({ length: 8 }, (_, index) => index * 500);
      expect(await Promise.all(begins.map(begin))).toEqual(begins.map(() => "HTTP/1.1 204"));
    },
  );

  test.concurrent.each(
    WAYS.flatMap((way) => [
      ["PUT /v1/kv/demo/up", way, "x"] as const,
      ["POST /v1/batch", way, " "] as const,
    ]),
  )("%s is taken to its end %s", async (line, way, letter) => {
    const client = await connect(Infinity, servers[way].port);
    const pieces = 90;
    const piece = letter.repeat((2 * BYTES_PER_SECOND_MIN) / 10);
    const batch = '{"ops":[]}';
    const last = letter === " " ? batch : "";
    client.write(head(line, pieces * piece.length + last.length));
    for (let sent = 0; sent < pieces && !client.isClosed; sent++) {
      client.write(piece);
      await clock.sleep(100);
    }
    client.write(last);
    while (client.text === "" && !client.isClosed) await clock.sleep(50);
    expect(client.text).toStartWith("HTTP/1.1 ");
    client.end();
  });
});

test("a client that takes a large value more slowly is let go, and sooner where memory runs out", async () => {
  const memory = { isOver: false };
  for (const [isOver, seconds] of [
    [false, 26],
    [true, 2],
  ] as const) {
    const f = await fixture({ limits, memory });
    await f.kv.buckets.set("demo", "put", { valueBytesMax: LARGE });
    memory.isOver = false;
    await f.send("PUT /v1/kv/demo/large", new Uint8Array(LARGE));
    let allowed = Infinity;
    const beneath = {
      requestIP: () => ({ address: "127.0.0.1" }),
      timeout: (_: Request, silence: number) => void (allowed = silence),
    };
    const answer = await f.app.fetch(new Request("http://localhost/v1/kv/demo/large"), beneath);
    expect(answer.status).toBe(200);
    memory.isOver = isOver;
    for (let second = 1; second < seconds; second++) {
      f.clock.advance(1000);
      expect(allowed).toBeGreaterThan(60);
    }
    f.clock.advance(1000);
    // The runtime ends the connection.
    expect(allowed).toBe(1);
  }
});

test.each([
  [75_000, 75],
  [10_000, 35],
])("a long timeout only lengthens an idle timeout of %d ms", async (idleTimeoutMs, seconds) => {
  const { app } = await fixture({ limits: { idleTimeoutMs } });
  const allowed: number[] = [];
  const beneath = { timeout: (_: Request, silence: number) => void allowed.push(silence) };
  const init = { method: "PUT", body: "v", headers: { "X-Timeout": "30s" } };
  const answer = await app.fetch(new Request("http://localhost/v1/kv/demo/k", init), beneath);
  expect([answer.status, ...new Set(allowed)]).toEqual([204, seconds]);
});
