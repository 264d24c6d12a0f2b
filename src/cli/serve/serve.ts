/**
 * `hutch serve`: one node in the foreground, from its configuration to its exit code.
 *
 *   0. read the files of keys and tokens: a node that is to be closed must not be open for a moment
 *   1. take the ports: the cheapest thing to fail, and nothing is on disk yet
 *   2. open the data directory and the node; until then requests get 503; say so once it is ready
 *   3. wait for a signal, or for the store to give up
 *   4. end the Redis connections; not ready, no new work, let what is inside end, stop listening, close the store
 */

import { BUILD } from "../../base/build.ts";
import { type HutchError, messageOf } from "../../base/errors.ts";
import { createBunLogger } from "../../bun/logger/logger.ts";
import { OtlpTracer } from "../../bun/tracer/otlp-tracer.ts";
import type { Config } from "../../config.ts";
import { type Node, startNode } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";
import type { PeerPorts } from "../../ports/transport.ts";
import { type BunPortsOptions, createBunPorts } from "./bun-ports.ts";
import { ClientSecurity } from "../console/client-security.ts";
import { EXIT, exitCodeOf } from "../console/exit-codes.ts";
import { configFrom } from "../console/setting-options.ts";
import { announceOnceReady } from "./announcement.ts";
import { ClientPort } from "./client-port.ts";
import { dataDirOf, dataDirWarnings, loneFolder, makeParent } from "./core-folders.ts";
import { withRepairAdvice } from "./repair-advice.ts";
import { withDevelopmentReserve } from "./development-reserve.ts";
import { Door } from "./door.ts";
import { Ending } from "./ending.ts";
import { warnOfForeignSeeds } from "./foreign-seeds.ts";
import { refuseLoneReplacement } from "./lone-replacement.ts";
import { warnOfOverruledSettings } from "./overruled-settings.ts";
import { Neighbour, sharedAddress } from "./neighbour.ts";
import { RedisPort } from "./redis-port.ts";
import { bindPeers } from "./peer-ports.ts";
import { traceHeadersIn } from "./trace-headers.ts";
import { VERSION } from "../../base/version.ts";
import { complain, note } from "../console/terminal.ts";
import type { Options } from "../console/option-values.ts";

export async function serve(options: Options): Promise<void> {
  const isWelcome = options["welcome"] === true;
  const loaded = configFrom(options);
  const { origins, warnings } = loaded;
  const wanted = options["development"] === true ? withDevelopmentReserve(loaded) : loaded.config;
  // A first-time user sees only the messages that are meant for people.
  const isQuiet = isWelcome && origins.logLevel === "default";
  const config: Config = isQuiet ? { ...wanted, logLevel: "warn" } : wanted;
  warnings.forEach(note);
  const logger = loggerOf(config);
  const security = new ClientSecurity(config, logger);
  const tracer = tracerOf(config, logger);
  const ending = new Ending();
  const door = new Door(config.nodeId);
  const shared = sharedAddress(options);
  if (shared === undefined) dataDirWarnings(config, options).forEach(note);
  const dataDir = shared === undefined ? loneFolder(dataDirOf(config)) : config.dataDir;
  if (shared === undefined) refuseLoneReplacement(config, dataDir);
  const server = new ClientPort({
    app: door,
    hostname: config.listen.host,
    port: config.listen.port,
    logger,
    idleTimeout: Math.ceil(config.idleTimeoutMs / 1000),
    http2: config.http2,
    certificate: security.certificate,
  });
  const redis = new RedisPort(config, security, logger, shared !== undefined);
  security.watch([server, redis], (error) => ending.fail(error));
  process.on("SIGHUP", () => {
    if (!ending.onHangUp() && process.listenerCount("SIGHUP") === 1)
      logger.info("nothing_to_reload");
  });
  let node: Node | undefined;
  try {
    redis.take();
    await server.takeSocket(config);
    const peers = await bindPeers(config, logger);
    const world = { dataDir, logger, peers, server, tracer, sharesAddress: shared !== undefined };
    const startCommand = options["startCommand"]?.toString();
    node = await orEnd(openNode(config, { ...world, startCommand }, security, door), ending);
  } catch (error) {
    // The node may still be opening, and its ports and timers would keep the process alive. An exit is as safe as a
    // crash, and no request has been acknowledged yet.
    complain(error);
    void server.stop(0); // removes the file of the socket
    process.exit(exitCodeOf(error));
  }
  if (node === undefined) {
    logger.info("stopped_before_ready");
    void server.stop(0);
    process.exit(EXIT.ok);
  }
  door.open(node);
  redis.open(node).catch((error) => ending.fail(error));
  node.onFailure((error) => ending.fail(error));
  node.onGone(() => ending.endOrderly());
  const ready = announceOnceReady(node, config, dataDir, isWelcome);
  warnOfOverruledSettings(node, loaded, logger, shared !== undefined);
  warnOfForeignSeeds(node, logger, ready).catch((error) => ending.fail(error));
  if (shared !== undefined) {
    const neighbour = new Neighbour(node, config, logger);
    void neighbour.share(server, shared, ready);
    void neighbour.tellHost();
  }
  process.exitCode = await endOf(node, { server, redis }, config, logger, await ending.reason);
  await Promise.race([tracer?.stop(), Bun.sleep(LAST_SPANS_MS)]);
  // Anything that keeps the event loop alive (a timer, an idle connection) has nothing left to do.
  process.exit();
}

/**
 * A node that waits for others to form a cluster may wait for ever, so a signal ends the wait and
 * returns `undefined`. Open resources end with the process, which is as safe as a crash, because no
 * request has been acknowledged.
 */
function orEnd(opening: Promise<Node>, ending: Ending): Promise<Node | undefined> {
  const asked = ending.reason.then((failure) => {
    if (failure !== undefined) throw failure;
    return undefined;
  });
  return Promise.race([opening, asked]);
}

async function openNode(
  config: Config,
  world: BunPortsOptions & { readonly peers: PeerPorts; readonly sharesAddress: boolean },
  security: ClientSecurity,
  door: Door,
): Promise<Node> {
  const { memoryLimitBytes } = config;
  const { peers } = world;
  try {
    makeParent(config);
    return await startNode(config, () => ({
      ...createBunPorts({ ...world, memoryLimitBytes }),
      ...security.ports,
      sharesAddress: world.sharesAddress,
      onSeedsMissing: () => door.noteMissingSeeds(),
    }));
  } catch (error) {
    peers.datagrams.close();
    await peers.transport.close();
    throw withRepairAdvice(error, world.dataDir);
  }
}

function loggerOf({ logLevel: level, logFormat: format }: Config): Logger {
  return createBunLogger({ level, format, firstFields: { build: BUILD } });
}

/** The longest time for which an unresponsive trace collector may delay shutdown. */
const LAST_SPANS_MS = 1000;

function tracerOf(config: Config, logger: Logger): OtlpTracer | undefined {
  const { tracesUrl: url, tracesRatio, nodeId } = config;
  if (url === "") return undefined;
  const resource = { version: VERSION, nodeId, cluster: config.cluster };
  const headers = traceHeadersIn(process.env);
  return new OtlpTracer({ url, headers, ratio: Number(tracesRatio), resource, logger });
}

async function endOf(
  node: Node,
  { server, redis }: { server: ClientPort; redis: RedisPort },
  config: Config,
  logger: Logger,
  failure: HutchError | undefined,
): Promise<number> {
  if (failure !== undefined) {
    logger.error("node_failed", { code: failure.code, reason: failure.message });
    // The disk cannot be trusted with an orderly end: stop serving and exit.
    void server.stop(0);
    void redis.stop(0);
    return exitCodeOf(failure);
  }
  logger.info("node_stopping");
  const deadlineMs = performance.now() + config.shutdownTimeoutMs;
  const leftMs = () => Math.max(0, deadlineMs - performance.now());
  server.leaveShared(leftMs());
  const redisStopped = redis.stop(leftMs());
  // A draining node could refuse the second step of a command, such as the push of `LMOVE`.
  await Promise.race([redisStopped, Bun.sleep(Math.min(config.requestTimeoutMs, leftMs() / 2))]);
  await Promise.race([node.drain(), Bun.sleep(leftMs())]);
  await Promise.all([server.stop(leftMs()), redisStopped]);
  try {
    await node.close();
  } catch (error) {
    logger.error("close_failed", { reason: messageOf(error) });
    return exitCodeOf(error);
  }
  logger.info("node_stopped");
  return 0;
}
