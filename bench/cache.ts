/**
 * A cache beside redis-server without persistence and memcached, all with the same memory: bun bench/cache.ts [--mebibytes 16] [--requests 300000] [--rounds 5]
 *
 *   hits     three kinds of requests, the same for all: what is popular stays so; the same with scans between; what is popular changes. A key that is missing is
 *            written, as an application does.
 *   rates    GET and SET by redis-benchmark
 *   beside   how long a client of a durable bucket waits while the same node serves a cache that evicts with each write, against one that has room
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { type KeyChoice, scrambledZipfian } from "../src/load/key-choice.ts";
import { type CacheClient, memcachedClient, redisClient } from "./support/cache-clients.ts";
import { inMs, medianBy, perSecond, printTable } from "./support/figures.ts";
import { redisBenchmark } from "./support/load.ts";
import { type RatePair, medianRow, printRatios } from "./support/ratios.ts";
import { type Server, startHutch, startMemcached, startRedis } from "./support/servers.ts";
import { freePort } from "../test/harness/free-port.ts";

const { values } = parseArgs({
  options: {
    mebibytes: { type: "string", default: "16" },
    requests: { type: "string", default: "300000" },
    rounds: { type: "string", default: "5" },
    only: { type: "string", default: "" },
  },
});
const MEBIBYTES = Number(values.mebibytes);
const REQUESTS = Number(values.requests);
const ROUNDS = Number(values.rounds);
const KEYS = 200_000;
/** Asked for together. */
const BATCH = 32;
const SCAN_EVERY = 25_000;
const SCAN_KEYS = 5000;
const TEXT = "x".repeat(1000);

/** Of a key always the same, 50 to 450 bytes. */
const valueOf = (key: number): string =>
  TEXT.slice(0, 50 + ((Math.imul(key, 2654435761) >>> 0) % 400));

const TRACES: Readonly<Record<string, () => KeyChoice>> = {
  zipf: () => scrambledZipfian(new Prng("cache/zipf"), KEYS),
  "zipf with scans": () => {
    const popular = scrambledZipfian(new Prng("cache/zipf"), KEYS);
    let count = 0;
    let scanned = KEYS;
    return () => (count++ % SCAN_EVERY < SCAN_KEYS ? scanned++ : popular());
  },
  "a drifting working set": () => {
    const prng = new Prng("cache/drift");
    let count = 0;
    return () => Math.floor(count++ / 5) + Math.floor(KEYS * prng.float() ** 4);
  },
};

interface Side {
  readonly name: string;
  connect(): Promise<{ readonly client: CacheClient; stop(): Promise<void> }>;
}

async function cacheNode(
  policy: string,
  mebibytes = MEBIBYTES,
): Promise<Server & { redisPort: number }> {
  const redisPort = freePort();
  const ports = ["--redis-port", `${redisPort}`, "--peer", `127.0.0.1:${freePort()}`];
  const server = await startHutch([
    ...[...ports, "--redis-buckets", "cache", "--log-level", "error"],
  ]);
  const cache = { bytesMax: mebibytes * 1024 * 1024, policy };
  const sent = { method: "PUT", body: JSON.stringify({ cache }) };
  const made = await fetch(`${server.url}/v1/buckets/cache`, sent);
  if (!made.ok) throw new Error(`the cache was not made: ${await made.text()}`);
  return { ...server, redisPort };
}

const hutch = (policy: string): Side => ({
  name: `hutch ${policy}`,
  async connect() {
    const server = await cacheNode(policy);
    return { client: await redisClient(server.redisPort), stop: server.stop };
  },
});
const redisOptions = (policy: string): string[] => [
  ...["--appendonly", "no", "--maxmemory", `${MEBIBYTES}mb`],
  ...["--maxmemory-policy", `allkeys-${policy}`],
];
const redis = (policy: string): Side => ({
  name: `Redis ${policy}`,
  async connect() {
    const server = await startRedis(false, redisOptions(policy));
    return { client: await redisClient(server.port), stop: server.stop };
  },
});
const memcached: Side = {
  name: "memcached",
  async connect() {
    const server = await startMemcached(MEBIBYTES);
    return { client: await memcachedClient(server.port), stop: server.stop };
  },
};

/** In percent; the first half only fills it. */
async function hitsOf(side: Side, choose: KeyChoice): Promise<number> {
  const { client, stop } = await side.connect();
  let hits = 0;
  for (let done = 0; done < REQUESTS; done += BATCH) {
    const keys = Array.from({ length: BATCH }, choose);
    const found = await client.read(keys.map(String));
    if (done >= REQUESTS / 2) hits += found.filter((isThere) => isThere).length;
    const missing = keys.filter((_, index) => !found[index]);
    if (missing.length > 0) await client.write(missing.map((key) => [`${key}`, valueOf(key)]));
  }
  client.close();
  await stop();
  return (100 * hits) / (REQUESTS / 2);
}

async function printHits(): Promise<void> {
  const sides = [hutch("lru"), redis("lru"), hutch("lfu"), redis("lfu"), memcached];
  const rows: Record<string, string>[] = [];
  for (const [trace, make] of Object.entries(TRACES)) {
    const row: Record<string, string> = { "hits, %": trace };
    for (const side of sides) row[side.name] = (await hitsOf(side, make())).toFixed(1);
    rows.push(row);
  }
  printTable(`${MEBIBYTES} MiB each (goal: at most one point below Redis)`, rows);
}

const RATE_SECONDS = 5;

async function printRates(): Promise<void> {
  const own = await cacheNode("lru");
  const theirs = await startRedis(false, redisOptions("lru"));
  const rounds: Record<"get" | "set", RatePair[]> = { set: [], get: [] };
  // redis-benchmark counts requests, so each run gets as many as the best rate so far answers in a round's time.
  let bestRate = 10_000;
  for (let round = -1; round < ROUNDS; round++)
    for (const test of ["set", "get"] as const) {
      const requests = Math.ceil(bestRate * RATE_SECONDS);
      const rate = (port: number): Promise<number> =>
        redisBenchmark({ port }, test, 64, requests, false);
      const pair: RatePair = [await rate(own.redisPort), await rate(theirs.port)];
      bestRate = Math.max(bestRate, ...pair);
      if (round >= 0) rounds[test].push(pair);
    }
  await own.stop();
  await theirs.stop();
  const rows = Object.entries(rounds).map(([test, pairs]) =>
    medianRow(test.toUpperCase(), pairs, "Redis, no persistence"),
  );
  printRatios("a cache on one node, 64 connections", rows);
}

const DURABLE_RATE = 500;
const CACHE_RATE = 1500;
const SECONDS = 4;

/** Sends at a steady rate, and counts from when each was due. */
async function steady(rate: number, send: (index: number) => Promise<Response>): Promise<number[]> {
  const latencies: number[] = [];
  const pending: Promise<unknown>[] = [];
  const startedMs = performance.now();
  const one = async (index: number): Promise<void> => {
    const answer = await send(index);
    await answer.arrayBuffer();
    if (answer.status >= 500) throw new Error(`it was answered with ${answer.status}`);
    latencies.push(performance.now() - startedMs - (index * 1000) / rate);
  };
  for (let index = 0; index < rate * SECONDS;) {
    const due = Math.min(rate * SECONDS, ((performance.now() - startedMs) * rate) / 1000);
    for (; index < due; index++) pending.push(one(index));
    await Bun.sleep(1);
  }
  await Promise.all(pending);
  return latencies.toSorted((a, b) => a - b);
}

async function printBeside(): Promise<void> {
  const put = (body: string) => ({ method: "PUT", body });
  const sides = {
    "with room": await cacheNode("lru", 200),
    evicting: await cacheNode("lru", 1),
  };
  const p99s: Record<string, number[]> = {};
  for (let round = -1; round < ROUNDS; round++)
    for (const [name, { url }] of Object.entries(sides)) {
      const durable = steady(DURABLE_RATE, (i) =>
        fetch(`${url}/v1/kv/kept/${i % 1000}`, i % 2 === 0 ? put(TEXT) : {}),
      );
      await steady(CACHE_RATE, (i) => fetch(`${url}/v1/kv/cache/${round}-${i}`, put(TEXT)));
      const latencies = await durable;
      if (round >= 0) (p99s[name] ??= []).push(latencies[Math.floor(latencies.length * 0.99)]!);
    }
  for (const server of Object.values(sides)) await server.stop();
  const median = (name: string): number => medianBy(p99s[name]!, (ms) => ms);
  const ratio = median("evicting") / median("with room");
  printTable(
    `a durable bucket at ${DURABLE_RATE}/s beside ${perSecond(CACHE_RATE)} cache writes/s: p99 in ms, ${ratio.toFixed(2)}x (goal: at most 1.1x)`,
    Object.entries(p99s).map(([cache, all]) => ({
      "the cache is": cache,
      p99: inMs(median(cache)),
      rounds: `${inMs(Math.min(...all))} to ${inMs(Math.max(...all))}`,
    })),
  );
}

const PARTS = { hits: printHits, rates: printRates, beside: printBeside };
for (const [name, print] of Object.entries(PARTS))
  if (values.only === "" || values.only === name) await print();
process.exit(0);
