/**
 * YCSB's core workloads over REST against three nodes: bun run bench ycsb [--quick] [--seconds 5 --rounds 5 --records 100000 --connections 64 --nodes 3]
 *
 *   A  50 % reads, 50 % updates             zipfian       session store
 *   B  95 % reads,  5 % updates             zipfian       photo tags
 *   C 100 % reads                           zipfian       profile cache
 *   F  50 % reads, 50 % read-modify-write   zipfian       user records
 *   D  95 % reads,  5 % inserts             latest        status updates
 *
 * Only D adds records, which the others do not read. E is left out: it is short scans. Records have 1,000 bytes as one value
 * (YCSB: ten fields of 100); an update writes the whole value. As in YCSB, a read-modify-write is a read, then a blind write, and its latency is
 * that of both. QUORUM reads and durable QUORUM writes, connections spread over all nodes; each figure is the median of the rounds.
 */
import { Prng } from "../../src/base/prng.ts";
import { startHutchCluster } from "../support/clusters.ts";
import { latencyCells, perSecond, printTable, rangeText } from "../support/figures.ts";
import { latest, scrambledZipfian } from "../../src/load/key-choice.ts";
import { LatencyHistogram } from "../../src/load/latency-histogram.ts";
import type { Tally } from "../../src/load/tally.ts";
import { eachKeyOnce, KeySpace, mixed, type Shares } from "../../src/load/workload.ts";
import { runLoad, runThrough } from "../support/run-load.ts";
import type { Driver, Suite } from "../support/driver.ts";

const VALUE_BYTES = 1000;
/** Before each round, for its new connections. */
const WARMUP_SECONDS = 0.2;

interface CoreWorkload {
  readonly name: string;
  readonly what: string;
  readonly shares: Shares;
  readonly choice: "zipfian" | "latest";
}

const prng = new Prng("bench/ycsb");

const WORKLOADS: readonly CoreWorkload[] = [
  { name: "A", what: "50 read, 50 update", shares: { read: 0.5, write: 0.5 }, choice: "zipfian" },
  { name: "B", what: "95 read, 5 update", shares: { read: 0.95, write: 0.05 }, choice: "zipfian" },
  { name: "C", what: "100 read", shares: { read: 1 }, choice: "zipfian" },
  { name: "F", what: "50 read, 50 modify", shares: { read: 0.5, modify: 0.5 }, choice: "zipfian" },
  { name: "D", what: "95 read, 5 insert", shares: { read: 0.95, insert: 0.05 }, choice: "latest" },
];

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

async function measure(driver: Driver): Promise<void> {
  const [recordCount, connections] = [driver.count("records"), driver.count("connections")];
  const keys = new KeySpace(recordCount);
  const choices = {
    zipfian: scrambledZipfian(prng.fork("zipfian"), recordCount),
    latest: latest(prng.fork("latest"), () => keys.count),
  };
  const { targets, protocol } = await startHutchCluster(driver.count("nodes"));
  const load = { targets, protocol: protocol(VALUE_BYTES), connections };
  const filled = await runThrough({ ...load, workload: eachKeyOnce("write", recordCount) });
  console.log(`load: ${recordCount} records, ${perSecond(filled.rate)}/s`);

  const run = async ({ name, shares, choice }: CoreWorkload, seconds: number): Promise<Tally> => {
    const workload = mixed(prng.fork(name), shares, choices[choice], keys);
    const tally = await runLoad({ ...load, workload }, { seconds, warmupSeconds: WARMUP_SECONDS });
    console.log(
      `${name}: ${perSecond(tally.rate)}/s, generator ${tally.generatorCores.toFixed(2)} cores`,
    );
    return driver.checked(name, tally);
  };
  const workloads = WORKLOADS.filter(({ name }) => driver.wants(name));
  await driver.warmUp(workloads, run);
  const results = [...(await driver.inRounds(workloads, run))];
  driver.print(
    `YCSB, ${targets.length} nodes, ${recordCount} records of ${VALUE_BYTES} bytes, ${connections} connections`,
    results.map(([workload, tallies]) => row(workload, tallies)),
  );
  printTable(
    "latency",
    results.flatMap(([workload, tallies]) => latencyRows(workload, tallies)),
  );
}

export const suite: Suite = {
  rows: WORKLOADS.map(({ name }) => name),
  // Loading the records has warmed up the writes.
  defaults: { warmup: 1, records: 100_000, connections: 64, nodes: 3 },
  quick: { records: 10_000 },
  measure,
};
