/**
 * Three nodes: bun run bench cluster [--quick] [--only rates,traffic,keyed] [--seconds 5 --rounds 5 --keys 100000 --nodes 3 --routes "all nodes"]
 *
 *   rates     durable QUORUM PUTs and QUORUM GETs of 100 bytes at 16, 64 and 128 connections, through one node and
 *             through all; then the latency in an open loop at a third of the highest rate
 *   keyed     PUTs with an `Idempotency-Key`, and those of `hutch/client`, beside plain PUTs
 *   traffic   the messages and bytes between the nodes for one operation
 *
 * `bench reference` compares the rates with other stores.
 */
import { Prng } from "../../src/base/prng.ts";
import { type Cluster, startHutchCluster } from "../support/clusters.ts";
import {
  latencyCells,
  latencyText,
  median,
  perSecond,
  printTable,
  rangeText,
} from "../support/figures.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { keyedWriteRows } from "../support/keyed-writes.ts";
import { markTraffic, trafficPerOperation } from "../support/peer-traffic.ts";
import type { LoadOptions } from "../../src/load/load-generator.ts";
import type { Tally } from "../../src/load/tally.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { only, runLoad, runThrough } from "../support/run-load.ts";
import { positive, selected } from "../support/options.ts";
import type { Driver, Suite } from "../support/driver.ts";

const VALUE_BYTES = 100;
const WARMUP_SECONDS = 0.5;
/** Between two runs, for what the last one left to do. */
const SETTLE_MS = 500;
const GOAL_CONNECTIONS = 64;
const KEYED_GOAL = 0.9;
const P99_GOAL_MS = 10;
const METHODS = ["write", "read"] as const;
const ROUTES = ["one node", "all nodes"] as const;

type Method = (typeof METHODS)[number];
type Route = (typeof ROUTES)[number];

const NAMES: Readonly<Record<Method, string>> = { write: "QUORUM PUT", read: "QUORUM GET" };

interface Bench {
  readonly driver: Driver;
  readonly cluster: Cluster;
  readonly keyCount: number;
  readonly routes: readonly Route[];
  readonly connections: readonly number[];
}

interface Cell {
  readonly method: Method;
  readonly route: Route;
  readonly connections: number;
  /** Of an open loop. */
  readonly ratePerSecond?: number;
}

const prng = new Prng("bench/cluster");

async function run(bench: Bench, cell: Cell): Promise<Tally> {
  const { ratePerSecond } = cell;
  await Bun.sleep(SETTLE_MS);
  const tally = await runLoad(
    {
      ...loadOf(bench, cell.method),
      targets:
        cell.route === "one node" ? bench.cluster.targets.slice(0, 1) : bench.cluster.targets,
      connections: cell.connections,
      ...(ratePerSecond === undefined ? {} : { ratePerSecond }),
    },
    { seconds: bench.driver.seconds, warmupSeconds: WARMUP_SECONDS },
  );
  const what = `${NAMES[cell.method]}, ${cell.route}, ${cell.connections} connections`;
  const pace = ratePerSecond === undefined ? "" : ` paced at ${perSecond(ratePerSecond)}/s,`;
  console.log(
    `${what}:${pace} ${perSecond(tally.rate)}/s, ${latencyText(tally.latency())} ms, generator ${tally.generatorCores.toFixed(2)} cores`,
  );
  return bench.driver.checked(what, tally);
}

function loadOf(bench: Bench, method: Method): LoadOptions {
  return {
    targets: bench.cluster.targets,
    protocol: bench.cluster.protocol(VALUE_BYTES),
    workload: only(method, uniform(prng, bench.keyCount)),
    connections: GOAL_CONNECTIONS,
  };
}

/** Prints one row for each cell. The cells take turns in each round. */
async function measure(
  bench: Bench,
  title: string,
  cells: readonly Cell[],
): Promise<Map<Cell, Tally[]>> {
  const results = await bench.driver.inRounds(cells, (cell) => run(bench, cell));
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
  bench.driver.print(title, rows);
  return results;
}

async function rates(bench: Bench): Promise<void> {
  await bench.driver.warmUp(METHODS, (method, seconds) =>
    runLoad(loadOf(bench, method), { seconds, warmupSeconds: 0 }),
  );
  const cells = METHODS.flatMap((method) =>
    bench.routes.flatMap((route) =>
      bench.connections.map((connections) => ({ method, route, connections })),
    ),
  );
  const results = await measure(bench, `closed loop, ${VALUE_BYTES} bytes`, cells);
  const route = bench.routes.at(-1)!;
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
  await measure(
    bench,
    `open loop at a third of the highest rate (goal: p99 of ${P99_GOAL_MS} ms)`,
    paced,
  );
}

async function keyed(bench: Bench): Promise<void> {
  const sizes = { keys: bench.keyCount, valueBytes: VALUE_BYTES, connections: GOAL_CONNECTIONS };
  bench.driver.print(
    `QUORUM PUT with Idempotency-Key, ${GOAL_CONNECTIONS} connections over all nodes (goal ${KEYED_GOAL} of PUT)`,
    await keyedWriteRows({
      hutch: bench.cluster,
      ...sizes,
      seconds: bench.driver.seconds,
      rounds: bench.driver.roundCount,
    }),
  );
}

async function traffic(bench: Bench): Promise<void> {
  const rows: object[] = [];
  for (const method of METHODS) {
    const before = await markTraffic(bench.cluster);
    const tally = await runLoad(loadOf(bench, method), {
      seconds: bench.driver.seconds,
      warmupSeconds: 0,
    });
    const figures = trafficPerOperation(before, await markTraffic(bench.cluster), tally);
    for (const [counter, figure] of Object.entries(figures))
      rows.push({
        what: NAMES[method],
        counter,
        "for one operation": figure.toFixed(figure < 10 ? 3 : 0),
      });
  }
  printTable("between the nodes, gossip included", rows);
}

/** The keyed writes come last, because `hutch/client` writes values that the reads would not accept. */
const ROWS = { rates, traffic, keyed };

export const suite: Suite = {
  rows: Object.keys(ROWS),
  defaults: {
    warmup: 15,
    connections: "16,64,128",
    keys: 100_000,
    routes: ROUTES.join(),
    nodes: 3,
  },
  quick: { connections: "64", keys: 1000 },
  async measure(driver) {
    const bench = {
      driver,
      keyCount: driver.count("keys"),
      routes: selected("routes", driver.text("routes"), ROUTES),
      connections: driver
        .text("connections")
        .split(",")
        .map((text) => positive("connections", text)),
      cluster: await startHutchCluster(driver.count("nodes")),
    };
    await runThrough({ ...loadOf(bench, "write"), workload: eachKeyOnce("write", bench.keyCount) });
    for (const [name, row] of Object.entries(ROWS)) if (driver.wants(name)) await row(bench);
  },
};
