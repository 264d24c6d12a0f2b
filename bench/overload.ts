/**
 * Three nodes under three times the PUTs that they can take, beside three nodes of etcd:
 *
 *   bun run bench overload [--rounds 5] [--seconds 30] [--only hutch] [--checkout DIR]
 *
 * The capacity is the rate of a closed loop. Then an open loop sends three times that, from clients that give up after
 * 3 s, and falls to half of it. A quiet client writes to another bucket all the time. The nodes share one core and the
 * load generator has another, so that making the load takes nothing from them. The stores take turns, and each keeps
 * its cluster for all rounds.
 *
 * Last comes a closed loop with 3,000 connections to each node. As with `wrk`, a refused caller returns at once.
 *
 * The bench reports the rate and the p99 of the requests that succeed, unknown outcomes, the quiet client's p99 and the
 * time to recover. The capacity is measured with fewer requests in flight, so more than 100 % of it can succeed.
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import { Load } from "../src/load/load-generator.ts";
import { hutchProtocol } from "../src/load/protocol.ts";
import { Tally } from "../src/load/tally.ts";
import type { StoreCluster } from "./support/clusters.ts";
import { only, runLoad, throughputOf } from "./support/run-load.ts";
import { type Row, discard, printRounds, storesOf } from "./support/stores.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "30" },
    only: { type: "string" },
    checkout: { type: "string" },
  },
});
const VALUE_BYTES = 100;
const KEYS = 100_000;
const CAPACITY_CONNECTIONS = 64;
const CAPACITY_SECONDS = 5;
/** The JIT compiler takes ten seconds to warm up a new node, and discards code that has rested. */
const WARMUP_SECONDS = { first: 10, later: 3 };
const FLOOD_CONNECTIONS = 9000;
const PATIENCE_MS = 3000;
const QUIET_PER_SECOND = 50;
const RECOVERY_MS = 3000;
const AFTERWARDS_MS = 4000;

interface Round {
  readonly capacity: number;
  readonly cpuUs: number;
  /** The next four in per cent. */
  readonly offered: number;
  readonly goodput: number;
  readonly inDoubt: number;
  readonly quiet: number;
  readonly p99Ms: number;
  readonly quietP99Ms: number;
  readonly failedAfterwards: number;
  readonly leftService: number;
  /** In per cent. */
  readonly crowdGoodput: number;
}

const ROWS: readonly Row<keyof Round>[] = [
  ["capacity", "capacity, PUTs a second"],
  ["cpuUs", "the servers' CPU time for each, µs"],
  ["offered", "sent, % of the capacity"],
  ["goodput", "succeeded, % of the capacity", "80 or more"],
  ["inDoubt", "in doubt, % of those sent", "below 1"],
  ["p99Ms", "p99 of those that succeeded, ms"],
  ["quiet", "a quiet bucket: succeeded, %", "99 or more"],
  ["quietP99Ms", "a quiet bucket: p99, ms"],
  ["failedAfterwards", "failed from 3 s afterwards on", "0"],
  ["leftService", "nodes that were not ready at some time", "0"],
  ["crowdGoodput", "9,000 closed loops: succeeded, % of the capacity", "70 or more"],
];

function pin(pid: number, core: number): void {
  const { exitCode, stderr } = Bun.spawnSync(["taskset", "-a", "-cp", `${core}`, `${pid}`]);
  if (exitCode !== 0) throw new Error(`Cannot give process ${pid} a core: ${stderr.toString()}`);
}

/** Writes whose outcome the client does not know. A 503, a 429 or gRPC's RESOURCE_EXHAUSTED says that nothing was done. */
function inDoubtOf({ problems }: Tally): number {
  const doubts = [...problems].filter(
    ([name]) => !/^(503 (overloaded|unavailable)|429|gRPC status 8|not sent)/.test(name),
  );
  return doubts.reduce((sum, [, count]) => sum + count, 0);
}

/** Asks each node once a second; the result has those that have said that they are not ready, or nothing. */
function watchReadiness(cluster: StoreCluster): () => number {
  const left = new Set<number>();
  const look = (): void => {
    for (const index of cluster.targets.keys())
      void cluster.isReady(index).then((isReady) => isReady || left.add(index));
  };
  const timer = setInterval(look, 1000);
  return () => {
    clearInterval(timer);
    return left.size;
  };
}

async function rateOfCrowd(
  cluster: StoreCluster,
  options: Parameters<StoreCluster["load"]>[0],
): Promise<number> {
  const stretch = { warmupSeconds: WARMUP_SECONDS.later, seconds: Number(values.seconds) };
  const tally = await runLoad(cluster.load(options), stretch);
  console.log(
    `  ${cluster.name}, closed loops: ${tally.succeeded} succeeded${tally.problemText()}`,
  );
  return tally.rate;
}

async function flood(cluster: StoreCluster, warmupSeconds: number): Promise<Round> {
  const { targets } = cluster;
  const workload = only("write", uniform(new Prng("overload"), KEYS));
  const common = { targets, valueBytes: VALUE_BYTES, workload };
  const closed = { ...common, connections: CAPACITY_CONNECTIONS };
  await runLoad(cluster.load(closed), { warmupSeconds: 0, seconds: warmupSeconds });
  const { tally, cpuUs } = await throughputOf(cluster, cluster.load(closed), CAPACITY_SECONDS);
  const capacity = tally.rate;
  const open = { ...common, patienceMs: PATIENCE_MS };
  const loud = cluster.load({ ...open, connections: FLOOD_CONNECTIONS, ratePerSecond: 1 });
  const few = { ...open, connections: 200, ratePerSecond: QUIET_PER_SECOND };
  // etcd has no buckets.
  const quiet =
    cluster.name === "hutch"
      ? new Load({ ...few, protocol: hutchProtocol("quiet", VALUE_BYTES) })
      : cluster.load(few);
  await loud.start();
  await quiet.start();
  const leftService = watchReadiness(cluster);
  const during = (loud.tally = new Tally());
  loud.setRate(3 * capacity);
  await Bun.sleep(Number(values.seconds) * 1000);
  const beside = quiet.tally;
  [loud.tally, quiet.tally] = [new Tally(), new Tally()];
  during.end();
  loud.setRate(capacity / 2);
  await Bun.sleep(RECOVERY_MS);
  const afterwards = (loud.tally = new Tally());
  await Bun.sleep(AFTERWARDS_MS);
  await Promise.all([loud.stop(), quiet.stop()]);
  console.log(
    `  ${cluster.name}: ${during.succeeded} succeeded${during.problemText()}; afterwards ${afterwards.succeeded}${afterwards.problemText()}`,
  );
  return {
    capacity,
    cpuUs,
    offered: (100 * during.requests) / Number(values.seconds) / capacity,
    goodput: (100 * during.rate) / capacity,
    inDoubt: (100 * inDoubtOf(during)) / during.requests,
    p99Ms: during.latency().quantileMs(0.99),
    quiet: (100 * beside.succeeded) / (beside.succeeded + beside.failed),
    quietP99Ms: beside.latency().quantileMs(0.99),
    failedAfterwards: afterwards.failed,
    leftService: leftService(),
    crowdGoodput:
      (100 * (await rateOfCrowd(cluster, { ...common, connections: FLOOD_CONNECTIONS }))) /
      capacity,
  };
}

if (Bun.which("taskset") === null || availableParallelism() < 2) {
  console.log("This bench needs taskset and two cores");
  process.exit(0);
}
const stores = storesOf(values);
pin(process.pid, 1);
const clusters: StoreCluster[] = [];
for (const store of stores) clusters.push(await store.start());
for (const cluster of clusters)
  for (const index of cluster.targets.keys()) pin(cluster.pid(index), 0);
const rounds = stores.map((): Round[] => []);
for (let round = 0; round < Number(values.rounds); round++)
  for (const [at, cluster] of clusters.entries())
    rounds[at]!.push(await flood(cluster, WARMUP_SECONDS[round === 0 ? "first" : "later"]));
await Promise.all(clusters.map(discard));
printRounds(stores, ROWS, rounds);
