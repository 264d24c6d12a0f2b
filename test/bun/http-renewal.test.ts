/** A new certificate on the HTTP port cuts nothing. */
// Needs real time.
import { afterEach, expect, jest, test } from "bun:test";
import { connect } from "node:tls";
import {
  type HttpServer,
  OLD_LISTENERS_MAX,
  startHttpServer,
} from "../../src/bun/socket/http-server.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { testTls } from "../support/test-certificates.ts";

const { ca } = testTls("127.0.0.1");
const certificate = () => testTls("127.0.0.1");
let server: HttpServer;
let warnings: string[];

function start(): void {
  warnings = [];
  const app = { fetch: async (request: Request) => new Response(`got ${await request.text()}`) };
  const logger = Object.assign(Object.create(silentLogger), {
    warn: (event) => warnings.push(event),
  });
  server = startHttpServer({
    app,
    hostname: "127.0.0.1",
    port: 0,
    logger,
    certificate: certificate(),
  });
}

afterEach(async () => {
  jest.useRealTimers();
  await server.stop(0);
});

/** An upload that has sent its first byte of two. `response` is all that arrives until the connection ends. */
async function upload() {
  const pending = server.pendingRequests();
  const socket = connect({ host: "127.0.0.1", port: server.port, ca });
  let text = "";
  socket.on("data", (bytes) => (text += bytes)).on("error", (error) => (text += error.code));
  const response = new Promise<string>((resolve) => socket.on("close", () => resolve(text)));
  socket.write("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\na");
  while (server.pendingRequests() === pending) await Bun.sleep(1);
  return { response, finish: () => (socket.write("b"), response) };
}

test("a request outlasts a renewal by an hour, and its response announces the close", async () => {
  start();
  const { finish } = await upload();
  jest.useFakeTimers();
  const renewed = server.useCertificate(certificate());
  jest.advanceTimersByTime(1000);
  await renewed;
  jest.advanceTimersByTime(3_600_000);
  jest.useRealTimers();
  expect(server.pendingRequests()).toBe(1);
  expect(await finish()).toMatch(/^HTTP\/1.1 200 .*connection: close.*got ab$/is);
});

test("beyond the maximum of old listeners the oldest is cut, and a stop ends the others", async () => {
  start();
  const uploads = [];
  for (let count = 0; count <= OLD_LISTENERS_MAX; count++) {
    expect(warnings).toEqual([]);
    uploads.push(await upload());
    await server.useCertificate(certificate());
  }
  expect(await uploads[0].response).not.toContain("200");
  expect(warnings).toEqual(["old_listener_closed"]);
  expect(await uploads[1].finish()).toEndWith("got ab");
  await server.stop(0);
  expect(await uploads[2].response).not.toContain("200");
});

test("a busy connection without retries loses no request", async () => {
  start();
  const socket = connect({ host: "127.0.0.1", port: server.port, ca });
  const ask = () => socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  const responses: string[] = [];
  const closed = new Promise((resolve) => socket.on("close", resolve).on("error", resolve));
  socket.on("data", (bytes) => {
    responses.push(`${bytes}`);
    if (responses.length === 5) void server.useCertificate(certificate());
    if (!/connection: close/i.test(responses.at(-1)!)) ask();
  });
  ask();
  await closed;
  expect(responses.at(-1)).toMatch(/^HTTP\/1.1 200 .*connection: close/is);
});

test("of two renewals at once the later certificate is used, and none after a stop", async () => {
  start();
  void server.useCertificate(testTls("elsewhere"));
  await server.useCertificate(certificate());
  const ask = () => fetch(`https://127.0.0.1:${server.port}`, { tls: { ca }, proxy: false });
  expect(await (await ask()).text()).toBe("got ");
  await Promise.all([server.useCertificate(certificate()), server.stop(0)]);
  await expect(ask()).rejects.toThrow();
});
