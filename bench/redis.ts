/**
 * The port for clients of Redis beside redis-server: bun bench/redis.ts [--only "16 in a pipeline"] [--rounds 5] [--seconds 5] [--connections 64]
 *
 * `--only` selects the rows whose names contain the text. redis-benchmark counts requests and not time, so a round repeats it until
 * its runs add up to `--seconds`.
 *
 * Both acknowledge a write when it is on the disk (`appendfsync always`). The same load goes to an ordinary bucket, a
 * strong bucket and Redis, in reverse order in every other round. A ratio is the median of the rounds' ratios, with the
 * lowest and the highest. INCR of one ordinary key is also set beside the PUTs that the same node takes over HTTP.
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

/** The buckets, in the order of their databases. */
const KINDS = ["ordinary", "strong"] as const;

interface Database {
  readonly port: number;
  readonly database: number;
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
  "--redis-buckets",
  KINDS.join(),
  "--peer",
  `127.0.0.1:${freePort()}`,
]);
const redis = await startRedis(false);
for (const kind of KINDS) {
  const body = JSON.stringify({ strong: kind === "strong" });
  const made = await fetch(`${hutch.url}/v1/buckets/${kind}`, { method: "PUT", body });
  if (!made.ok) throw new Error(`Cannot make the ${kind} bucket: ${await made.text()}`);
}
const buckets = KINDS.map((_, database): Database => ({ port: redisPort, database }));
const peer: Database = { port: redis.port, database: 0 };
const databases = [...buckets, peer];

// A GET finds its key, also where no row of SET is selected.
for (const database of databases)
  await redisBenchmark(database, "set", CONNECTIONS, 60_000, false, 16);

/** By database and row. */
const lastRates = new Map<string, number>();

async function rateOf(target: Database, load: RedisLoad, seconds: number): Promise<number> {
  const { what, test, connections, pipeline } = load;
  const name = `${target.port} ${target.database} ${what}`;
  let [answered, spent] = [0, 0];
  do {
    const last = lastRates.get(name);
    const aim = Math.max(RUN_SECONDS_MIN, (seconds - spent) * RUN_SHARE);
    const wanted = last === undefined ? load.requests : last * aim;
    const requests = Math.ceil(wanted / pipeline) * pipeline;
    const rate = await redisBenchmark(target, test, connections, requests, false, pipeline);
    lastRates.set(name, rate);
    answered += requests;
    spent += requests / rate;
  } while (spent < seconds);
  return answered / spent;
}

/** Returns the rates in the order of `databases`. */
async function inTurn(load: RedisLoad, seconds: number, isOwnFirst: boolean): Promise<number[]> {
  const rates: number[] = [];
  for (const database of isOwnFirst ? databases : databases.toReversed())
    rates.push(await rateOf(database, load, seconds));
  return isOwnFirst ? rates : rates.toReversed();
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

const rounds = new Map<RedisLoad, number[][]>(selected.map((load) => [load, []]));
const besidePuts: RatePair[] = [];
for (const load of selected) {
  for (const bucket of buckets) await rateOf(bucket, load, WARMUP_SECONDS / selected.length);
  await rateOf(peer, load, 0);
  if (load === COUNTING) await putRate(WARMUP_SECONDS / 2);
}
for (let round = 0; round < ROUNDS; round++)
  for (const [load, results] of rounds) {
    const rates = await inTurn(load, SECONDS, round % 2 === 0);
    results.push(rates);
    if (load === COUNTING) besidePuts.push([rates[0]!, await putRate(SECONDS)]);
  }
await hutch.stop();
await redis.stop();

printRatios(
  `one node on the port for Redis, ${CONNECTIONS} connections, ${ROUNDS} rounds of ${SECONDS} s`,
  [
    ...[...rounds].flatMap(([{ what, goal }, results]) =>
      KINDS.map((kind, index) => {
        const pairs = results.map((rates): RatePair => [rates[index]!, rates.at(-1)!]);
        const ownGoal = kind === "ordinary" ? goal : undefined;
        return medianRow(`${what}, ${kind}`, pairs, "redis-server, appendfsync always", ownGoal);
      }),
    ),
    ...(rounds.has(COUNTING) ? [medianRow(COUNTING.what, besidePuts, "PUT over HTTP", 0.5)] : []),
  ],
);
