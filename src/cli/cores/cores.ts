/**
 * `hutch serve --cores`: several nodes on one machine, as the child processes of this one, behind
 * one address.
 *
 *   1. common causes of failure are checked first: settings, ports, data of more nodes than wanted
 *   2. until the first node serves the shared address, this process does; then the kernel distributes connections
 *   3. a node that dies starts again, after a second at first and a minute at last; one that was refused stays down;
 *      the others go on. One that leaves the cluster is not started again
 *   4. a signal stops one after the other, so that the remaining nodes serve the requests
 *
 * The exit code is 0, or that of the first node that ended otherwise, as `hutch serve` has it.
 *
 * Each core runs a complete node behind `SO_REUSEPORT`, which needs no proxy and no new format for layouts or messages.
 * With threads that share one store, every request would cross threads, and one crash would stop them all.
 *
 * The nodes' common label `host` keeps replicas on different machines. It defaults to the `node-id`, which is unique
 * and outlives a container's host name. When a single node gets further cores, a layout change replaces its default
 * label `host1`, but no label that an operator chose. A restart with fewer cores is refused, because it must not remove
 * a member.
 */
import { availableParallelism } from "node:os";
import { HutchError } from "../../base/errors.ts";
import { type HttpServer, startHttpServer } from "../../bun/socket/http-server.ts";
import { createBunLogger, writeToStandardError } from "../../bun/logger/logger.ts";
import { machineMemory } from "../../bun/memory/memory-guard.ts";
import type { Config } from "../../config.ts";
import type { Logger } from "../../ports/logger.ts";
import type { NodePlan } from "../cluster/cluster-plan.ts";
import { type ChildNode, Crew, type NodeEnd, setAside } from "../cluster/crew.ts";
import { ClientSecurity } from "../console/client-security.ts";
import { EXIT, exitCodeOf } from "../console/exit-codes.ts";
import { configFrom } from "../console/setting-options.ts";
import { LEFT_MARK, SHARING_MARK, note } from "../console/terminal.ts";
import { announce } from "../serve/announcement.ts";
import {
  CORES_MAX,
  coresIn,
  dataDirOf,
  dataDirWarnings,
  makeFolder,
  makeParent,
  tooFew,
} from "../serve/core-folders.ts";
import { refuseLoneReplacement } from "../serve/lone-replacement.ts";
import { Door } from "../serve/door.ts";
import { Ending } from "../serve/ending.ts";
import { planCores } from "./core-plan.ts";
import type { Options } from "../console/option-values.ts";

const RESTART_MS_MIN = 1000;
const RESTART_MS_MAX = 60_000;
/**
 * The exit codes that a service manager does not restart either: usage, data directory, permission,
 * refused.
 */
const FINAL_CODES: readonly number[] = [
  EXIT.usage,
  EXIT.dataDirectory,
  EXIT.permission,
  EXIT.refused,
];

export async function serveCores(options: Options): Promise<void> {
  requireSharedPorts(process.platform);
  const loaded = configFrom(options);
  const { config } = loaded;
  loaded.warnings.forEach(note);
  const logger = createBunLogger({ level: config.logLevel, format: config.logFormat });
  dataDirWarnings(config, options).forEach(note);
  const dataDir = dataDirOf(config);
  refuseLoneReplacement(config, dataDir);
  const known = coresIn(dataDir);
  const memoryBytes = config.memoryLimitBytes || machineMemory();
  const cores = chooseCores(dataDir, config.cores, known);
  const plans = planCores({ options, loaded, dataDir, cores, memoryBytes });
  const placeholder = openPlaceholder(config, logger);
  makeParent(config);
  makeFolder(dataDir);
  const ending = new Ending();
  const isFresh = known.length === 0;
  const machine = new Machine({ config, dataDir, plans, placeholder, logger, isFresh });
  process.on("SIGHUP", () => {
    if (!ending.onHangUp()) machine.reload();
  });
  void ending.reason.then((failure) => {
    if (failure !== undefined) logger.error("cores_failed", { reason: failure.message });
    machine.stop(failure === undefined ? EXIT.ok : exitCodeOf(failure));
  });
  process.exitCode = await machine.run();
  process.exit();
}

/** Only Linux spreads the connections of one port over several processes. */
export function requireSharedPorts(platform: string): void {
  if (platform === "linux") return;
  throw new HutchError(
    "bad-config",
    `Cannot use --cores on "${platform}": only Linux lets several nodes share a port; ` +
      "use --cores 1, or `hutch cluster` for nodes with a port each",
  );
}

/**
 * The numbers of the nodes to run: those that have data, and as many new ones as are wanted
 * besides.
 *
 * @param wanted 0 for one on each core
 * @throws HutchError `data-refused` if fewer nodes are requested than have data
 */
export function chooseCores(dataDir: string, wanted: number, known: readonly number[]): number[] {
  const own = Math.min(availableParallelism(), CORES_MAX);
  const count = wanted === 0 ? Math.max(own, known.length) : wanted;
  if (count < known.length) throw tooFew(dataDir, count, known.length);
  const free = Array.from({ length: CORES_MAX }, (_, index) => index + 1).filter(
    (core) => !known.includes(core),
  );
  return [...known, ...free.slice(0, count - known.length)].sort((a, b) => a - b);
}

/** Responds on the shared address until a node can. Throws if another program has the address. */
function openPlaceholder(config: Config, logger: Logger): HttpServer {
  const { certificate } = new ClientSecurity(config, logger);
  const { host: hostname, port } = config.listen;
  const { http2, nodeId } = config;
  const options = { app: new Door(nodeId), hostname, port, logger, certificate, http2 };
  // Another process that shares its port would let us bind too, and clients would reach both sets
  // of nodes at random.
  void startHttpServer(options).stop(0);
  return startHttpServer({ ...options, isShared: true });
}

interface MachineOptions {
  readonly config: Config;
  readonly dataDir: string;
  readonly plans: readonly NodePlan[];
  readonly placeholder: HttpServer;
  readonly logger: Logger;
  /** No node has data yet, so a node that fails to start leaves no data unavailable. */
  readonly isFresh: boolean;
}

class Machine extends Crew {
  readonly #options: MachineOptions;
  /** Each node's restart backoff, and the time at which it became ready. */
  readonly #restartMs = new Map<ChildNode, number>();
  readonly #readyMs = new Map<ChildNode, number>();
  /** The nodes that serve the shared address. */
  readonly #sharing = new Set<ChildNode>();
  readonly #left = new Set<ChildNode>();
  #isAnnounced = false;

  constructor(options: MachineOptions) {
    super(options.plans);
    this.#options = options;
  }

  /** Makes all nodes reload their files. A starting node reads them anyway, and a signal might kill it. */
  reload(): void {
    for (const node of this.nodes) if (node.isReady) node.signal("SIGHUP");
  }

  /** @param exitCode the exit code if the cause is not a node */
  override stop(exitCode = 0): void {
    this.startNoMore();
    void this.#options.placeholder.stop(0);
    // A node that exceeds its shutdown timeout must not delay the others.
    setTimeout(() => this.#stopAll(), this.#options.config.shutdownTimeoutMs).unref();
    this.#stopNext();
    this.endIfEmpty(exitCode);
  }

  #stopNext(): void {
    this.nodes.findLast(({ isRunning }) => isRunning)?.stop();
  }

  #stopAll(): void {
    for (const node of this.nodes) if (!node.isAsked) node.stop();
  }

  override ready(node: ChildNode): void {
    const { logger } = this.#options;
    this.#readyMs.set(node, performance.now());
    logger.info("node_ready", { nodeId: node.plan.id, address: node.plan.listen });
  }

  logged(node: ChildNode, line: string): void {
    writeToStandardError(`${labelled(line, node.plan.id)}\n`);
  }

  override printed(node: ChildNode, line: string): void {
    if (line.includes(LEFT_MARK)) this.#left.add(node);
    if (!line.includes(SHARING_MARK)) return;
    this.#sharing.add(node);
    void this.#options.placeholder.stop(0);
    this.#announce();
  }

  override ended(node: ChildNode, end: NodeEnd): void {
    this.#sharing.delete(node);
    if (this.isStopping) {
      this.endIfEmpty(end.exitCode);
      return this.#stopNext();
    }
    if (this.#left.has(node)) this.#retire(node);
    else this.#mourn(node, end);
    this.#announce();
    this.endIfEmpty(end.exitCode);
  }

  /** The node has handed over its data, and would refuse to start with this directory. */
  #retire(node: ChildNode): void {
    const { id, dataDir } = node.plan;
    this.forget(node);
    const isOwn = dataDir !== this.#options.dataDir;
    const data = isOwn ? setAside(dataDir) : dataDir;
    this.#options.logger.info("node_left", { nodeId: id, data });
  }

  #mourn(node: ChildNode, { exitCode, how }: NodeEnd): void {
    const { logger, isFresh } = this.#options;
    const told = { nodeId: node.plan.id, reason: how };
    if (isFresh && !this.#isAnnounced) {
      logger.error("node_not_started", told);
      return super.stop(exitCode);
    }
    if (FINAL_CODES.includes(exitCode)) return logger.error("node_stays_down", told);
    const ranMs = performance.now() - (this.#readyMs.get(node) ?? Infinity);
    this.#readyMs.delete(node);
    const isLate = ranMs < RESTART_MS_MAX && this.#restartMs.has(node);
    const delayMs = isLate ? this.#restartMs.get(node)! : RESTART_MS_MIN;
    this.#restartMs.set(node, Math.min(2 * delayMs, RESTART_MS_MAX));
    logger.error("node_starts_again", { ...told, inMs: delayMs });
    this.startLater(node, delayMs);
  }

  /** Announces once, when all running nodes serve clients. */
  #announce(): void {
    const { config, dataDir } = this.#options;
    const nodes = this.nodes.filter(({ isRunning }) => isRunning);
    const areSharing = nodes.every((node) => this.#sharing.has(node));
    if (this.#isAnnounced || nodes.length === 0 || !areSharing) return;
    this.#isAnnounced = true;
    const lines = nodes.map(({ plan: { id, url, peer } }) => `  ${id}  ${url}  peers ${peer}`);
    announce(config, [`${nodes.length} nodes, data in ${dataDir}`, ...lines].join("\n"));
  }
}

/** Labels a line of the shared log with its node: as a field of a JSON line, otherwise as a prefix. */
export function labelled(line: string, id: string): string {
  return line.startsWith('{"') ? `{"nodeId":"${id}",${line.slice(1)}` : `${id} | ${line}`;
}
