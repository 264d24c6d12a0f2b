/**
 * A client gives up a write to a paused node, and writes again at another one. Each proxy of ops/proxies has to pass the
 * close on, or the node would run that write when it wakes up.
 */
// Needs real time.
import { afterAll, beforeAll, expect } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { constants } from "node:http2";
import { type Socket, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { STALL_MS } from "../../src/cluster/membership/pause-guard.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { freePort } from "../harness/free-port.ts";
import { ClusterProcess } from "../harness/node-process.ts";
import { DEFAULT_THRESHOLDS } from "../harness/timeouts.ts";
import { pageText } from "../harness/pages.ts";
import { required } from "../harness/prerequisites.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { eventually, until } from "../harness/until.ts";
import { Http2Client } from "../support/http2-client.ts";
import { NAME, PROXIES, siteOf, traefikWords } from "../support/proxies.ts";
import { encoded } from "../support/resp-text.ts";

const REDIS_PORT = freePort();
const TLS = { rejectUnauthorized: false, servername: NAME };
/** The time in which a proxy passes on a request, or a close. */
const PASSING_MS = 2 * STALL_MS;

let directory: string;
let cluster: ClusterProcess;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "hutch-abandoned-"));
  const args = ["--partitions", "16", "--host-names", NAME];
  const argsOf = (index: number) => (index === 0 ? ["--redis-port", `${REDIS_PORT}`] : []);
  cluster = await ClusterProcess.start(3, directory, {
    args,
    argsOf,
    environmentOf: () => DEFAULT_THRESHOLDS,
  });
  await untilAllUp(cluster);
  const init = { method: "PUT", body: '{"strong":false,"conflicts":"lww"}' };
  expect((await fetch(`${cluster.url(0)}/v1/buckets/app`, init)).status).toBe(200);
});

afterAll(async () => {
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** A connection that the first node has served through the proxy. */
interface Client {
  send(key: string): void;
  giveUp(): void;
}

async function served(socket: Socket, request: string, reply: string): Promise<void> {
  socket.write(request);
  const [data] = await Promise.race([once(socket, "data"), once(socket, "close")]);
  if (String(data).startsWith(reply)) return;
  socket.destroy();
  throw new Error(`the proxy has replied ${data}`);
}

async function overHttp1(port: number): Promise<Client> {
  const socket = connectTls({ host: "127.0.0.1", port, ...TLS });
  const rest = `HTTP/1.1\r\nHost: ${NAME}\r\n`;
  await served(socket, `GET /readyz ${rest}\r\n`, "HTTP/1.1 200");
  return {
    send: (key) => socket.write(`PUT /v1/kv/app/${key} ${rest}Content-Length: 3\r\n\r\nold`),
    giveUp: () => socket.destroy(),
  };
}

/** It resets the stream, and keeps its connection. */
async function overHttp2(port: number, ends: DisposableStack): Promise<Client> {
  const client = ends.use(new Http2Client(`https://127.0.0.1:${port}`, TLS));
  expect((await client.fetch("/readyz", { headers: { Host: NAME } })).status).toBe(200);
  let request: ReturnType<Http2Client["begin"]>;
  return {
    send(key) {
      request = client.begin(`PUT /v1/kv/app/${key}`, { ":authority": NAME, "content-length": 3 });
      request.stream.end("old");
    },
    giveUp: () => request.stream.close(constants.NGHTTP2_CANCEL),
  };
}

async function overClosedHttp2(port: number): Promise<Client> {
  const ends = new DisposableStack();
  return { ...(await overHttp2(port, ends)), giveUp: () => ends.dispose() };
}

async function overResp(port: number): Promise<Client> {
  const socket = connect(port, "127.0.0.1");
  await served(socket, encoded("PING"), "+PONG");
  return { send: (key) => socket.write(encoded(`SET ${key} old`)), giveUp: () => socket.destroy() };
}

/** Writes the files of a proxy whose servers are all the first node, and returns its arguments. */
type Setup = (home: string, port: number) => string[];

const forHttp =
  (name: keyof typeof PROXIES): Setup =>
  (home, port) => {
    const urls = cluster.urls.map(() => cluster.url(0));
    writeFileSync(join(home, "site"), siteOf(name, home, port, urls));
    return PROXIES[name](home);
  };

const forRedis: Setup = (home, port) => {
  const text = pageText("ops/proxies/haproxy-redis.cfg")
    .replace("bind :6379", `bind 127.0.0.1:${port}`)
    .replaceAll(/10\.0\.0\.\d:6379/g, `127.0.0.1:${REDIS_PORT}`)
    .replaceAll("port 7001", `port ${new URL(cluster.url(0)).port}`);
  writeFileSync(join(home, "site"), text);
  return PROXIES.haproxy(home);
};

const HTTP = [overHttp1, overHttp2, overClosedHttp2];
const CASES = [
  ["nginx", "HTTP", forHttp("nginx"), HTTP],
  ["haproxy", "HTTP", forHttp("haproxy"), HTTP],
  ["caddy", "HTTP", forHttp("caddy"), HTTP],
  ["traefik", "HTTP", (home, port) => traefikWords(home, port, cluster.url(0)), HTTP],
  ["haproxy", "Redis", forRedis, [overResp]],
] as const;

function put(node: number, key: string): Promise<unknown> {
  const send = () => fetch(cluster.key(node, "app", key), { method: "PUT", body: "new" });
  return until("the write succeeds", send, ({ status }) => status === 204);
}

async function abandon(clients: readonly Client[], keys: readonly string[]): Promise<void> {
  const { child } = cluster.node(0);
  child.kill("SIGSTOP");
  try {
    for (const [at, client] of clients.entries()) client.send(keys[at]!);
    await Bun.sleep(PASSING_MS);
    for (const client of clients) client.giveUp();
    await Promise.all([...keys.map((key) => put(1, key)), Bun.sleep(PASSING_MS)]);
  } finally {
    child.kill("SIGCONT");
  }
  // It comes behind the old writes.
  await put(0, "later");
  await untilAllUp(cluster);
}

for (const [program, protocol, setUp, ways] of CASES)
  testUnless(lacking(program))(
    `through ${program}, an abandoned write of ${protocol} undoes no later one`,
    async () => {
      using ends = new DisposableStack();
      const [home, port] = [mkdtempSync(join(directory, program)), freePort()];
      await using _proxy = Bun.spawn([required(program), ...setUp(home, port)], {
        env: { ...process.env, HOME: home },
        stdio: ["ignore", "ignore", "ignore"],
      });
      const clients: Client[] = [];
      for (const open of ways) clients.push(await eventually(() => open(port, ends)));
      const keys = ways.map(({ name }) => `${program}-${name}`);
      await abandon(clients, keys);
      const read = async (key: string) => {
        const init = { headers: { "X-Consistency": "ALL" } };
        const get = () => fetch(cluster.key(1, "app", key), init);
        return [key, await (await until("the read succeeds", get, ({ ok }) => ok)).text()];
      };
      expect(await Promise.all(keys.map(read))).toEqual(keys.map((key) => [key, "new"]));
    },
  );
