/**
 * A rolling restart of three real nodes as on Kubernetes, in which the other nodes resolve a restarted node's name to
 * its new address only later. Clients use the pods that a Service would list. The drill passes if none of their
 * requests and no readiness probe of those pods fails, and every acknowledged write can be read afterwards.
 *
 *   bun run drill:late-dns [--late SECONDS] [--from CHECKOUT] [--to CHECKOUT] [--keep]
 *
 * The nodes start from the checkout `--from`, and restart from `--to`. `--keep` keeps their directories and logs.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { attempt } from "../../test/harness/nemesis/command.ts";
import {
  entering,
  hubOf,
  makeRoutedNamespaces,
  nodeOf,
} from "../../test/harness/nemesis/namespaces.ts";
import { POD_COUNT, Pods, ROOT } from "./late-dns-pods.ts";
import { cannotRun, needs } from "./programs.ts";
import { until } from "../../test/harness/until.ts";
import { excused } from "../../test/harness/excuses.ts";

const REQUEST_EVERY_MS = 100;
const REQUEST_MS_MAX = 10_000;
const READY_MS_MAX = 120_000;
/** As `preStop` in the manifest. */
const PRE_STOP_MS = 5000;
const FAILURES_SHOWN = 20;

const { values: options } = parseArgs({
  options: {
    late: { type: "string", default: "30" },
    from: { type: "string", default: ROOT },
    to: { type: "string", default: ROOT },
    keep: { type: "boolean", default: false },
    /** The prefix of the namespaces, for the process that runs inside them. */
    inside: { type: "string" },
  },
});
const lateMs = Number(options.late) * 1000;
const startMs = performance.now();
const seconds = (sinceMs = startMs): string => ((performance.now() - sinceMs) / 1000).toFixed(1);
const say = (line: string): void =>
  void process.stdout.write(`${seconds().padStart(6)} s  ${line}\n`);

class Clients {
  /** The pods that the Service lists. */
  readonly endpoints = new Set<number>();
  readonly written: string[] = [];
  readonly failures: string[] = [];
  readonly counts = { requests: 0, probes: 0 };
  readonly #pods: Pods;
  readonly #token: string;
  readonly #running = new Set<Promise<void>>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #keyCount = 0;

  constructor(pods: Pods, token: string) {
    this.#pods = pods;
    this.#token = token;
  }

  start(): void {
    this.#timer = setInterval(() => {
      for (const pod of this.endpoints) {
        const round = this.#round(pod).finally(() => this.#running.delete(round));
        this.#running.add(round);
      }
    }, REQUEST_EVERY_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#running);
  }

  async untilReady(pod: number): Promise<void> {
    await until(
      `hutch-${pod} is ready`,
      () => this.status(pod, "GET", "/readyz"),
      (status) => status === 200,
      lateMs + READY_MS_MAX,
      REQUEST_EVERY_MS,
    );
    this.endpoints.add(pod);
  }

  /** Returns 0 if there is no response. */
  async status(pod: number, method: string, path: string): Promise<number> {
    const init = {
      method,
      headers: { Host: "hutch:7001", Authorization: `Bearer ${this.#token}` },
      signal: AbortSignal.timeout(REQUEST_MS_MAX),
      ...(method === "PUT" && { body: path }),
    };
    try {
      const response = await fetch(`http://${this.#pods.addresses[pod]}:7001${path}`, init);
      await response.text();
      return response.status;
    } catch {
      return 0;
    }
  }

  async #round(pod: number): Promise<void> {
    const path = `/v1/kv/app/k${this.#keyCount++}`;
    this.counts.probes++;
    await this.#expect(200, pod, "GET", "/readyz");
    this.counts.requests++;
    if (!(await this.#expect(204, pod, "PUT", path))) return;
    this.written.push(path);
    this.counts.requests++;
    await this.#expect(200, pod, "GET", path);
  }

  async #expect(wanted: number, pod: number, method: string, path: string): Promise<boolean> {
    const sentAt = seconds();
    const status = await this.status(pod, method, path);
    if (status !== wanted)
      this.failures.push(`${sentAt} s hutch-${pod} ${method} ${path} ${status}`);
    return status === wanted;
  }
}

async function restart(pod: number, pods: Pods, clients: Clients): Promise<void> {
  clients.endpoints.delete(pod);
  await Bun.sleep(PRE_STOP_MS);
  await pods.stop(pod);
  say(`hutch-${pod} has stopped`);
  const restartMs = performance.now();
  pods.start(pod, resolve(options.to));
  setTimeout(() => pods.publish(pod), lateMs);
  await clients.untilReady(pod);
  say(`hutch-${pod} is ready at ${pods.addresses[pod]}, ${seconds(restartMs)} s after its start`);
}

async function drill(pods: Pods): Promise<number> {
  const clients = new Clients(pods, await pods.makeSecrets());
  const all = Array.from({ length: POD_COUNT }, (_, pod) => pod);
  for (const pod of all) pods.start(pod, resolve(options.from));
  await Promise.all(all.map((pod) => clients.untilReady(pod)));
  say("the cluster is ready");
  clients.start();
  for (const pod of all.toReversed()) await restart(pod, pods, clients);
  await Bun.sleep(PRE_STOP_MS);
  await clients.stop();
  const { failures, counts, written } = clients;
  let unreadCount = 0;
  for (const [at, path] of written.entries())
    if ((await clients.status(at % POD_COUNT, "GET", path)) !== 200) unreadCount++;
  for (const failure of failures.slice(0, FAILURES_SHOWN)) say(`failed: ${failure}`);
  const unready = failures.filter((failure) => failure.includes("/readyz")).length;
  say(`${failures.length - unready} of ${counts.requests} requests failed`);
  say(`${unready} of ${counts.probes} readiness probes failed`);
  say(`${unreadCount} of ${written.length} acknowledged writes cannot be read`);
  return failures.length + unreadCount === 0 && written.length > 0 ? 0 : 1;
}

async function runInside(prefix: string): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), "hutch-late-dns-"));
  const pods = new Pods(prefix, directory);
  const interrupted = new Promise<number>((end) => {
    for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => end(1));
  });
  try {
    return await Promise.race([drill(pods), interrupted]);
  } finally {
    await pods.kill();
    if (options.keep) say(`the logs are in ${directory}`);
    else rmSync(directory, { recursive: true });
  }
}

/** Makes the namespaces, runs this program again in the one that routes between them, and removes them. */
async function runOutside(): Promise<number> {
  if (!(lateMs >= 0)) throw new Error(`--late wants seconds, not "${options.late}"`);
  needs("unshare", "ip");
  const trial = await attempt(["unshare", "--net", "--mount", "ip", "link", "set", "lo", "up"]);
  if (!trial.isOk) cannotRun(excused("namespaces", trial.stderr)!);
  const prefix = `hutch-dns-${process.pid}`;
  const slots = Array.from({ length: 2 * POD_COUNT }, (_, slot) => nodeOf(prefix, slot));
  try {
    await makeRoutedNamespaces(prefix, slots.length);
    const self = [process.execPath, ...process.argv.slice(1), "--inside", prefix];
    const child = Bun.spawn([...entering(hubOf(prefix), self)], { stdout: "inherit" });
    for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill());
    return await child.exited;
  } finally {
    for (const name of [hubOf(prefix), ...slots]) await attempt(["ip", "netns", "delete", name]);
  }
}

process.exit(await (options.inside === undefined ? runOutside() : runInside(options.inside)));
