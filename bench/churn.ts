/**
 * Disk use and the backlog of collection under writes that all expire, beside an earlier version:
 *
 *   bun run bench churn [--only pages,down,sessions] [--base COMMIT|DIR] [--seconds 100] [--expiry-events]
 *
 *   pages      20 new values of 50 KB a second, with a TTL of 2 s and a `gc-delay` of 60 s
 *   down       the same, while one of the three nodes is down
 *   sessions   new values of 200 bytes as fast as the nodes take them, with a TTL of 1 s and a `gc-delay` of 15 s
 *
 * `--expiry-events` gives the bucket of this version that property, and a watcher.
 *
 * Times are a thirtieth of a real workload's, so the pages have memtables of a thirty-second of the default.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HutchClient, bytes } from "../src/client/index.ts";
import { Load } from "../src/load/load-generator.ts";
import { hutchProtocol } from "../src/load/protocol.ts";
import { eachKeyOnce } from "../src/load/workload.ts";
import { writtenBytesOf } from "./shapes/gauges.ts";
import { directoryOf } from "./support/checkouts.ts";
import { refuse } from "./support/options.ts";
import { CHECKOUT, type Cluster, startHutchCluster } from "./support/clusters.ts";
import { asRatio, median, perSecond, printTable, rangeText } from "./support/figures.ts";

const { values: options } = parseArgs({
  options: {
    only: { type: "string", default: "pages,down,sessions" },
    base: { type: "string", default: "f7d7dc4" },
    seconds: { type: "string", default: "100" },
    "expiry-events": { type: "boolean", default: false },
  },
});
const SAMPLES = 20;
const SUMMED_SAMPLES = 5;
const MIB = 1024 * 1024;
const TIMES = "--request-timeout-max 3s --drift-max 1s";
const PAGES = {
  flags: `${TIMES} --gc-delay 60s --hint-ttl 50s --hint-window 50s --memtable-bytes 2MiB --wal-segment-bytes 4MiB`,
  ttl: 2,
  dueSeconds: 62,
  valueBytes: 50_000,
  load: { connections: 6, ratePerSecond: 20 },
  nodesUp: 3,
};
const WORKLOADS = {
  pages: PAGES,
  down: { ...PAGES, nodesUp: 2 },
  sessions: {
    flags: `${TIMES} --gc-delay 15s --hint-ttl 5s --hint-window 5s --memtable-bytes 8MiB`,
    ttl: 1,
    dueSeconds: 16,
    valueBytes: 200,
    load: { connections: 63 },
    nodesUp: 3,
  },
};
type Name = keyof typeof WORKLOADS;

interface Sample {
  readonly seconds: number;
  /** The mean of the nodes that are up. */
  readonly diskMiB: number;
  readonly written: number;
  /** By all nodes since their start. */
  readonly diskWriteBytes: number;
  /** The keys that are due, and not collected. */
  readonly backlog: number;
}

function diskBytesOf(directory: string): number {
  const paths = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const blocksOf = (path: string): number =>
    statSync(join(directory, path), { throwIfNoEntry: false })?.blocks ?? 0;
  return 512 * paths.reduce((sum, path) => sum + blocksOf(path), 0);
}

async function collectedBy(cluster: Cluster): Promise<number> {
  const lines = (await cluster.metrics())
    .join("")
    .matchAll(/^hutch_collect_collected_total (\S+)/gm);
  return lines.reduce((sum, [, count]) => sum + Number(count), 0);
}

/** Returns the function that ends the watch and describes it. */
async function watchExpiries({ targets }: Cluster): Promise<() => string> {
  const client = new HutchClient({ urls: [`${targets[0]!.hostname}:${targets[0]!.port}`] });
  await client.ensure({ bench: { expiryEvents: true } });
  const stop = new AbortController();
  let [count, marker] = [0, ""];
  const read = async (): Promise<void> => {
    const watch = { signal: stop.signal, onMarker: (newest: string) => (marker = newest) };
    for await (const { expired } of client.bucket("bench", { codec: bytes() }).watch(watch))
      if (expired) count++;
  };
  read().catch(
    (thrown: unknown) => stop.signal.aborted || console.log(`the watch has failed: ${thrown}`),
  );
  return () => {
    stop.abort();
    const behindMs = Date.now() - Number.parseInt(marker);
    return `the watcher got ${perSecond(count)} expiry events, and is ${behindMs} ms behind`;
  };
}

/** @param checkoutAt 0 for this version, 1 for the base */
async function samplesOf(name: Name, cluster: Cluster, checkoutAt: number): Promise<Sample[]> {
  const version = checkoutAt === 0 ? "this version" : options.base;
  const hasEvents = options["expiry-events"] && checkoutAt === 0;
  const endWatch = hasEvents ? await watchExpiries(cluster) : undefined;
  const { ttl, dueSeconds, valueBytes, nodesUp, load: shape } = WORKLOADS[name];
  if (nodesUp < 3) await cluster.kill(2);
  const targets = cluster.targets.slice(0, nodesUp);
  const protocol = hutchProtocol("bench", valueBytes, [`X-TTL: ${ttl}`]);
  const load = new Load({ ...shape, targets, protocol, workload: eachKeyOnce("write", Infinity) });
  const samples: Sample[] = [];
  const writtenBySecond: number[] = [];
  await load.start();
  while (samples.length < SAMPLES) {
    const seconds = Math.round(((samples.length + 1) * Number(options.seconds)) / SAMPLES);
    while (writtenBySecond.length <= seconds) {
      await Bun.sleep(load.tally.startedMs + 1000 * writtenBySecond.length - performance.now());
      writtenBySecond.push(load.tally.succeeded);
    }
    const diskBytes = targets.reduce(
      (sum, _, index) => sum + diskBytesOf(cluster.dataDirectory(index)),
      0,
    );
    const collected = await collectedBy(cluster);
    samples.push({
      seconds,
      diskMiB: diskBytes / nodesUp / MIB,
      written: load.tally.succeeded,
      diskWriteBytes: writtenBytesOf(targets.map((_, index) => cluster.pid(index))),
      backlog: Math.max(0, (writtenBySecond[seconds - dueSeconds] ?? 0) - collected),
    });
  }
  if (endWatch !== undefined) console.log(`${name}: ${endWatch()}`);
  await load.stop();
  await cluster.stop();
  if (load.tally.failed > 0)
    console.log(`${name}: writes to ${version} failed${load.tally.problemText()}`);
  return samples;
}

function print(name: Name, both: readonly Sample[][]): void {
  const pair = (text: (samples: Sample[]) => string): string => both.map(text).join(" / ");
  const rows = both[0]!.map(({ seconds }, at) => ({
    seconds,
    "disk of a node, MiB": pair((samples) => samples[at]!.diskMiB.toFixed(1)),
    "keys written": pair((samples) => perSecond(samples[at]!.written)),
    "keys due and not collected": pair((samples) => perSecond(samples[at]!.backlog)),
  }));
  printTable(
    `${name}: this version / ${options.base}; a key is due after ${WORKLOADS[name].dueSeconds} s`,
    rows,
  );
  const disks = (samples: Sample[]): number[] =>
    samples.slice(-SUMMED_SAMPLES).map(({ diskMiB }) => diskMiB);
  const ratio = asRatio(median(disks(both[0]!)) / median(disks(both[1]!)));
  const backlogs = (samples: Sample[]): string =>
    rangeText(
      samples.slice(-SUMMED_SAMPLES).map(({ backlog }) => backlog),
      perSecond,
    );
  console.log(
    `In the last quarter: ${pair((samples) => rangeText(disks(samples), (mib) => mib.toFixed(1)))} MiB, which is ${ratio}.`,
  );
  console.log(`The backlog was ${pair(backlogs)} keys.`);
  const kbPerKey = (samples: Sample[]): string => {
    const { diskWriteBytes, written } = samples.at(-1)!;
    return (diskWriteBytes / written / 1000).toFixed(2);
  };
  console.log(`The nodes wrote ${pair(kbPerKey)} KB to their disks for each key.`);
}

const names = options.only.split(",") as Name[];
for (const name of names)
  if (!(name in WORKLOADS))
    refuse(`No workload "${name}": there are ${Object.keys(WORKLOADS).join(", ")}`);
const checkouts = [CHECKOUT, await directoryOf(options.base)];
const start = (name: Name, checkout: string): Promise<Cluster> =>
  startHutchCluster(3, WORKLOADS[name].flags.split(" "), checkout);

// The pages take little CPU time, so all their clusters run at once.
const light: [Name, Cluster[]][] = [];
for (const name of names.filter((each) => each !== "sessions"))
  light.push([name, [await start(name, checkouts[0]!), await start(name, checkouts[1]!)]]);
await Promise.all(
  light.map(async ([name, clusters]) =>
    print(name, await Promise.all(clusters.map((cluster, at) => samplesOf(name, cluster, at)))),
  ),
);
if (names.includes("sessions")) {
  const both: Sample[][] = [];
  for (const [at, checkout] of checkouts.entries())
    both.push(await samplesOf("sessions", await start("sessions", checkout), at));
  print("sessions", both);
}
process.exit();
