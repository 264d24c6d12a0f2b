/**
 * The port for clients of Redis beside redis-server: bun bench/redis.ts [--only "16 in a pipeline"] [--rounds 5] [--seconds 5] [--connections 64]
 *
 * `--only` selects the rows whose names contain the text. redis-benchmark counts requests and not time, so a round repeats it until
 * its runs add up to `--seconds`.
 *
 * Both acknowledge a write when it is on the disk (`appendfsync always`). The same load goes to one and then to the other, each first in every other round; a ratio is
 * the median of the rounds' ratios, with the lowest and the highest. INCR of one key is also set beside the PUTs that the same node takes over HTTP.
 */
import { parseArgs } from "node:util";
import { redisBenchmark, wrk } from "./support/load.ts";
import { type RatePair, medianRow, printRatios } from "./support/ratios.ts";
import { freePort } from "../test/harness/free-port.ts";
import { startHutch, startRedis } from "./support/servers.ts";
import { ROUND_OPTIONS } from "./support/timed-rounds.ts";

if (Bun.which("redis-server") === null || Bun.which("redis-benchmark") === null) {
  console.log("redis-server is not installed: there is nothing to measure beside");
  process.exit(0);
}

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    ...ROUND_OPTIONS,
    connections: { type: "string", default: "64" },
  },
});
const ROUNDS = Number(values.rounds);
const CONNECTIONS = Number(values.connections);
const SECONDS = Number(values.seconds);
/** The JIT compiler needs so much load, which the rows share. */
const WARMUP_SECONDS = Math.min(7, SECONDS * 2);
/** A run aims at this share of the time that is left, so that a slow run does not prolong the round much. */
const RUN_SHARE = 0.7;
const RUN_SECONDS_MIN = 0.15;

interface RedisLoad {
  readonly what: string;
  readonly test: "get" | "set" | "incr";
  /** Of the first run, whose rate is not known. */
  readonly requests: number;
  readonly connections: number;
  readonly pipeline: number;
  /** Of the rate of redis-server. */
  readonly goal?: number;
}

const many = { connections: CONNECTIONS, pipeline: 1 } as const;
const pipelined = { connections: CONNECTIONS, pipeline: 16, goal: 0.4 } as const;
const COUNTING: RedisLoad = { what: "INCR of one key", test: "incr", requests: 10_000, ...many };
const LOADS: readonly RedisLoad[] = [
  { what: "SET", test: "set", requests: 10_000, ...many, goal: 0.7 },
  { what: "GET", test: "get", requests: 30_000, ...many, goal: 0.7 },
  { what: "SET, 16 in a pipeline", test: "set", requests: 30_000, ...pipelined },
  { what: "GET, 16 in a pipeline", test: "get", requests: 100_000, ...pipelined },
  COUNTING,
  {
    what: "INCR of one key, 1,000 in a pipeline",
    test: "incr",
    requests: 50_000,
    connections: 1,
    pipeline: 1000,
  },
];

const selected = LOADS.filter(({ what }) => what.includes(values.only));
if (selected.length === 0) {
  const names = LOADS.map(({ what }) => `"${what}"`).join(", ");
  throw new Error(`Cannot select "${values.only}": want a part of one of ${names}`);
}

const redisPort = freePort();
const hutch = await startHutch([
  "--redis-port",
  String(redisPort),
  "--peer",
  `127.0.0.1:${freePort()}`,
]);
const redis = await startRedis(false);

// A GET finds its key, also where no row of SET is selected.
for (const port of [redisPort, redis.port])
  await redisBenchmark({ port }, "set", CONNECTIONS, 60_000, false, 16);

/** By port and row. */
const lastRates = new Map<string, number>();

async function rateOf(port: number, load: RedisLoad, seconds: number): Promise<number> {
  const { what, test, connections, pipeline } = load;
  let [answered, spent] = [0, 0];
  do {
    const last = lastRates.get(`${port} ${what}`);
    const aim = Math.max(RUN_SECONDS_MIN, (seconds - spent) * RUN_SHARE);
    const wanted = last === undefined ? load.requests : last * aim;
    const requests = Math.ceil(wanted / pipeline) * pipeline;
    const rate = await redisBenchmark({ port }, test, connections, requests, false, pipeline);
    lastRates.set(`${port} ${what}`, rate);
    answered += requests;
    spent += requests / rate;
  } while (spent < seconds);
  return answered / spent;
}

async function inTurn(load: RedisLoad, seconds: number, isOwnFirst: boolean): Promise<RatePair> {
  const rateAt = (port: number): Promise<number> => rateOf(port, load, seconds);
  if (isOwnFirst) return [await rateAt(redisPort), await rateAt(redis.port)];
  const theirs = await rateAt(redis.port);
  return [await rateAt(redisPort), theirs];
}

async function putRate(seconds: number): Promise<number> {
  const load = { method: "PUT", keyCount: 10_000, valueBytes: 100, isPinned: false } as const;
  const { rate, errors } = await wrk(hutch, {
    ...load,
    connections: CONNECTIONS,
    seconds: Math.ceil(seconds),
  });
  if (errors > 0) throw new Error(`${errors} PUTs were answered with errors`);
  return rate;
}

const rounds = new Map<RedisLoad, RatePair[]>(selected.map((load) => [load, []]));
const besidePuts: RatePair[] = [];
for (const load of selected) {
  await rateOf(redisPort, load, WARMUP_SECONDS / selected.length);
  await rateOf(redis.port, load, 0);
  if (load === COUNTING) await putRate(WARMUP_SECONDS / 2);
}
for (let round = 0; round < ROUNDS; round++)
  for (const [load, pairs] of rounds) {
    const pair = await inTurn(load, SECONDS, round % 2 === 0);
    pairs.push(pair);
    if (load === COUNTING) besidePuts.push([pair[0], await putRate(SECONDS)]);
  }
await hutch.stop();
await redis.stop();

printRatios(
  `one node on the port for Redis, ${CONNECTIONS} connections, ${ROUNDS} rounds of ${SECONDS} s`,
  [
    ...[...rounds].map(([{ what, goal }, pairs]) =>
      medianRow(what, pairs, "redis-server, appendfsync always", goal),
    ),
    ...(rounds.has(COUNTING) ? [medianRow(COUNTING.what, besidePuts, "PUT over HTTP", 0.5)] : []),
  ],
);
