/**
 * Values of 1 KB in SSTables, with uniform keys, beside another version: bun run bench stored [--base a822f37a]
 *
 *   probed      GETs of one node with 3 GB. It has 512 MiB of memory, so it probes the page cache for every read. The
 *               bench keeps all its files there.
 *   cold        the same without that help and on the slow disk of `bench depth`, and a hot key beside the cold reads
 *   reference   the reference workload in a closed loop, on three nodes with 1 GB each
 *   tail        its highest rate with a p99 below 10 ms for `--hold` seconds, from one search for each version
 *
 * `--keep DIRECTORY` keeps the built stores there, and reuses them. The first two rows need control groups.
 */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { BuiltStore } from "../depth/built-store.ts";
import { type ColdRound, measureRound, readerOf } from "../depth/cold-reads.ts";
import { DepthNode } from "../depth/depth-node.ts";
import type { Limit } from "../depth/limits.ts";
import { HutchNodes } from "../soak/hutch-nodes.ts";
import { keptTables } from "../soak/kept-data.ts";
import { LockedFiles, warmPageCache } from "../soak/page-cache.ts";
import { readOptions } from "../soak/plan.ts";
import { CHECKOUT } from "../support/clusters.ts";
import type { Driver, Suite } from "../support/driver.ts";
import { inMs, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import { highestRate } from "../support/highest-rate.ts";
import { type RatePair, medianRow, printRatios } from "../support/ratios.ts";
import { type Throughput, only, runLoad, throughputOf } from "../support/run-load.ts";

const GIGABYTES = { oneNode: 3, threeNodes: 1 } as const;
/** Before each attempt, for its new connections. */
const LEAD_SECONDS = 1;

export const suite: Suite = {
  rows: ["probed", "cold", "reference", "tail"],
  defaults: { base: "a822f37a", keep: "", scale: 1, seconds: 2, warmup: 20, hold: 30 },
  quick: { scale: 0.01, hold: 1 },
  async measure(driver) {
    const base = await driver.base();
    if (driver.wants("probed") || driver.wants("cold")) {
      const stores = await storesOf(driver, base, GIGABYTES.oneNode);
      if (driver.wants("probed")) await probedReads(driver, stores);
      if (driver.wants("cold")) await coldReads(driver, stores);
    }
    if (driver.wants("reference") || driver.wants("tail"))
      await reference(driver, await storesOf(driver, base, GIGABYTES.threeNodes));
  },
};

/** The same tables for this version and for the other one, which writes them because it is usually older. */
async function storesOf(driver: Driver, base: string, gigabytes: number): Promise<BuiltStore[]> {
  const tables = await keptTables(driver.text("keep"), base, gigabytes * driver.number("scale"));
  return Promise.all([CHECKOUT, base].map((checkout) => BuiltStore.open(checkout, tables)));
}

async function startNodes(
  stack: AsyncDisposableStack,
  stores: readonly BuiltStore[],
  limits: readonly Limit[],
): Promise<DepthNode[]> {
  const nodes = stores.map((store) => stack.use(new DepthNode(store, { limits })));
  await Promise.all(nodes.map((node) => node.start()));
  return nodes;
}

async function probedReads(driver: Driver, stores: readonly BuiltStore[]): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const nodes = await startNodes(stack, stores, ["memory"]);
  const directories = nodes.map(({ directory }) => directory);
  await warmPageCache(directories);
  stack.use(new LockedFiles(directories));
  const reads = only("read", uniform(new Prng("bench/stored"), stores[0]!.keyCount));
  await compare(driver, "GETs of one node that probes", nodes, (node, seconds) =>
    throughputOf(node.process, node.load(reads), seconds),
  );
}

async function coldReads(driver: Driver, stores: readonly BuiltStore[]): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const nodes = await startNodes(stack, stores, ["memory", "disk"]);
  const choose = uniform(new Prng("bench/stored"), stores[0]!.keyCount);
  const run = (node: DepthNode, seconds: number): Promise<ColdRound> =>
    measureRound(readerOf(node), choose, seconds);
  await driver.warmUp(nodes, run);
  const sides = [...(await driver.inRounds(nodes, run)).values()];
  if (sides.flat().some(({ failedCount }) => failedCount > 0)) driver.fail("cold", "reads failed");
  const rates = sides.map((rounds) => rounds.map(({ rate }) => rate));
  printRatios("cold GETs", [medianRow("a second", pairsOf(rates), driver.text("base"))]);
  const hot = sides.map((rounds) =>
    rangeText(
      rounds.map(({ hotMs }) => hotMs),
      inMs,
    ),
  );
  console.log(`a hot key beside them, p50 in ms: ${hot.join(" beside ")}`);
}

async function reference(driver: Driver, stores: readonly BuiltStore[]): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { plan } = readOptions(["--workload", "cluster"]);
  const clusters: HutchNodes[] = [];
  for (const store of stores)
    clusters.push(stack.use(await HutchNodes.start(plan, store, { checkout: store.checkout })));
  stack.use(new LockedFiles(clusters.flatMap(({ directories }) => directories)));
  const rates = await compare(driver, "the reference workload", clusters, (nodes, seconds) =>
    throughputOf(nodes.processes, nodes.referenceLoad("max"), seconds),
  );
  if (!driver.wants("tail")) return;
  const seconds = driver.number("hold");
  const rows: object[] = [];
  for (const [side, version] of ["hutch", driver.text("base")].entries()) {
    // Both searches begin with the same rate.
    const held = await highestRate(version, median(rates.flat()), seconds, (rate, isDecided) =>
      runLoad(clusters[side]!.referenceLoad(rate), {
        seconds,
        warmupSeconds: LEAD_SECONDS,
        isDecided,
      }),
    );
    rows.push({ version, "a second": held === undefined ? "none" : perSecond(held.rate) });
  }
  printTable(`the highest rate with a p99 below 10 ms for ${seconds} s`, rows);
}

/** Prints the closed loops of both versions, and returns their rates by round. */
async function compare<Servers>(
  driver: Driver,
  what: string,
  versions: readonly Servers[],
  run: (servers: Servers, seconds: number) => Promise<Throughput>,
): Promise<number[][]> {
  await driver.warmUp(versions, run);
  const sides = [...(await driver.inRounds(versions, run)).values()];
  const rates = sides.map((rounds) => rounds.map(({ tally }) => driver.checked(what, tally).rate));
  printRatios(what, [medianRow("a second", pairsOf(rates), driver.text("base"))]);
  const cpu = sides.map((rounds) => median(rounds.map(({ cpuUs }) => cpuUs)).toFixed(0));
  console.log(`the servers' CPU time for a request, in µs: ${cpu.join(" beside ")}`);
  return rates;
}

function pairsOf([own, other]: readonly number[][]): RatePair[] {
  return own!.map((rate, round) => [rate, other![round]!]);
}
