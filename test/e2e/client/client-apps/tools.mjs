/** The helpers that the scenes share. */
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { HutchClient } from "hutch/client";

const WAIT_MS_MAX = 40_000;
const closers = [];

export { sleep };
export const times = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
export const clientOf = ({ url, ca }, options) => new HutchClient({ urls: [url], ca, ...options });
export const bucketOf = (given, options) => clientOf(given, options).bucket(given.name);
export const errorOf = (call) =>
  call.then(
    (result) => assert.fail(`The call returned ${JSON.stringify(result)}`),
    (error) => error,
  );

/** Blocks the event loop as synchronous work does, without taking CPU time from other tests. */
export const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** Makes `count` calls at once, and counts their results and error codes, so that a failure shows its extent. */
export async function allGive(wanted, count, call) {
  const counts = {};
  for (const outcome of await times(count, (i) => call(i).catch((error) => error.code ?? error)))
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  assert.deepEqual(counts, { [wanted]: count });
}

export const allSucceed = (count, call) => allGive("ok", count, (i) => call(i).then(() => "ok"));

export async function until(what, isSo) {
  const deadlineMs = performance.now() + WAIT_MS_MAX;
  while (!(await isSo())) {
    assert.ok(performance.now() < deadlineMs, `Gave up waiting until ${what}`);
    await sleep(20);
  }
}

/** A `fetch` that appends its requests to `requests`. */
export const recording = (requests) => (url, init) => {
  requests.push({ url, headers: new Headers(init?.headers) });
  return fetch(url, init);
};

export const ONE = "HTTP/1.1 200 OK\r\nX-Node: mock\r\nContent-Length: 1\r\n\r\n1";

/**
 * Starts a server for requests without a body, and returns `given` with its address. It listens on a socket or with
 * TLS if the node of `given` does.
 *
 * @param respond gets the request's head, its connection, and the number of earlier requests on that connection
 */
export async function serve(given, respond) {
  const { cert, key, socketsIn, name } = given;
  const accept = (socket) => {
    let [rest, count] = ["", 0];
    closers.push(() => socket.destroy());
    // A client that gives up resets its connection.
    socket.on("error", ({ code }) => assert.match(code, /ECONNRESET|EPIPE/));
    socket.on("data", (piece) => {
      const heads = (rest + piece).split("\r\n\r\n");
      rest = heads.pop();
      for (const head of heads) respond(head, socket, count++);
    });
  };
  const server = cert ? tls.createServer({ cert, key }, accept) : net.createServer(accept);
  const path = socketsIn && `${socketsIn}/${name}-${closers.length}.sock`;
  closers.push(() => server.close());
  await once(server.listen(path ? { path } : { host: "127.0.0.1", port: 0 }), "listening");
  const url = path
    ? `unix:${path}`
    : `${cert ? "https" : "http"}://127.0.0.1:${server.address().port}`;
  return { ...given, url };
}

/** Returns `given` with the address of a TCP proxy, which delays each piece from the client and counts. */
export async function proxyTo(given, delayMs = 0) {
  const { hostname, port } = new URL(given.url);
  let [connectionCount, requestCount] = [0, 0];
  const server = net.createServer((socket) => {
    connectionCount++;
    const upstream = delayMs === Infinity ? undefined : net.connect(port, hostname);
    const close = () => (socket.destroy(), upstream?.destroy());
    closers.push(close);
    upstream?.on("error", close).pipe(socket);
    socket.on("error", close).on("data", (piece) => {
      requestCount += `${piece}`.split(" HTTP/1.1\r\n").length - 1;
      if (upstream) setTimeout(() => upstream.write(piece), delayMs);
    });
  });
  closers.push(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  return {
    ...given,
    url,
    connectionCount: () => connectionCount,
    requestCount: () => requestCount,
  };
}

export function closeServers() {
  for (const close of closers.splice(0)) close();
}
