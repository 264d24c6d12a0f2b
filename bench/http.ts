/**
 * One node over HTTP against a bare Hono handler and Redis: bun bench/http.ts [--only random|hot|put] [--seconds 5] [--rounds 5] [--connections 64] [--keys 100000] [--warmup 8]
 *
 * GET: one core; the server has core 0, the load generator core 1; keys of 100 bytes in tables. PUT: acknowledged after fdatasync for all three, cores as the system
 * gives them. Each pair is measured one after the other, several times in turn; the ratio is the median of the rounds' ratios, because this kind of
 * machine changes its speed from minute to minute.
 */
import { parseArgs } from "node:util";
import { fill, redisBenchmark, wrk } from "./support/load.ts";
import type { HttpLoad } from "./support/load.ts";
import { medianRow, printRatios } from "./support/ratios.ts";
import type { RatioRow } from "./support/ratios.ts";
import { PINNED, startBareHono, startHutch, startRedis } from "./support/servers.ts";
import { freePort } from "../test/harness/free-port.ts";
import type { Server } from "./support/servers.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    seconds: { type: "string", default: "5" },
    connections: { type: "string", default: "64" },
    rounds: { type: "string", default: "5" },
    keys: { type: "string", default: "100000" },
    /** Seconds of load before anything counts: the runtime compiles the code while it runs. */
    warmup: { type: "string", default: "8" },
  },
});
const KEYS = Number(values.keys);
const HAS_REDIS = Bun.which("redis-server") !== null && Bun.which("redis-benchmark") !== null;
const VALUE_BYTES = 100;
const ROUNDS = Number(values.rounds);
const connections = Number(values.connections);

interface Round {
  readonly own: number;
  readonly bare: number;
  readonly redis: number;
}

async function prepared(
  isPinned: boolean,
): Promise<{ hutch: Server; bare: Server; redis: Server | undefined }> {
  const hutch = await startHutch(["--peer", `127.0.0.1:${freePort()}`], isPinned);
  await fill(hutch, KEYS, VALUE_BYTES);
  await fetch(`${hutch.url}/v1/admin/flush`, { method: "POST" });
  await Bun.sleep(1000);
  const sample = await fetch(`${hutch.url}/v1/kv/bench/key-1`);
  const body = await sample.text();
  const headers = Object.fromEntries(
    [...sample.headers].filter(([name]) => !["date", "content-length"].includes(name)),
  );
  const bare = await startBareHono(headers, body, isPinned);
  return { hutch, bare, redis: HAS_REDIS ? await startRedis(isPinned) : undefined };
}

/** @param keyCount so many of the stored keys are asked for */
async function measure(
  method: "GET" | "PUT",
  isPinned: boolean,
  keyCount = KEYS,
): Promise<Round[]> {
  const { hutch, bare, redis } = await prepared(isPinned);
  const load: HttpLoad = {
    method,
    keyCount,
    connections,
    seconds: Number(values.seconds),
    valueBytes: VALUE_BYTES,
    isPinned,
  };
  for (const server of [bare, hutch])
    await wrk(server, { ...load, seconds: Number(values.warmup) });
  const rounds: Round[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const bareResult = await wrk(bare, load);
    const own = await wrk(hutch, load);
    const redisRate =
      redis === undefined
        ? 0
        : await redisBenchmark(
            redis,
            method === "GET" ? "get" : "set",
            connections,
            50_000,
            isPinned,
          );
    const errors = own.errors + bareResult.errors;
    console.log(
      `${method}: hutch ${Math.round(own.rate)}/s (p50 ${own.p50Ms.toFixed(2)} p99 ${own.p99Ms.toFixed(2)} ms) · bare ${Math.round(bareResult.rate)}/s · redis ${Math.round(redisRate)}/s${errors > 0 ? ` · ${errors} ERRORS` : ""}`,
    );
    rounds.push({ own: own.rate, bare: bareResult.rate, redis: redisRate });
  }
  for (const server of [hutch, bare, redis]) await server?.stop();
  return rounds;
}

/** No row for a load that was not selected. */
function rowsOf(
  what: string,
  rounds: readonly Round[],
  peer: "bare" | "redis",
  name: string,
  goal: number,
): RatioRow[] {
  const pairs = rounds.map((round) => [round.own, round[peer]] as const);
  return pairs.length === 0 ? [] : [medianRow(what, pairs, name, goal)];
}

const LOADS = ["random", "hot", "put"] as const;
if (values.only !== undefined && !LOADS.some((load) => load === values.only))
  throw new Error(`Cannot select "${values.only}": want one of ${LOADS.join(", ")}`);
const isSelected = (load: (typeof LOADS)[number]): boolean => (values.only ?? load) === load;

const gets = isSelected("random") ? await measure("GET", true) : [];
const hotGets = isSelected("hot") ? await measure("GET", true, 1) : [];
const puts = isSelected("put") ? await measure("PUT", false) : [];
const rows = [
  ...rowsOf("GET, one core", gets, "bare", "bare Hono, same bytes", 0.65),
  ...rowsOf("GET of one hot key", hotGets, "bare", "bare Hono, same bytes", 0.85),
  ...rowsOf("durable PUT", puts, "bare", "bare Hono, group fsync", 0.85),
];
if (HAS_REDIS)
  rows.push(
    ...rowsOf("GET, one core", gets, "redis", "redis GET, unpipelined", 1),
    ...rowsOf("durable PUT", puts, "redis", "redis appendfsync always", 1),
  );
else console.log("redis-server is not installed: its rows are left out");
printRatios(
  `one node over HTTP, ${connections} connections${PINNED ? "" : " (taskset is missing: GET is not pinned)"}`,
  rows,
);
