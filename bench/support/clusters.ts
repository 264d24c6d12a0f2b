/**
 * Clusters on this machine as child processes, each with a directory of its own: hutch through the harness, etcd with static members. One interface for both, so
 * that the same load runs on either.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  killAtExit,
  removeDirectory,
  runProgram,
  spawnServer,
  temporaryDirectory,
} from "./cleanup.ts";
import type { Target } from "../../src/load/lane.ts";
import { type Protocol, hutchProtocol } from "../../src/load/protocol.ts";
import { Load } from "../../src/load/load-generator.ts";
import { CallLoad, type StoreLoad } from "./call-load.ts";
import { etcdClient } from "./etcd-client.ts";
import { cpuSecondsOfProcess } from "./process-costs.ts";
import type { RunningLoad } from "./run-load.ts";
import { type Ports, freePorts } from "../../test/harness/free-port.ts";
import { type ClusterOptions, ClusterProcess } from "../../test/harness/node-process.ts";
import { until } from "../../test/harness/until.ts";

const START_MS_MAX = 30_000;
const STOP_MS_MAX = 10_000;
const PROBE_TIMEOUT_MS = 2000;
const LOG_CHARS_SHOWN = 2000;
const HOST = "127.0.0.1";
export const CHECKOUT = join(import.meta.dir, "..", "..");

export interface StoreCluster {
  readonly name: "hutch" | "etcd";
  /** Where clients connect; of etcd the leader first, which is where one node serves best. */
  readonly targets: readonly Target[];
  /** Over REST for hutch, and over gRPC for etcd. */
  load(options: StoreLoad): RunningLoad;
  /** Of the running nodes, since their start. */
  cpuSeconds(): number;
  pid(index: number): number;
  /** SIGKILL, as `kill -9`. */
  kill(index: number): Promise<void>;
  restart(index: number): void;
  /** This node alone says that it is ready. */
  isReady(index: number): Promise<boolean>;
  stop(): Promise<void>;
}

export interface Cluster extends StoreCluster {
  readonly name: "hutch";
  readonly protocol: (valueBytes: number) => Protocol;
  dataDirectory(index: number): string;
  /** OpenMetrics text of all nodes. */
  metrics(): Promise<string[]>;
}

const hasEnded = ({ exitCode, signalCode }: Bun.Subprocess): boolean =>
  exitCode !== null || signalCode !== null;

function cpuSecondsOf(children: readonly Bun.Subprocess[]): number {
  const running = children.filter((child) => !hasEnded(child));
  return running.reduce((sum, { pid }) => sum + cpuSecondsOfProcess(pid), 0);
}

/** Ends the processes, by force after `STOP_MS_MAX`, and removes their directory. */
async function stopAll(children: readonly Bun.Subprocess[], directory: string): Promise<void> {
  for (const child of children) child.kill("SIGTERM");
  const all = Promise.all(children.map((child) => child.exited));
  await Promise.race([all, Bun.sleep(STOP_MS_MAX)]);
  for (const child of children) child.kill("SIGKILL");
  await all;
  removeDirectory(directory);
}

/** The processes of a cluster, by the commands that start them. */
export class Processes {
  readonly directory: string;
  readonly #commands: readonly (readonly string[])[];
  readonly #children: Bun.Subprocess[];

  constructor(directory: string, commands: readonly (readonly string[])[]) {
    this.directory = directory;
    this.#commands = commands;
    this.#children = commands.map((_, index) => this.#spawn(index));
  }

  #spawn(index: number): Bun.Subprocess {
    return spawnServer(this.#commands[index]!, this.logFile(index));
  }

  logFile(index: number): string {
    return join(this.directory, `node-${index}.log`);
  }

  pid(index: number): number {
    return this.#children[index]!.pid;
  }

  cpuSeconds(): number {
    return cpuSecondsOf(this.#children);
  }

  async kill(index: number): Promise<void> {
    this.#children[index]!.kill("SIGKILL");
    await this.#children[index]!.exited;
  }

  restart(index: number): void {
    this.#children[index] = this.#spawn(index);
  }

  /** Polls until `complaint` has none; a process that ends meanwhile is an error with what it said last. */
  async until(
    what: string,
    complaint: () => Promise<string | undefined>,
    waitMs: number = START_MS_MAX,
  ): Promise<void> {
    const look = (): Promise<string | undefined> => {
      this.expectRunning(`start ${what}`);
      return complaint();
    };
    await until(`${what} starts`, look, (why) => why === undefined, waitMs);
  }

  /** Throws with the end of its log if a process has ended. */
  expectRunning(action: string): void {
    const ended = this.#children.findIndex(hasEnded);
    if (ended < 0) return;
    const { exitCode, signalCode } = this.#children[ended]!;
    throw new Error(
      `Cannot ${action}: a process ended with ${signalCode ?? exitCode}\n${this.#lastWords(ended)}`,
    );
  }

  #lastWords(index: number): string {
    return readFileSync(this.logFile(index), "utf8").slice(-LOG_CHARS_SHOWN);
  }

  async stop(): Promise<void> {
    await stopAll(this.#children, this.directory);
  }
}

export async function asks(url: string, init: RequestInit = {}): Promise<Response | undefined> {
  try {
    return await fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS), ...init });
  } catch {
    return undefined;
  }
}

export const urlOf = (target: Target): string =>
  `${target.tls ? "https" : "http"}://${target.hostname}:${target.port}`;

/** As `asks`, and trusts the target's authority. */
export function asksAt(
  target: Target,
  path: string,
  init: RequestInit = {},
): Promise<Response | undefined> {
  return asks(urlOf(target) + path, { ...init, ...(target.tls && { tls: target.tls }) });
}

async function metricsOf(targets: readonly Target[]): Promise<string[]> {
  const pages = targets.map(async (target) => (await asksAt(target, "/metrics"))?.text());
  return (await Promise.all(pages)).filter((page) => page !== undefined);
}

/** Nodes as the benches measure them: in one rack, and with the environment of the bench. */
export function startNodes(
  nodeCount: number,
  directory: string,
  options: ClusterOptions,
): Promise<ClusterProcess> {
  return ClusterProcess.start(nodeCount, directory, {
    ...options,
    args: ["--cluster", "bench", "--log-level", "warn", ...(options.args ?? [])],
    hasRacks: false,
    hasSeeds: nodeCount > 1,
    environmentOf: (index) =>
      Object.fromEntries(
        Object.entries({ ...process.env, ...options.environmentOf?.(index) }).flatMap(
          ([name, value]) => (value === undefined || name === "BUN_BE_BUN" ? [] : [[name, value]]),
        ),
      ),
    onSpawn(node) {
      killAtExit(node.child);
      options.onSpawn?.(node);
    },
  });
}

/**
 * @param nodeCount 1 starts a node without seeds
 * @param checkout whose program runs: that of this one, unless another version is to be compared
 * @param headers of the probing writes, for a cluster that needs a token
 */
export async function startHutchCluster(
  nodeCount: number,
  args: readonly string[] = [],
  checkout: string = CHECKOUT,
  headers: Readonly<Record<string, string>> = {},
): Promise<Cluster> {
  const directory = temporaryDirectory("hutch");
  const nodes = await startNodes(nodeCount, directory, { args, checkoutOf: () => checkout });
  const targets = nodes.urls.map((url) => ({ hostname: HOST, port: Number(new URL(url).port) }));
  const children = targets.map((_, index) => nodes.node(index).child);
  const complaint = (): Promise<string | undefined> => complaintAboutAcks(targets, headers);
  await until("the hutch cluster starts", complaint, (why) => why === undefined, START_MS_MAX);
  return {
    name: "hutch",
    targets,
    protocol: (valueBytes) => hutchProtocol("bench", valueBytes),
    load: ({ valueBytes, keyPrefix = "", windows, ...options }) =>
      new Load({
        ...options,
        protocol: hutchProtocol(`bench/${keyPrefix}`.slice(0, -1), valueBytes, [], windows),
      }),
    cpuSeconds: () => cpuSecondsOf(children),
    pid: (index) => children[index]!.pid,
    async kill(index) {
      children[index]!.kill("SIGKILL");
      await children[index]!.exited;
    },
    restart(index) {
      // The caller measures the return through `isReady`, and may stop the node before that.
      nodes.restart(index).catch((error) => process.stderr.write(`n${index + 1}: ${error}\n`));
      children[index] = nodes.node(index).child;
    },
    isReady: async (index) => (await asks(`${nodes.url(index)}/readyz`))?.ok === true,
    dataDirectory: (index) => nodes.dataDir(index),
    metrics: () => metricsOf(targets),
    stop: () => stopAll(children, directory),
  };
}

/** A write through every node at ALL is acknowledged by as many owners as there should be: what is measured is a cluster, not nodes each on its own. */
export async function complaintAboutAcks(
  targets: readonly Target[],
  headers: Readonly<Record<string, string>>,
): Promise<string | undefined> {
  const copies = Math.min(3, targets.length);
  for (const target of targets) {
    const answer = await asksAt(target, "/v1/kv/bench-probe/key", {
      method: "PUT",
      body: "probe",
      headers: { ...headers, "X-Consistency": "ALL" },
    });
    const acks = answer?.headers.get("x-acks") ?? "none";
    if (answer?.status !== 204 || !new RegExp(`\\bok=${copies}\\b`).test(acks))
      return `a PUT at ALL is answered with ${answer?.status ?? "nothing"}, X-Acks: ${acks}`;
  }
  return undefined;
}

export const HAS_ETCD = Bun.which("etcd") !== null;
/** More than a bench writes; the default of 2 GiB is for production. */
export const ETCD_QUOTA_BYTES = 8 * 1024 ** 3;
/** A member reads all its keys before it serves. */
const ETCD_START_MS_MAX = 180_000;

export interface EtcdCluster extends StoreCluster {
  readonly processes: Processes;
  readonly dataDirectories: readonly string[];
}

/** @param snapshot a file of `etcdctl snapshot save`, with which every member begins */
export async function startEtcdCluster(nodeCount: number, snapshot?: string): Promise<EtcdCluster> {
  const directory = temporaryDirectory("etcd");
  const ports = freePorts(nodeCount);
  const peerUrl = ({ peer }: Ports): string => `http://${HOST}:${peer}`;
  const members = ports.map((port, index) => `m${index + 1}=${peerUrl(port)}`).join(",");
  const dataDirectories = ports.map((_, index) => join(directory, `m${index + 1}`));
  const identities = ports.map((port, index) => [
    ...["--name", `m${index + 1}`, "--data-dir", dataDirectories[index]!],
    ...["--initial-advertise-peer-urls", peerUrl(port), "--initial-cluster", members],
    ...["--initial-cluster-token", "hutch-bench"],
  ]);
  if (snapshot !== undefined)
    for (const identity of identities)
      await runProgram(["etcdctl", "snapshot", "restore", snapshot, ...identity]);
  const commands = ports.map((port, index) => [
    ...["etcd", ...identities[index]!],
    ...["--listen-client-urls", `http://${HOST}:${port.client}`],
    ...["--advertise-client-urls", `http://${HOST}:${port.client}`],
    ...["--listen-peer-urls", peerUrl(port), "--initial-cluster-state", "new"],
    ...["--logger", "zap", "--log-level", "error"],
    ...["--quota-backend-bytes", String(ETCD_QUOTA_BYTES)],
  ]);
  const nodes = ports.map(({ client }) => ({ hostname: HOST, port: client }));
  const processes = new Processes(directory, commands);
  const isHealthy = async (target: Target): Promise<boolean> => {
    const answer = await asksAt(target, "/health");
    return answer?.ok === true && ((await answer.json()) as { health: string }).health === "true";
  };
  const complaint = async (): Promise<string | undefined> => {
    for (const node of nodes)
      if (!(await isHealthy(node))) return `port ${node.port} is not healthy`;
    return undefined;
  };
  await processes.until("the etcd cluster", complaint, ETCD_START_MS_MAX);
  const leader = await etcdLeaderOf(nodes);
  // `order[i]` is the process behind `targets[i]`.
  const order = [leader, ...nodes.keys().filter((index) => index !== leader)];
  const targets = order.map((index) => nodes[index]!);
  return {
    name: "etcd",
    targets,
    processes,
    dataDirectories,
    load: (options) => new CallLoad(etcdClient, options),
    cpuSeconds: () => processes.cpuSeconds(),
    pid: (index) => processes.pid(order[index]!),
    kill: (index) => processes.kill(order[index]!),
    restart: (index) => processes.restart(order[index]!),
    isReady: (index) => isHealthy(targets[index]!),
    stop: () => processes.stop(),
  };
}

export async function etcdLeaderOf(nodes: readonly Target[]): Promise<number> {
  for (const [index, node] of nodes.entries())
    if ((await metricsOf([node])).some((page) => /^etcd_server_is_leader 1$/m.test(page)))
      return index;
  throw new Error("Cannot find the leader of etcd: no member says that it leads");
}
