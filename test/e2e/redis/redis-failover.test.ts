/** Real clients leave a node that is cut off: by `redis-failover`, and through the TCP proxy of the manual. */
// Needs real time.
import { RedisClient } from "bun";
import { expect } from "bun:test";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { freePort } from "../../harness/free-port.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";
import { pageText } from "../../harness/pages.ts";
import { required } from "../../harness/prerequisites.ts";
import { lacking, lackingLoopbackAddresses, testUnless } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";

const HOSTS = ["127.0.0.21", "127.0.0.22", "127.0.0.23"];
const [PORT, PROXY_PORT] = [freePort(), freePort()];
const ignore = () => undefined;
const succeeds = (call: Promise<unknown>) =>
  call.then(
    () => true,
    () => false,
  );

function isOpen(host: string, port = PORT): Promise<boolean> {
  const socket = connect({ host, port });
  return succeeds(once(socket, "connect")).finally(() => socket.destroy());
}

function startProxy(cluster: ClusterProcess) {
  const [file, log] = ["haproxy.cfg", "haproxy.log"].map((name) => join(cluster.directory, name));
  const text = pageText("ops/proxies/haproxy-redis.cfg")
    .replace("bind :6379", `bind 127.0.0.1:${PROXY_PORT}`)
    .replaceAll(/10\.0\.0\.(\d):6379/g, (_, number) => `${HOSTS[number - 1]}:${PORT}`)
    .replaceAll("port 7001", `port ${new URL(cluster.url(0)).port}`);
  writeFileSync(file, text);
  const child = Bun.spawn([required("haproxy"), "-db", "-f", file], { stderr: Bun.file(log) });
  return { child, says: (words: string) => readFileSync(log, "utf8").includes(words) };
}

/** Three connections of each library, so that each node has one. */
async function clientsOfProxy(ends: DisposableStack) {
  const url = `redis://127.0.0.1:${PROXY_PORT}`;
  const libraries = [
    () => ends.adopt(new Redis(url).on("error", ignore), (client) => client.disconnect()),
    () =>
      ends.adopt(createClient({ url }).on("error", ignore), (client) => client.destroy()).connect(),
    () => ends.adopt(new RedisClient(url), (client) => client.close()),
  ];
  const clients = [];
  for (const open of libraries)
    for (const _ of HOSTS) {
      clients.push(await open());
      await clients.at(-1).ping();
    }
  return clients;
}

async function expectCounts(clients, name: string): Promise<void> {
  for (const [at, client] of clients.entries()) {
    await until(`client ${at} writes`, () => succeeds(client.incr(`trial${at}`)));
    expect(await client.incr(name)).toBe(at + 1);
  }
}

async function leaveByClosedPort(cluster: ClusterProcess, relay: PeerRelay, ends: DisposableStack) {
  // One name has all addresses, with n1 first.
  const lookup = (_name, _options, done) =>
    done(
      null,
      HOSTS.map((address) => ({ address, family: 4 })),
    );
  const socket = { host: "localhost", port: PORT, lookup, autoSelectFamily: true };
  const named = await createClient({ socket }).on("error", ignore).connect();
  ends.defer(() => named.destroy());
  const bucket = new HutchClient({ urls: cluster.urls, platform: { random: () => 0 } }).bucket(
    "app",
  );
  const { promise: ready, resolve: onReady } = Promise.withResolvers();
  const { signal } = ends.adopt(new AbortController(), (controller) => controller.abort());
  const change = bucket.watch({ prefix: "named", onReady, signal }).next();
  await ready;
  relay.partition([0], [1, 2]);
  await until("n1 closes its port", async () => !(await isOpen(HOSTS[0])));
  await expectCounts([named], "named");
  expect((await change).value.key).toBe("named");
  relay.heal("reset");
  await until("n1 opens its port", () => isOpen(HOSTS[0]));
  await untilAllUp(cluster);
}

async function leaveByProxy(cluster: ClusterProcess, relay: PeerRelay, ends: DisposableStack) {
  const proxy = ends.adopt(startProxy(cluster), ({ child }) => child.kill());
  await until("the proxy listens", () => isOpen("127.0.0.1", PROXY_PORT));
  const clients = await clientsOfProxy(ends);
  relay.partition([1], [0, 2]);
  await until("the proxy drops n2", () => proxy.says("redis/n2 is DOWN"));
  expect(await isOpen(HOSTS[1])).toBe(true);
  await expectCounts(clients, "proxied");
  await Promise.all([cluster.kill(0), cluster.kill(2)]);
  await until("no node passes", () => proxy.says("Running on backup"));
  for (const client of clients) await until("n2 responds", () => succeeds(client.ping()));
}

testUnless(lackingLoopbackAddresses() ?? lacking("haproxy"))(
  "Redis libraries and a watch leave a node that is cut off",
  async () => {
    const relay = await PeerRelay.start(3);
    const args = ["--partitions", "16", "--redis-port", `${PORT}`];
    const argsOf = (index: number) => [
      ...relay.argsOf(index),
      ...(index === 0 ? ["--redis-failover"] : []),
    ];
    const body = async (cluster: ClusterProcess) => {
      using ends = new DisposableStack();
      await untilAllUp(cluster);
      await until("n1 opens its port", () => isOpen(HOSTS[0]));
      // The first write of a database needs all nodes.
      await new HutchClient({ urls: cluster.urls }).ensure({ app: { strong: true } });
      await leaveByClosedPort(cluster, relay, ends);
      await leaveByProxy(cluster, relay, ends);
    };
    await withCluster(3, body, { hosts: HOSTS, args, argsOf }).finally(() => relay.stop());
  },
);
