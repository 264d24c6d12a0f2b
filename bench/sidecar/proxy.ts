/**
 * `hutch sidecar` beside nginx, each before the same three nodes, with or without TLS, and without tokens.
 *
 * nginx has one worker and the configuration of ops/proxies, without TLS for its callers, which a sidecar does not
 * offer. It keeps a connection to the nodes for each caller, so that it repeats no handshake.
 *
 * wrk sends PUTs and GETs of 1 KB to 10,000 random keys, and GETs of one key with `X-Max-Staleness: 1s`, on 64
 * connections. The two take turns in each round, after one round to warm up. A failed request ends the run. The
 * nodes, both proxies and wrk share the cores.
 *
 * A start lasts from the spawn until the sidecar is ready and has served a GET. Idle memory is resident memory
 * without mapped files, after five seconds without requests and before the load, so the nodes are still empty.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/harness/free-port.ts";
import { pageText } from "../../test/harness/pages.ts";
import { required } from "../../test/harness/prerequisites.ts";
import { type SidecarProcess, startSidecar } from "../../test/harness/sidecar-process.ts";
import { Processes, asks } from "../support/clusters.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { startClientCluster } from "../support/client-cluster.ts";
import { asRatio, inMs, median, printTable, rangeText } from "../support/figures.ts";
import { type HttpLoad, fill, wrk } from "../support/load.ts";
import { anonymousMibOf } from "../support/process-costs.ts";
import { type RatioRow, medianRow, pairedRounds, printRatios } from "../support/ratios.ts";

const KEY_COUNT = 10_000;
const VALUE_BYTES = 1000;
const CONNECTIONS = 64;
const IDLE_MS = 5000;
const START_MS_GOAL = 1000;
const MEMORY_SHARE_GOAL = 0.5;

type Protocol = "http" | "https";
type Requests = Pick<HttpLoad, "method" | "keyCount" | "headers">;
type Row = readonly [what: string, goals: Record<Protocol, number>, Requests];
const ROWS: readonly Row[] = [
  ["PUT", { http: 1, https: 0.9 }, { method: "PUT", keyCount: KEY_COUNT }],
  ["GET", { http: 0.9, https: 0.66 }, { method: "GET", keyCount: KEY_COUNT }],
  [
    "a hot key",
    { http: 2.5, https: 2.5 },
    { method: "GET", keyCount: 1, headers: { "X-Max-Staleness": "1s" } },
  ],
];

export async function compareWithNginx(
  protocol: Protocol,
  rounds: number,
  seconds: number,
): Promise<void> {
  await using ends = new AsyncDisposableStack();
  const { urls, ca, processes } = await startClientCluster(protocol);
  const start = (): Promise<SidecarProcess> =>
    startSidecar(urls, { environment: ca === "" ? {} : { HUTCH_CA: ca } });
  ends.defer(() => processes.stop());
  const nginxUrl = await startNginx(urls, ends);
  const startsMs: number[] = [];
  for (let round = 0; round < rounds; round++) startsMs.push(await startMsOf(start));
  const sidecar = ends.use(await start());
  await Bun.sleep(IDLE_MS);
  const ownMib = anonymousMibOf(sidecar.pid);
  const nodeMib = median(urls.map((_, index) => anonymousMibOf(processes.node(index).child.pid)));

  await fill({ url: nginxUrl }, KEY_COUNT, VALUE_BYTES);
  const rows: RatioRow[] = [];
  for (const [what, goals, requests] of ROWS) {
    const load = { ...requests, seconds, connections: CONNECTIONS, valueBytes: VALUE_BYTES };
    const rateAt = (url: string) => async (): Promise<number> => {
      const { rate, errors } = await wrk({ url }, { ...load, isPinned: false });
      if (errors > 0)
        throw new Error(`Cannot measure ${what}: ${errors} requests to ${url} failed`);
      return rate;
    };
    const pairs = await pairedRounds(rounds, rateAt(sidecar.url), rateAt(nginxUrl));
    rows.push(medianRow(what, pairs, "nginx", goals[protocol]));
  }
  printRatios(
    `requests a second through a sidecar, before three nodes over ${protocol.toUpperCase()}`,
    rows,
  );
  printTable("the costs of a sidecar", [
    {
      what: "start, ms",
      measured: rangeText(startsMs, inMs),
      goal: `${START_MS_GOAL}`,
      reached: median(startsMs) <= START_MS_GOAL ? "yes" : "MISSED",
    },
    {
      what: "idle memory, MiB",
      measured: `${ownMib.toFixed(1)}, ${asRatio(ownMib / nodeMib)} of a node's ${nodeMib.toFixed(1)}`,
      goal: `${MEMORY_SHARE_GOAL}x`,
      reached: ownMib / nodeMib < MEMORY_SHARE_GOAL ? "yes" : "MISSED",
    },
  ]);
}

async function startMsOf(start: () => Promise<SidecarProcess>): Promise<number> {
  const startMs = performance.now();
  await using sidecar = await start();
  const { status } = await fetch(`${sidecar.url}/v1/kv/bench-probe/key`);
  if (status !== 200) throw new Error(`Cannot measure a start: the first GET got HTTP ${status}`);
  return performance.now() - startMs;
}

/** Returns its URL. */
async function startNginx(
  nodeUrls: readonly string[],
  ends: AsyncDisposableStack,
): Promise<string> {
  const [directory, address] = [temporaryDirectory("nginx"), `127.0.0.1:${freePort()}`];
  const site = pageText("ops/proxies/nginx-site.conf").replaceAll(/.*ssl_certificate.*\n/g, "");
  const limits = pageText("ops/proxies/nginx-main.conf");
  const here = site
    .replaceAll(/127\.0\.0\.1:700(\d)/g, (_, number) => new URL(nodeUrls[number - 1]!).host)
    .replaceAll("proxy_pass http:", `proxy_pass ${new URL(nodeUrls[0]!).protocol}`)
    .replace(/keepalive \d+;/, `keepalive ${CONNECTIONS}; keepalive_requests 1000000;`)
    .replace(/listen 443.*;/, `listen ${address};`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${directory}/${name};`,
  );
  // Without a master, the worker is the process that the bench ends.
  const main = `daemon off; master_process off; pid ${directory}/pid; ${limits}`;
  const file = join(directory, "nginx.conf");
  writeFileSync(file, `${main} http { access_log off; ${paths.join(" ")} ${here} }`);
  const nginx = new Processes(directory, [[required("nginx"), "-e", "stderr", "-c", file]]);
  ends.defer(() => nginx.stop());
  const url = `http://${address}`;
  await nginx.until("nginx", async () =>
    (await asks(`${url}/readyz`))?.ok ? undefined : "silent",
  );
  return url;
}
