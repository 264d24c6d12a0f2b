/**
 * hutch beside an application: bun bench/sidecar.ts [--rounds 5 --seconds 5] [--only hot,calls,bursts] [--other CHECKOUT]
 *
 * Hot keys with a staleness bound, the CPU time of a call, and bursts, each beside its peer in the same rounds.
 * `--other` adds reads without a bound, beside the nodes of another checkout.
 */
import { Database } from "bun:sqlite";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HutchClient } from "../src/client/direct/index.ts";
import type { ExplainAnswer } from "../src/quorum/administration.ts";
import { removeDirectory, temporaryDirectory } from "./support/cleanup.ts";
import { type Cluster, startHutchCluster } from "./support/clusters.ts";
import { asRatio, median, perSecond, printTable, rangeText } from "./support/figures.ts";
import { wrk } from "./support/load.ts";
import { type RatePair, type RatioRow, medianRow, printRatios } from "./support/ratios.ts";
import { freePort, startBareHono, startHutch } from "./support/servers.ts";
import { ROUND_OPTIONS, orderIn, repeatFor } from "./support/timed-rounds.ts";
import { compareVersions } from "./support/two-versions.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    only: { type: "string", default: "hot,calls,bursts" },
    other: { type: "string" },
  },
});
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
const BOUND_MS = 1000;
const FLAGS = {
  checkout: true,
  theme: "dark",
  limits: { items: 50, bytes: 1048576 },
  regions: ["eu", "us", "ap"],
};
const RUNTIMES = { Bun: process.execPath, Node: "node" } as const;
const BATCH = 1000;
const directory = temporaryDirectory("sidecar");

const urlsOf = ({ targets }: Cluster): string[] =>
  targets.map(({ hostname, port }) => `http://${hostname}:${port}`);

/** Both take turns, after one run each to warm up. */
async function paired(
  own: () => Promise<number>,
  peer: () => Promise<number>,
): Promise<RatePair[]> {
  const pairs: RatePair[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const rates = new Map<unknown, number>();
    for (const measure of orderIn(round, [own, peer])) rates.set(measure, await measure());
    pairs.push([rates.get(own)!, rates.get(peer)!]);
  }
  return pairs.slice(1);
}

async function hotInProcess(urls: readonly string[]): Promise<RatioRow> {
  const flags = new HutchClient({ urls }).bucket<typeof FLAGS>("bench", {
    maxStalenessMs: BOUND_MS,
  });
  using database = new Database(join(directory, "flags.sqlite"));
  database.run("PRAGMA journal_mode = WAL; CREATE TABLE flags (key TEXT PRIMARY KEY, value TEXT)");
  database.run("INSERT INTO flags VALUES ('key-0', ?)", [JSON.stringify(FLAGS)]);
  const select = database.query<{ value: string }, [string]>(
    "SELECT value FROM flags WHERE key = ?",
  );
  // An application returns to its event loop, where the refreshes arrive.
  const rateOf = (batch: () => Promise<number>) => (): Promise<number> =>
    repeatFor(SECONDS, async () => (await new Promise(setImmediate), batch()));
  const own = rateOf(async () => {
    let count = 0;
    for (let i = 0; i < BATCH; i++) count += Number((await flags.get("key-0"))!.checkout);
    return count;
  });
  const peer = rateOf(async () => {
    let count = 0;
    for (let i = 0; i < BATCH; i++)
      count += Number(JSON.parse(select.get("key-0")!.value).checkout);
    return count;
  });
  return medianRow(
    "a hot key through the client",
    await paired(own, peer),
    "bun:sqlite and JSON.parse",
    1,
  );
}

/** The read requests that this node has sent to replicas. */
async function replicaReadsOf(url: string): Promise<number> {
  const page = await (await fetch(`${url}/metrics`)).text();
  const counts = [...page.matchAll(/^hutch_peer_call_seconds_count\{.*request="read".*\} (\S+)/gm)];
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}

async function hotKeys(): Promise<void> {
  const cluster = await startHutchCluster(4);
  const urls = urlsOf(cluster);
  const client = new HutchClient({ urls });
  await client.bucket("bench").put("key-0", FLAGS);
  const { owners } = (await client.json("/v1/kv/bench/key-0?explain=1")) as ExplainAnswer;
  const url = urls.find((_, index) => !owners.some(({ node }) => node === `n${index + 1}`))!;
  const headers = { "X-Max-Staleness": `${BOUND_MS}ms` };
  const sample = await fetch(`${url}/v1/kv/bench/key-0`, { headers });
  const { date: _, "content-length": __, ...sent } = sample.headers.toJSON();
  const bare = await startBareHono(sent as Record<string, string>, await sample.text(), false);
  const load = {
    method: "GET",
    keyCount: 1,
    connections: 64,
    seconds: SECONDS,
    valueBytes: 0,
    isPinned: false,
    headers,
  } as const;
  const rateAt = async (at: string): Promise<number> => {
    const { rate, errors } = await wrk({ url: at }, load);
    if (errors > 0) throw new Error(`${errors} reads of ${at} failed`);
    return rate;
  };
  const perPeriod: number[] = [];
  const throughNode = async (): Promise<number> => {
    const [before, startMs] = [await replicaReadsOf(url), performance.now()];
    const rate = await rateAt(url);
    // A quorum read asks two replicas. The load begins with one read, whatever its length.
    const reads = ((await replicaReadsOf(url)) - before) / 2 - 1;
    perPeriod.push((reads * BOUND_MS) / (performance.now() - startMs));
    return rate;
  };
  const overHttp = await paired(throughNode, () => rateAt(bare.url));
  await bare.stop();
  printRatios(`reads a second with a bound of ${BOUND_MS} ms`, [
    await hotInProcess(urls),
    medianRow("the same over HTTP, through a node that is no replica", overHttp, "bare Hono", 0.8),
  ]);
  const reads = rangeText(perPeriod.slice(1), (count) => count.toFixed(2));
  console.log(`quorum reads for that node and period: ${reads}, goal at most 2`);
  await cluster.stop();
}

/** Returns a function that runs the program of `support/` on a runtime, and gives the JSON that it prints. */
async function program<Printed>(
  name: string,
): Promise<(runtime: string, ...args: unknown[]) => Promise<Printed>> {
  const path = join(directory, `${name}.mjs`);
  const { outputs } = await Bun.build({
    entrypoints: [join(import.meta.dir, "support", `${name}.ts`)],
    target: "node",
  });
  await Bun.write(path, outputs[0]!);
  return async (runtime, ...args) => {
    const child = Bun.spawn([runtime, path, ...args.map(String)], {
      stdout: "pipe",
      stderr: "inherit",
    });
    if ((await child.exited) !== 0) throw new Error(`${name} failed on ${runtime}`);
    return (await child.stdout.json()) as Printed;
  };
}

async function calls(): Promise<void> {
  const redisPort = freePort();
  const node = await startHutch(["--redis-port", `${redisPort}`]);
  const run = await program<[own: number, peer: number][]>("sequential-gets");
  const rows: object[] = [];
  for (const [name, runtime] of Object.entries(RUNTIMES)) {
    const pairs = await run(runtime, node.url, redisPort, ROUNDS, SECONDS);
    const us = (side: 0 | 1): string =>
      rangeText(
        pairs.map((pair) => pair[side]),
        (figure) => figure.toFixed(1),
      );
    const ratios = pairs.map(([own, peer]) => own / peer);
    const reached = median(ratios) <= 2 ? "yes" : "MISSED";
    rows.push({
      on: name,
      "hutch/client": us(0),
      ioredis: us(1),
      ratio: rangeText(ratios, asRatio),
      goal: "at most 2x",
      reached,
    });
  }
  printTable("CPU time of a sequential get in the application, µs", rows);
  await node.stop();
}

async function bursts(): Promise<void> {
  const cluster = await startHutchCluster(3);
  const run = await program<{ rate: number; failed: number }>("client-bursts");
  let failedCount = 0;
  const rateOf = async (runtime: string, ...args: unknown[]): Promise<number> => {
    const { rate, failed } = await run(runtime, urlsOf(cluster).join(), ...args);
    failedCount += failed;
    return rate;
  };
  const rows: object[] = [];
  for (const [on, kind, count] of [
    ["Bun", "put", 10_000],
    ["Node", "put", 3000],
    ["Bun", "put", 100_000],
    ["Bun", "upload", 100],
    ["Bun", "deletePrefix", 40],
  ] as const) {
    failedCount = 0;
    const atOnce = (): Promise<number> => rateOf(RUNTIMES[on], kind, count);
    const pairs =
      kind === "put"
        ? await paired(atOnce, () => rateOf(RUNTIMES[on], kind, count, 64))
        : undefined;
    const rates = pairs?.map(([own]) => own) ?? [await atOnce()];
    const ratios = pairs?.map(([own, peer]) => own / peer);
    rows.push({
      burst: `${perSecond(count)} of ${kind} on ${on}`,
      "a second": rangeText(rates, perSecond),
      "against 64 at a time": ratios === undefined ? "" : rangeText(ratios, asRatio),
      failed: failedCount,
      reached: failedCount === 0 && median(ratios ?? [1]) >= 0.9 ? "yes" : "MISSED",
    });
  }
  printTable("calls that begin at once, on three nodes (goal: no failure, and 0.9x)", rows);
  await cluster.stop();
}

async function unboundedReads(other: string): Promise<void> {
  const loads = [["QUORUM GET", "read", 0]] as const;
  const comparison = {
    other,
    nodeCount: 3,
    connections: 64,
    seconds: SECONDS,
    rounds: ROUNDS,
    loads,
  };
  printTable(
    "reads without a bound (goal: 0.97x of the other's rate)",
    await compareVersions(comparison),
  );
}

for (const [name, measure] of Object.entries({ hot: hotKeys, calls, bursts }))
  if (options.only.split(",").includes(name)) await measure();
if (options.other !== undefined) await unboundedReads(options.other);
removeDirectory(directory);
process.exit(0);
