/**
 * hutch beside an application: bun bench/sidecar.ts [--rounds 5 --seconds 5] [--other CHECKOUT]
 * [--only hot,calls,clients,bursts,hung,restart,logouts,proxy]
 *
 * Hot keys with a staleness bound, the CPU time of a call, and bursts, each beside its peer in the same rounds.
 * `clients` compares this client with that of `--client VERSION`. `restart` and `logouts` fail if a session does.
 * `hung` stops one of three nodes for `--hang SECONDS`, and counts the calls that fail.
 * `proxy` puts `hutch sidecar` beside nginx, in two minutes for each protocol with `--seconds 3`;
 * `sidecar/proxy.ts` has the method.
 * `--scale 0.01` shrinks the bursts for a quick trial, and
 * `--protocols https` leaves out the bursts and the proxies before nodes without TLS.
 * `--other` adds reads without a bound, beside the nodes of another checkout.
 *
 * `hot` reads one key of about 100 bytes with a bound of 1 s, from four nodes. It compares the client with `bun:sqlite`
 * and `JSON.parse`, and HTTP reads at a non-replica with bare Hono. `calls` compares the CPU time of a call without a
 * bound, which is mostly that of `fetch`, with ioredis, on Bun and on Node.
 */
import { Database } from "bun:sqlite";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HutchClient } from "../src/client/index.ts";
import type { ExplainAnswer } from "../src/administration/reports.ts";
import { compareWithNginx } from "./sidecar/proxy.ts";
import { logoutsBesideTouches, restartUnderShop } from "./sidecar/sessions.ts";
import { compareClients } from "./sidecar/two-clients.ts";
import { RUNTIMES, bundle, printedBy, start } from "./support/applications.ts";
import { removeDirectory, spawnServer, temporaryDirectory } from "./support/cleanup.ts";
import { type ClientCluster, startClientCluster } from "./support/client-cluster.ts";
import { type Cluster, startHutchCluster } from "./support/clusters.ts";
import {
  asRatio,
  inMs,
  median,
  perSecond,
  printTable,
  quantile,
  rangeText,
} from "./support/figures.ts";
import { wrk } from "./support/load.ts";
import { type RatioRow, medianRow, pairedRounds, printRatios } from "./support/ratios.ts";
import { freePort } from "../test/harness/free-port.ts";
import { startBareHono, startHutch } from "./support/servers.ts";
import type { SteadyCall } from "./support/steady-calls.ts";
import { ROUND_OPTIONS, orderIn, repeatFor } from "./support/timed-rounds.ts";
import { compareVersions } from "./support/two-versions.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    only: { type: "string", default: "hot,calls,clients,bursts,hung,restart,logouts,proxy" },
    client: { type: "string", default: "63d81f5" },
    other: { type: "string" },
    hang: { type: "string", default: "120" },
    protocols: { type: "string", default: "http,https" },
    scale: { type: "string", default: "1" },
  },
});
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
const PROTOCOLS = (["http", "https"] as const).filter((protocol) =>
  options.protocols.split(",").includes(protocol),
);
const BOUND_MS = 1000;
const FLAGS = {
  checkout: true,
  theme: "dark",
  limits: { items: 50, bytes: 1048576 },
  regions: ["eu", "us", "ap"],
};
const BATCH = 1000;
const directory = temporaryDirectory("sidecar");

const urlsOf = ({ targets }: Cluster): string[] =>
  targets.map(({ hostname, port }) => `http://${hostname}:${port}`);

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
    await pairedRounds(ROUNDS, own, peer),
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
  const overHttp = await pairedRounds(ROUNDS, throughNode, () => rateAt(bare.url));
  await bare.stop();
  printRatios(`reads a second with a bound of ${BOUND_MS} ms`, [
    await hotInProcess(urls),
    medianRow("the same over HTTP, through a node that is no replica", overHttp, "bare Hono", 0.8),
  ]);
  const reads = rangeText(perPeriod.slice(1), (count) => count.toFixed(2));
  console.log(`quorum reads for that node and period: ${reads}, goal at most 2`);
  await cluster.stop();
}

const bundled = (name: string): Promise<string> =>
  bundle(join(import.meta.dir, "support", `${name}.ts`), directory);

async function calls(): Promise<void> {
  const [redisPort, socket] = [freePort(), join(directory, "node.sock")];
  const node = await startHutch(["--redis-port", `${redisPort}`, "--socket", socket]);
  const path = await bundled("sequential-gets");
  const rows: object[] = [];
  for (const [on, runtime] of Object.entries(RUNTIMES)) {
    const costs = await printedBy<Record<string, number[]>>(
      start(runtime, path, node.url, socket, redisPort, ROUNDS, SECONDS),
    );
    for (const [through, rounds] of Object.entries(costs)) {
      const against = (peer: string): string =>
        peer === through
          ? ""
          : rangeText(
              rounds.map((us, round) => us / costs[peer]![round]!),
              asRatio,
            );
      rows.push({
        on,
        through,
        "CPU µs": rangeText(rounds, (us) => us.toFixed(1)),
        "against fetch": against("fetch"),
        "against ioredis": against("ioredis"),
      });
    }
  }
  printTable("CPU time of a sequential get in the application", rows);
  await node.stop();
}

interface Burst {
  readonly on: keyof typeof RUNTIMES;
  readonly kind: "put" | "upload" | "deletePrefix";
  readonly count: number;
  readonly runs?: number;
  /** Each run is compared with the same calls at 64 at a time. */
  readonly isPaired?: boolean;
  readonly busyCount?: number;
}

/** A run on Node takes many seconds. */
const BURST_RUNS = Math.min(ROUNDS, 3);
const BURSTS: readonly Burst[] = [
  ...(["Bun", "Node"] as const).flatMap((on): Burst[] => [
    { on, kind: "put", count: 10_000, runs: BURST_RUNS, isPaired: true },
    { on, kind: "put", count: 100_000 },
    { on, kind: "upload", count: 100 },
    { on, kind: "deletePrefix", count: 40 },
  ]),
  { on: "Node", kind: "put", count: 10_000, runs: BURST_RUNS, busyCount: 2 },
];

async function burstRow(path: string, { urls, ca }: ClientCluster, burst: Burst): Promise<object> {
  const { on, kind, runs = 1, isPaired = false, busyCount = 0 } = burst;
  const count = Math.ceil(burst.count * Number(options.scale));
  const busy = Array.from({ length: busyCount }, () =>
    spawnServer([process.execPath, "-e", "for (;;);"], join(directory, "busy.log")),
  );
  const [atOnce, limited]: [number[], number[]] = [[], []];
  let failedCount = 0;
  for (let run = 0; run < runs; run++)
    for (const rates of orderIn(run, isPaired ? [atOnce, limited] : [atOnce])) {
      const { rate, failed } = await printedBy<{ rate: number; failed: number }>(
        start(RUNTIMES[on], path, urls, ca, kind, count, rates === atOnce ? count : 64),
      );
      rates.push(rate);
      failedCount += failed;
    }
  for (const child of busy) child.kill("SIGKILL");
  const ratios = limited.map((rate, run) => atOnce[run]! / rate);
  return {
    burst: `${perSecond(count)} of ${kind} on ${on}${busyCount > 0 ? `, beside ${busyCount} busy processes` : ""}`,
    runs,
    "a second": runs > 1 ? rangeText(atOnce, perSecond) : perSecond(atOnce[0]!),
    "against 64 at a time": isPaired ? rangeText(ratios, asRatio) : "",
    failed: failedCount,
    reached: failedCount === 0 && (!isPaired || median(ratios) >= 0.9) ? "yes" : "MISSED",
  };
}

async function bursts(): Promise<void> {
  const path = await bundled("client-bursts");
  for (const protocol of PROTOCOLS) {
    const cluster = await startClientCluster(protocol);
    // This burst warms up the nodes.
    await burstRow(path, cluster, { on: "Bun", kind: "put", count: 10_000 });
    const rows: object[] = [];
    for (const burst of BURSTS) rows.push(await burstRow(path, cluster, burst));
    printTable(
      `calls that begin at once, on three nodes over ${protocol.toUpperCase()} (goal: no failure, and 0.9x)`,
      rows,
    );
    await cluster.processes.stop();
  }
}

function hungRows(on: string, all: readonly SteadyCall[]): object[] {
  const longest = (some: readonly SteadyCall[]): string =>
    some.length === 0
      ? ""
      : inMs(
          quantile(
            some.map(({ tookMs }) => tookMs),
            1,
          ),
        );
  return [...Map.groupBy(all, ({ kind }) => kind)].map(([kind, made]) => {
    const failures = made.map(({ failure }) => failure).filter(Boolean);
    return {
      on,
      kind,
      calls: made.length,
      failed: failures.length,
      "longest ms": longest(made),
      "longest from 10 s on": longest(made.filter(({ dueMs }) => dueMs >= 10_000)),
      errors: [...new Set(failures)].join(", "),
    };
  });
}

async function hung(): Promise<void> {
  const { urls, processes } = await startClientCluster("http");
  const path = await bundled("steady-calls");
  const applications = Object.entries(RUNTIMES).map(([on, runtime]) => ({
    on,
    child: start(runtime, path, urls, options.hang),
  }));
  // Each prints a line when it has warmed up.
  for (const { child } of applications) {
    const reader = child.stdout.getReader();
    await reader.read();
    reader.releaseLock();
  }
  process.kill(processes.node(1).child.pid, "SIGSTOP");
  const rows = await Promise.all(
    applications.map(async ({ on, child }) => {
      await child.stdin.end();
      return hungRows(on, await printedBy(child));
    }),
  );
  process.kill(processes.node(1).child.pid, "SIGCONT");
  printTable(`an open loop while one of three nodes is stopped for ${options.hang} s`, rows.flat());
  await processes.stop();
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

const scale = Number(options.scale);
let failedCount = 0;
const PARTS: Readonly<Record<string, () => Promise<unknown>>> = {
  hot: hotKeys,
  calls,
  clients: () => compareClients({ version: options.client, rounds: ROUNDS, scale, directory }),
  bursts,
  hung,
  async proxy() {
    for (const protocol of PROTOCOLS) await compareWithNginx(protocol, ROUNDS, SECONDS);
  },
  restart: async () => (failedCount += await restartUnderShop()),
  logouts: async () => (failedCount += await logoutsBesideTouches(Math.ceil(1000 * scale))),
};
for (const [name, measure] of Object.entries(PARTS))
  if (options.only.split(",").includes(name)) await measure();
if (options.other !== undefined) await unboundedReads(options.other);
removeDirectory(directory);
process.exit(failedCount === 0 ? 0 : 1);
