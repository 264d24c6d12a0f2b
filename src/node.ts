/**
 * The composition root: from a configuration and ports to a running node.
 *
 *   versions of the other nodes -> data directory (lock, identity) -> cluster found or founded -> store -> cluster,
 *     clients, administration -> REST application
 *
 * Everything that touches the outside comes in as a port, so the same node runs on a machine (`cli/serve/serve.ts`),
 * inside another program (`index.ts`), and in the simulator. Shutdown goes the other way: `drain` lets running
 * operations finish, and `close` marks the directory as clean. A node that is not closed has crashed, and detects that
 * at its next start.
 */
import { hex } from "./base/bytes.ts";
import { CorruptionError, HutchError } from "./base/errors.ts";
import { Metrics } from "./base/telemetry/metrics.ts";
import { Admin } from "./cluster/interface/admin/admin.ts";
import { ClusterBootstrap } from "./node/cluster-bootstrap.ts";
import type { ClusterNode } from "./cluster/cluster-node.ts";
import { recoverBucketsAtStart } from "./cluster/whole-buckets/bucket-changes/bucket-recovery.ts";
import { dueOfEntry, retainEntries } from "./cluster/local/keyspace/replica-store.ts";
import type { LocalNode } from "./cluster/local/node/local-node.ts";
import { saveLayouts, storedLayouts } from "./cluster/membership/layout/layout-store.ts";
import type { Config } from "./config.ts";
import { MemoryWatch } from "./node/memory-watch.ts";
import { NO_SOCKETS } from "./node/no-sockets.ts";
import { observationOf } from "./node/node-metrics.ts";
import type { NodePorts } from "./node/node-ports.ts";
import { respNodeOf } from "./node/node-redis.ts";
import { refuseOtherVersions } from "./node/version-check.ts";
import { selfOf } from "./node/node-self.ts";
import { type AppOptions, type HttpServices, httpServices } from "./http/exchange/services.ts";
import { type App, appOn } from "./http/app.ts";
import { DiskError, type DiskErrorKind } from "./ports/disk.ts";
import type { Logger } from "./ports/logger.ts";
import type { MemoryPressure } from "./ports/memory.ts";
import { hostOfAddress } from "./base/machine/this-machine.ts";
import { clientAddressOf } from "./node/node-config.ts";
import type { RespNode } from "./redis/connection/resp-connection.ts";
import type { LayoutState } from "./ring/layout-state.ts";
import { ALIVE_EVERY_MS, AliveMark } from "./storage/alive-mark.ts";
import { DataDirectory } from "./storage/data-directory.ts";
import { Store, type StoreOptions } from "./storage/store.ts";
import { blockShareBytes } from "./ports/memory-shares.ts";

export interface Node {
  /** The REST API; `app.fetch(request)` needs no server. */
  readonly app: App;
  readonly id: string;
  /** For Redis clients on a socket. */
  readonly redis: RespNode;
  /** Whether clients should come to this node. */
  readonly health: Pick<Admin, "readiness" | "trouble">;
  /** The node's internals, for tests and the simulator. */
  readonly inside: { readonly store: Store; readonly cluster: ClusterNode };
  /** Reports not ready and refuses new operations. Resolves when those in flight have ended. */
  drain(): Promise<void>;
  /** After `drain`: everything on disk, files closed, lock released. */
  close(): Promise<void>;
  /** The disk has failed. The node serves nothing from now on and should be stopped. */
  onFailure(listener: (error: HutchError) => void): void;
  /** The node has left its cluster or was removed. It should stop, and cannot restart with this data. */
  onGone(listener: () => void): void;
}

/**
 * Opens a node. Only one at a time may have the data directory of `ports.disk`.
 *
 * @throws HutchError `data-dir-in-use`, `data-dir-unusable`, `permission-denied`, `data-refused`, `io-error`; nothing
 * is left open then.
 */
export async function startNode(config: Config, makePorts: () => NodePorts): Promise<Node> {
  try {
    const ports = makePorts();
    // A node without sockets would wait for its seeds for ever.
    return await openNode(ports.peers === undefined ? { ...config, seeds: [] } : config, ports);
  } catch (error) {
    throw startError(error);
  }
}

async function openNode(config: Config, ports: NodePorts): Promise<Node> {
  const { disk, clock, random, peers = NO_SOCKETS } = ports;
  const isAlone = config.seeds.length === 0;
  const note = `node ${config.nodeId}`;
  const { partitions, forkCluster } = config;
  const asking = refuseOtherVersions(config, ports, peers.transport);
  if (asking !== undefined) await asking;
  const directory = DataDirectory.open(disk, clock, random, note, partitions, isAlone, forkCluster);
  let bootstrap: ClusterBootstrap | undefined;
  let store: Store | undefined;
  try {
    bootstrap = new ClusterBootstrap(config, ports, peers, directory);
    const formed = await bootstrap.findCluster();
    const retention = new Retention();
    const owner = { ...directory.logOwner, wasClean: directory.wasClean };
    // The lost writes come from the other replicas, if there are any.
    const onDamagedLog = isAlone || directory.wasWholeCluster ? "refuse" : "quarantine";
    const storeOptions = storeOptionsOf(config, ports.memory, retention);
    store = await Store.open(ports, { ...storeOptions, onDamagedLog }, owner);
    ports.memory?.onShortage?.(() => store?.releaseMemory());
    ports.memory?.onMapLimit?.((mappedBytesMax) => store?.limitMaps(mappedBytesMax));
    if (store.stats().lostRanges > 0) directory.renewIncarnation();
    const layouts = await layoutsOf(store, ports.logger, bootstrap, formed?.layouts);
    refuseGone(layouts, hex(directory.identity.nodeId));
    const { syncStuckMs } = config;
    // A rollback under the running node is noticed long before a tombstone may be collected.
    const aliveEveryMs = Math.min(ALIVE_EVERY_MS, config.gcDelayMs / 10);
    const alive = new AliveMark(disk, clock, ports.logger, aliveEveryMs, syncStuckMs);
    const parts = { config, ports, directory, store, retention, alive };
    return await assemble(parts, bootstrap, layouts);
  } catch (error) {
    bootstrap?.close();
    await store?.close();
    await ports.workers.close();
    directory.release();
    throw error;
  }
}

/**
 * The layouts from the local disk or else from the cluster that was found or founded. They are durable before they are
 * announced.
 */
async function layoutsOf(
  store: Store,
  logger: Logger,
  bootstrap: ClusterBootstrap,
  found: LayoutState | undefined,
): Promise<LayoutState> {
  const stored = readLayouts(store, logger);
  await bootstrap.refuseLivingOriginal(stored);
  if (stored !== undefined && !bootstrap.hasLostOthers(stored)) return stored;
  const layouts = found ?? (await bootstrap.findLayouts());
  await saveLayouts(store, layouts);
  return layouts;
}

/** Refuses the data of a node that has left or was removed, because the cluster has moved on from it. */
function refuseGone(layouts: LayoutState, self: string): void {
  const version = layouts.removed.get(self);
  if (version === undefined) return;
  throw new HutchError(
    "data-refused",
    `Cannot start: this node left the cluster with layout version ${version}; start it with an ` +
      "empty data directory to join again",
  );
}

/** The time at which a compaction starts. One that starts before the node knows the time expires nothing. */
class Retention {
  nowMs: (() => number) | undefined;
  /** False while the node is busy with clients. */
  mayScrub: () => boolean = () => true;

  instants(): Readonly<Record<string, number>> {
    return this.nowMs === undefined ? {} : { nowMs: this.nowMs() };
  }
}

/** The scrub pauses while background work gets less than this share of the time. */
const SCRUB_SHARE_MIN = 0.5;

/**
 * This many memtables would fill the memory. At worst there are three, plus one in the worker that flushes it. The rest
 * is for requests.
 */
const MEMTABLES_IN_MEMORY = 16;
/** See `StoreOptions.flushJitter`. */
const FLUSH_JITTER = 0.25;
/** Of the memory limit. A GiB of it then holds the filters of some 38 million prefixes. */
const PREFIX_FILTER_SHARE = 1 / 16;

/** The store's settings have the names of its options, and the type checker ensures that none is missing. */
function storeOptionsOf(
  config: Config,
  memory: MemoryPressure | undefined,
  retention: Retention,
): StoreOptions {
  const most = Math.floor((memory?.limitBytes ?? Infinity) / MEMTABLES_IN_MEMORY);
  const memtableBytes = Math.min(config.memtableBytes, most);
  const mayScrub = (): boolean => retention.mayScrub();
  const retained = (): Readonly<Record<string, number>> => retention.instants();
  return {
    ...config,
    memtableBytes,
    blockCacheBytes: blockShareBytes(memory, config),
    prefixFilterBytes: (memory?.limitBytes ?? Infinity) * PREFIX_FILTER_SHARE,
    flushJitter: FLUSH_JITTER,
    retention: retained,
    mayScrub,
    retain: retainEntries,
    dueOf: dueOfEntry,
  };
}

/** A corrupt layout is obtained again: the other nodes have it, and a single node computes the same one. */
function readLayouts(store: Store, logger: Logger): LayoutState | undefined {
  try {
    return storedLayouts(store);
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError)) throw thrown;
    store.reportDamage(thrown);
    logger.error("layout_lost", { reason: thrown.message });
    return undefined;
  }
}

interface NodeParts {
  readonly config: Config;
  readonly ports: NodePorts;
  readonly directory: DataDirectory;
  readonly store: Store;
  readonly retention: Retention;
  readonly alive: AliveMark;
}

async function assemble(
  parts: NodeParts,
  bootstrap: ClusterBootstrap,
  layouts: LayoutState,
): Promise<Node> {
  const { config, ports, store, retention } = parts;
  // Each event happens once, and a listener that registers later is notified too.
  const failure = Promise.withResolvers<HutchError>();
  const ending = Promise.withResolvers<void>();
  store.onFailure(failure.resolve);
  const metrics = new Metrics();
  const cluster = await bootstrap.enter(store, layouts, metrics);
  const { local, clients, links, mechanisms, others, cursors, scripts, channels } = cluster;
  const admin = new Admin(cluster, metrics);
  for (const part of [cluster, bootstrap, clients.listing, channels]) part.defineMetrics(metrics);
  local.events.failed.on(failure.resolve);
  local.events.gone.on(ending.resolve);
  retention.nowMs = () => local.nowMs();
  retention.mayScrub = () => local.work.pace.share >= SCRUB_SHARE_MIN;
  const neighbours = (): string[] => (ports.sharesAddress ? others.namesOnThisHost() : []);
  const memoryWatch = new MemoryWatch(config, ports.clock, store, clients);
  const services = httpServices(
    appOptionsOf(parts, memoryWatch, {
      kv: clients,
      links,
      admin,
      metrics,
      others,
      neighbours,
      cursors,
      scripts,
      channels,
    }),
  );
  const app = appOn(services);
  local.events.deadRemoved.on((names) => services.audit.removedAutomatically(names));
  parts.alive.start();
  local.data.state.expectAllAmendments();
  local.data.state.start();
  mechanisms.start();
  await recoverBucketsAtStart(local);
  const stopSampling = startSampling(services, local, memoryWatch);
  return {
    app,
    id: clients.nodeId,
    redis: respNodeOf(config, services, cursors),
    health: admin,
    inside: { store, cluster },
    drain: async () => {
      // This comes first, because a node that has announced its stop no longer counts as a replica.
      local.work.stages.runListed();
      admin.drain();
      channels.stop();
      await mechanisms.stop();
    },
    close: async () => {
      stopSampling();
      admin.close();
      await cluster.close();
      bootstrap.close();
      await closeNode(parts, local);
    },
    onFailure: (listener) => void failure.promise.then(listener),
    onGone: (listener) => void ending.promise.then(listener),
  };
}

/** Starts the histories of the dashboard and of the memory, and returns the function that stops them. */
function startSampling(
  { meter, history }: HttpServices,
  local: LocalNode,
  memoryWatch: MemoryWatch,
): () => void {
  // A simulated node has no meter, so these timers take no part in the schedule of a seed.
  if (meter !== undefined) {
    history.start(local, local.store.readingJobs);
    memoryWatch.start(meter);
  }
  return () => {
    history.stop();
    memoryWatch.stop();
  };
}

function appOptionsOf(
  { config, ports, directory, store }: NodeParts,
  { trend }: MemoryWatch,
  node: Pick<
    AppOptions,
    "kv" | "links" | "others" | "neighbours" | "cursors" | "scripts" | "channels"
  > & {
    readonly admin: Admin;
    readonly metrics: Metrics;
  },
): AppOptions {
  const { metrics } = node;
  ports.defineMetrics?.(metrics);
  return {
    ...ports,
    ...observationOf(config, ports, directory.identity, metrics),
    ...node,
    refusals: node.admin.strain.refusals,
    self: selfOf(config, ports, node.admin, trend, store.readingJobs),
    hosts: hostsOf(config),
    origins: config.allowedOrigins.split(",").filter((origin) => origin !== ""),
    limits: {
      keyBytesMax: config.keyBytesMax,
      redisKeyBytesMax: config.redisKeyBytesMax,
      redisMultiKey: config.redisMultiKey,
      valueBytesMax: config.valueBytesMax,
      watchesMax: config.watchesMax,
      requestTimeoutMs: config.requestTimeoutMs,
      requestTimeoutMsMax: config.requestTimeoutMaxMs,
      idleTimeoutMs: config.idleTimeoutMs,
    },
  };
}

/** The host names that clients may use, without ports. */
function hostsOf(config: Config): string[] {
  const { listen, hostNames } = config;
  const advertised = hostOfAddress(clientAddressOf(config));
  return [listen.host, advertised, ...hostNames.split(",")].filter((host) => host !== "");
}

const WORKERS_WAIT_MS = 2000;

/**
 * The identity is marked clean only after everything else is durable. If the store fails to close, it looks like a
 * crash.
 */
async function closeNode(
  { ports, directory, store, alive }: NodeParts,
  { data, cluster }: LocalNode,
): Promise<void> {
  const claims = cluster.claims.close();
  await data.state.close();
  alive.check();
  const isClean =
    (await store.close()) && data.replica.name.mayOutlive && !data.state.owesComparison;
  // Workers that are in the middle of a compaction end with the process.
  const waited = Promise.withResolvers<void>();
  const timer = ports.clock.after(WORKERS_WAIT_MS, waited.resolve);
  await Promise.race([ports.workers.close(), waited.promise]).finally(() => timer.cancel());
  await alive.stop(isClean);
  if (isClean) directory.closeClean(claims);
  else directory.release();
  if (store.failure !== undefined) throw store.failure;
}

const START_CODES = {
  "not-found": "data-dir-unusable",
  exists: "data-dir-unusable",
  "read-only": "data-dir-unusable",
  locked: "data-dir-in-use",
  permission: "permission-denied",
  "no-space": "io-error",
  "too-many-files": "io-error",
  "sync-failed": "io-error",
  io: "io-error",
} as const satisfies Record<DiskErrorKind, string>;

/** Translates a disk error at start into a documented error code. */
function startError(thrown: unknown): unknown {
  if (!(thrown instanceof DiskError)) return thrown;
  const { kind, message } = thrown;
  const isAboutIt = message.startsWith("Cannot open data directory");
  const whole = isAboutIt ? message : `Cannot open the data directory: ${message}`;
  return new HutchError(START_CODES[kind], whole, { cause: thrown });
}
