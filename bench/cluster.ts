/**
 * Three nodes: bun bench/cluster.ts [--quick] [--only rates,traffic,keyed] [--seconds 5 --rounds 5 --keys 100000 --nodes 3 --routes "all nodes"]
 *
 *   rates     durable QUORUM PUTs and QUORUM GETs of 100 bytes at 16, 64 and 128 connections, through one node and
 *             through all; then the latency in an open loop at a third of the highest rate
 *   keyed     PUTs with an `Idempotency-Key`, and those of `hutch/client`, beside plain PUTs
 *   traffic   the messages and bytes between the nodes for one operation
 *
 * `bench/reference.ts` compares the rates with other stores.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { startHutchCluster } from "./support/clusters.ts";
import {
  latencyCells,
  latencyText,
  median,
  perSecond,
  printTable,
  rangeText,
} from "./support/figures.ts";
import { uniform } from "../src/load/key-choice.ts";
import { keyedWriteRows } from "./support/keyed-writes.ts";
import { markTraffic, trafficPerOperation } from "./support/peer-traffic.ts";
import type { LoadOptions } from "../src/load/load-generator.ts";
import type { Tally } from "../src/load/tally.ts";
import { eachKeyOnce } from "../src/load/workload.ts";
import { only, runLoad, runThrough } from "./support/run-load.ts";

const { values: options } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    only: { type: "string", default: "rates,traffic,keyed" },
    seconds: { type: "string" },
    rounds: { type: "string" },
    connections: { type: "string" },
    keys: { type: "string", default: "100000" },
    routes: { type: "string", default: "one node,all nodes" },
    nodes: { type: "string", default: "3" },
    warmup: { type: "string" },
  },
});
const SECONDS = Number(options.seconds ?? (options.quick ? 1 : 5));
const ROUNDS = Number(options.rounds ?? (options.quick ? 1 : 5));
const CONNECTIONS = (options.connections ?? (options.quick ? "64" : "16,64,128"))
  .split(",")
  .map(Number);
const KEYS = Number(options.keys);
const NODES = Number(options.nodes);
const VALUE_BYTES = 100;
const WARMUP_SECONDS = 0.5;
/** Of each method before its rates are measured, because the code is compiled while it runs. */
const COMPILE_SECONDS = Number(options.warmup ?? (options.quick ? 2 : 15));
/** Between two runs, for what the last one left to do. */
const SETTLE_MS = 500;
const GOAL_CONNECTIONS = 64;
const KEYED_GOAL = 0.9;
const P99_GOAL_MS = 10;
const METHODS = ["write", "read"] as const;
const ROUTES = (["one node", "all nodes"] as const).filter((route) =>
  options.routes.split(",").includes(route),
);

type Method = (typeof METHODS)[number];
type Route = (typeof ROUTES)[number];

const NAMES: Readonly<Record<Method, string>> = { write: "QUORUM PUT", read: "QUORUM GET" };

interface Cell {
  readonly method: Method;
  readonly route: Route;
  readonly connections: number;
  /** Of an open loop. */
  readonly ratePerSecond?: number;
}

const prng = new Prng("bench/cluster");

async function run(cell: Cell): Promise<Tally> {
  const { ratePerSecond } = cell;
  await Bun.sleep(SETTLE_MS);
  const tally = await runLoad(
    {
      ...loadOf(cell.method),
      targets: cell.route === "one node" ? cluster.targets.slice(0, 1) : cluster.targets,
      connections: cell.connections,
      ...(ratePerSecond === undefined ? {} : { ratePerSecond }),
    },
    { seconds: SECONDS, warmupSeconds: WARMUP_SECONDS },
  );
  const what = `${NAMES[cell.method]}, ${cell.route}, ${cell.connections} connections`;
  const pace = ratePerSecond === undefined ? "" : ` paced at ${perSecond(ratePerSecond)}/s,`;
  console.log(
    `${what}:${pace} ${perSecond(tally.rate)}/s, ${latencyText(tally.latency())} ms, generator ${tally.generatorCores.toFixed(2)} cores${tally.problemText()}`,
  );
  if (tally.failed > 0) process.exitCode = 1;
  return tally;
}

function loadOf(method: Method): LoadOptions {
  return {
    targets: cluster.targets,
    protocol: cluster.protocol(VALUE_BYTES),
    workload: only(method, uniform(prng, KEYS)),
    connections: GOAL_CONNECTIONS,
  };
}

/** Prints one row for each cell. The cells take turns in each round. */
async function measure(title: string, cells: readonly Cell[]): Promise<Map<Cell, Tally[]>> {
  const results = new Map(cells.map((cell) => [cell, [] as Tally[]]));
  for (let round = 0; round < ROUNDS; round++)
    for (const [cell, tallies] of results) tallies.push(await run(cell));
  const rows = [...results].map(([{ method, route, connections, ratePerSecond }, tallies]) => ({
    what: NAMES[method],
    through: route,
    connections,
    ...(ratePerSecond !== undefined && { "due/s": perSecond(ratePerSecond) }),
    "a second": rangeText(
      tallies.map(({ rate }) => rate),
      perSecond,
    ),
    ...latencyCells(tallies.map((tally) => tally.latency())),
  }));
  printTable(`${title}, median of ${ROUNDS} rounds of ${SECONDS} s`, rows);
  return results;
}

async function rates(): Promise<void> {
  for (const method of METHODS)
    await runLoad(loadOf(method), { seconds: COMPILE_SECONDS, warmupSeconds: 0 });
  const cells = METHODS.flatMap((method) =>
    ROUTES.flatMap((route) => CONNECTIONS.map((connections) => ({ method, route, connections }))),
  );
  const results = await measure(`closed loop, ${VALUE_BYTES} bytes`, cells);
  const route = ROUTES.at(-1)!;
  const paced = METHODS.map((method) => {
    const medians = [...results]
      .filter(([cell]) => cell.method === method && cell.route === route)
      .map(([, tallies]) => median(tallies.map(({ rate }) => rate)));
    return {
      method,
      route,
      connections: GOAL_CONNECTIONS,
      ratePerSecond: Math.max(...medians) / 3,
    };
  });
  await measure(`open loop at a third of the highest rate (goal: p99 of ${P99_GOAL_MS} ms)`, paced);
}

async function keyed(): Promise<void> {
  const sizes = { keys: KEYS, valueBytes: VALUE_BYTES, connections: GOAL_CONNECTIONS };
  printTable(
    `QUORUM PUT with Idempotency-Key, ${GOAL_CONNECTIONS} connections over all nodes, median of ${ROUNDS} rounds of ${SECONDS} s (goal ${KEYED_GOAL} of PUT)`,
    await keyedWriteRows({ hutch: cluster, ...sizes, seconds: SECONDS, rounds: ROUNDS }),
  );
}

async function traffic(): Promise<void> {
  const rows: object[] = [];
  for (const method of METHODS) {
    const before = await markTraffic(cluster);
    const tally = await runLoad(loadOf(method), { seconds: SECONDS, warmupSeconds: 0 });
    const figures = trafficPerOperation(before, await markTraffic(cluster), tally);
    for (const [counter, figure] of Object.entries(figures))
      rows.push({
        what: NAMES[method],
        counter,
        "for one operation": figure.toFixed(figure < 10 ? 3 : 0),
      });
  }
  printTable("between the nodes, gossip included", rows);
}

const PARTS = { rates, traffic, keyed };
const parts = options.only.split(",");
if (!parts.every((part) => part in PARTS))
  throw new Error(`Cannot select "${options.only}": want ${Object.keys(PARTS).join(", ")}`);
const cluster = await startHutchCluster(NODES);
await runThrough({ ...loadOf("write"), workload: eachKeyOnce("write", KEYS) });
// The keyed writes come last, because `hutch/client` writes values that the reads would not accept.
for (const [name, part] of Object.entries(PARTS)) if (parts.includes(name)) await part();
await cluster.stop();
process.exit();
