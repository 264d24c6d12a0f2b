/**
 * YCSB's core workloads over REST against three nodes: bun bench/ycsb.ts [--quick] [--seconds 5 --rounds 5 --records 100000 --connections 64 --nodes 3]
 *
 *   A  50 % reads, 50 % updates             zipfian       session store
 *   B  95 % reads,  5 % updates             zipfian       photo tags
 *   C 100 % reads                           zipfian       profile cache
 *   F  50 % reads, 50 % read-modify-write   zipfian       user records
 *   D  95 % reads,  5 % inserts             latest        status updates
 *
 * In YCSB's own order: D comes last because it adds records. E is left out: it is short scans. Records have 1,000 bytes as one value
 * (YCSB: ten fields of 100); an update writes the whole value. As in YCSB, a read-modify-write is a read, then a blind write, and its latency is
 * that of both. QUORUM reads and durable QUORUM writes, connections spread over all nodes; each figure is the median of the rounds.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { startHutchCluster } from "./support/clusters.ts";
import { latencyCells, perSecond, printTable, rangeText } from "./support/figures.ts";
import { type KeyChoice, latest, scrambledZipfian } from "../src/load/key-choice.ts";
import { LatencyHistogram } from "../src/load/latency-histogram.ts";
import type { Tally } from "../src/load/tally.ts";
import { eachKeyOnce, KeySpace, mixed, type Shares } from "../src/load/workload.ts";
import { runLoad, runThrough } from "./support/run-load.ts";

const { values: options } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    seconds: { type: "string" },
    rounds: { type: "string" },
    records: { type: "string" },
    connections: { type: "string", default: "64" },
    nodes: { type: "string", default: "3" },
  },
});
const SECONDS = Number(options.seconds ?? (options.quick ? 1 : 5));
const ROUNDS = Number(options.rounds ?? (options.quick ? 1 : 5));
const RECORDS = Number(options.records ?? (options.quick ? 10_000 : 100_000));
const CONNECTIONS = Number(options.connections);
const NODES = Number(options.nodes);
const VALUE_BYTES = 1000;
/** Before each round, for its new connections. */
const WARMUP_SECONDS = 0.2;
/** For each workload before the first round. Loading the records has warmed up the writes. */
const COMPILE_SECONDS = Math.min(1, SECONDS);

interface CoreWorkload {
  readonly name: string;
  readonly what: string;
  readonly shares: Shares;
  readonly choose: KeyChoice;
}

const prng = new Prng("bench/ycsb");
const keys = new KeySpace(RECORDS);
const zipfian = scrambledZipfian(prng.fork("zipfian"), RECORDS);
const newest = latest(prng.fork("latest"), () => keys.count);

const WORKLOADS: readonly CoreWorkload[] = [
  { name: "A", what: "50 read, 50 update", shares: { read: 0.5, write: 0.5 }, choose: zipfian },
  { name: "B", what: "95 read, 5 update", shares: { read: 0.95, write: 0.05 }, choose: zipfian },
  { name: "C", what: "100 read", shares: { read: 1 }, choose: zipfian },
  { name: "F", what: "50 read, 50 modify", shares: { read: 0.5, modify: 0.5 }, choose: zipfian },
  { name: "D", what: "95 read, 5 insert", shares: { read: 0.95, insert: 0.05 }, choose: newest },
];

const cluster = await startHutchCluster(NODES);
const protocol = cluster.protocol(VALUE_BYTES);

async function run({ name, shares, choose }: CoreWorkload, seconds: number): Promise<Tally> {
  const tally = await runLoad(
    {
      targets: cluster.targets,
      protocol,
      workload: mixed(prng.fork(name), shares, choose, keys),
      connections: CONNECTIONS,
    },
    { seconds, warmupSeconds: WARMUP_SECONDS },
  );
  console.log(
    `${name}: ${perSecond(tally.rate)}/s, generator ${tally.generatorCores.toFixed(2)} cores${tally.problemText()}`,
  );
  if (tally.failed > 0) process.exitCode = 1;
  return tally;
}

function row({ name, what }: CoreWorkload, tallies: readonly Tally[]): object {
  return {
    workload: name,
    "%": what,
    "operations/s": rangeText(
      tallies.map(({ rate }) => rate),
      perSecond,
    ),
    "not right": tallies.reduce((sum, { failed }) => sum + failed, 0),
  };
}

function othersOf({ latencies: { write, insert, modify } }: Tally): LatencyHistogram {
  const all = new LatencyHistogram();
  for (const histogram of [write, insert, modify]) all.add(histogram);
  return all;
}

function latencyRows({ name, shares }: CoreWorkload, tallies: readonly Tally[]): object[] {
  const reads = tallies.map(({ latencies }) => latencies.read);
  const rows = [{ workload: name, of: "reads", ...latencyCells(reads) }];
  if (shares.read === 1) return rows;
  return [...rows, { workload: name, of: "others", ...latencyCells(tallies.map(othersOf)) }];
}

const filled = await runThrough({
  targets: cluster.targets,
  protocol,
  workload: eachKeyOnce("write", RECORDS),
  connections: CONNECTIONS,
});
console.log(`load: ${RECORDS} records, ${perSecond(filled.rate)}/s`);

for (const workload of WORKLOADS) await run(workload, COMPILE_SECONDS);
const results = new Map<CoreWorkload, Tally[]>(WORKLOADS.map((workload) => [workload, []]));
for (let round = 0; round < ROUNDS; round++)
  for (const [workload, tallies] of results) tallies.push(await run(workload, SECONDS));

printTable(
  `YCSB, ${NODES} nodes, ${RECORDS.toLocaleString("en")} records of ${VALUE_BYTES} bytes, ${CONNECTIONS} connections, median of ${ROUNDS} rounds of ${SECONDS} s`,
  [...results].map(([workload, tallies]) => row(workload, tallies)),
);
printTable(
  "latency",
  [...results].flatMap(([workload, tallies]) => latencyRows(workload, tallies)),
);
await cluster.stop();
process.exit();
