/** `hutch/dev` on Bun: a node within this process. */

import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startHttpServer } from "../../bun/socket/http-server.ts";
import { writeToStandardError } from "../../bun/logger/logger.ts";
import { RedisListener } from "../../bun/socket/redis-listener.ts";
import { SETTINGS } from "../../config.ts";
import { loadConfig } from "../../config/load-config.ts";
import { type Node, startNode } from "../../node.ts";
import { type Logger, silentLogger } from "../../ports/logger.ts";
import { harmless } from "../console/terminal.ts";
import { createBunPorts } from "../serve/bun-ports.ts";
import { withDevelopmentReserve } from "../serve/development-reserve.ts";
import { Door } from "../serve/door.ts";
import { withRepairAdvice } from "../serve/repair-advice.ts";
import { redisClientOf } from "../serve/redis-port.ts";
import { Advances } from "./advances.ts";
import { DevClock } from "./dev-clock.ts";
import { type DevNode, type DevOptions, runningOr, type Started } from "./dev-node.ts";

export type { DevNode, DevOptions } from "./dev-node.ts";

const HOST = "127.0.0.1";
/** A request that is still open by then belongs to the host program, which is shutting down. */
const GRACE_MS = 1000;

/** The log belongs to the host program. A line that cannot be written is dropped and does not end that program. */
const logger: Logger = {
  ...silentLogger,
  error: (event, fields = {}) =>
    writeToStandardError(`${harmless(`hutch: ${event} ${JSON.stringify(fields)}`)}\n`),
};

/**
 * Starts a node for development and tests, on a free port unless `port` names one.
 *
 * @example
 * await using node = await start();
 * const client = new HutchClient({ urls: [node.url] });
 */
export function start(
  options: DevOptions & { readonly redisPort: number },
): Promise<DevNode & { readonly redisUrl: string }>;
/** Starts a node for development and tests. It has a `redisUrl` only with `redisPort`. */
export function start(options?: DevOptions): Promise<DevNode>;
export function start(options: DevOptions = {}): Promise<DevNode> {
  return runningOr(options, async (dataDir) => {
    if (dataDir === undefined) return startTemporary(options);
    mkdirSync(dataDir, { recursive: true });
    return startIn(dataDir, options);
  });
}

async function startIn(dataDir: string, { port = 0, redisPort }: DevOptions): Promise<Started> {
  const clock = new DevClock();
  const advances = new Advances(clock);
  let node: Node;
  let redis: RedisListener | undefined;
  // Clients learn the port from the node, so it has to be known first. A client that knows it
  // already is told to retry until the node is open.
  const door = new Door(SETTINGS.nodeId.default);
  const app: Pick<Door, "fetch"> = {
    fetch: (request, timeouts) => advances.admit(() => door.fetch(request, timeouts)),
  };
  const server = startHttpServer({ app, hostname: HOST, port, logger });
  const listen = `${HOST}:${server.port}`;
  try {
    if (redisPort !== undefined)
      redis = new RedisListener({
        hostname: HOST,
        port: redisPort,
        isShared: false,
        certificate: undefined,
        logger,
        accept: (outlet) => redisClientOf(node, outlet),
      });
    const config = withDevelopmentReserve(loadConfig({ flags: { listen }, environment: {} }));
    node = await startNode(config, () => ({
      ...createBunPorts({ dataDir, logger, server, clock }),
      scheduleFlush: (run) => clock.atEndOfTurn(run),
    }));
  } catch (error) {
    await redis?.stop();
    await server.stop(0);
    throw withRepairAdvice(error, dataDir);
  }
  door.open(node);
  return {
    url: `http://${listen}`,
    redisUrl: redis && `redis://${HOST}:${redis.port}`,
    advanceClock: (ms) => advances.advance(ms, node.inside.cluster),
    async stop() {
      // The listeners measure their grace with timers that a test may have faked.
      await waitAtMost(clock, 2 * GRACE_MS, redis?.stop(GRACE_MS));
      await waitAtMost(clock, GRACE_MS, node.drain());
      await waitAtMost(clock, 2 * GRACE_MS, server.stop(GRACE_MS));
      await node.close();
    },
  };
}

async function waitAtMost(clock: DevClock, ms: number, work?: Promise<void>): Promise<void> {
  const { promise: waited, resolve } = Promise.withResolvers<void>();
  const timer = clock.after(ms, resolve);
  await Promise.race([work, waited]).finally(() => timer.cancel());
}

/**
 * Starts in a temporary folder that is removed however this process ends: a shell removes it when
 * its input closes, which happens when this process is gone. The shell has its own process group,
 * so Ctrl-C does not reach it.
 */
async function startTemporary(options: DevOptions): Promise<Started> {
  const folder = mkdtempSync(join(tmpdir(), "hutch-dev-"));
  const remover = Bun.spawn(["sh", "-c", 'read -r _; rm -rf "$1"', "hutch", folder], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  remover.unref();
  const remove = async (): Promise<void> => {
    await remover.stdin.end();
    await remover.exited;
  };
  try {
    const started = await startIn(join(folder, "node"), options);
    return { ...started, stop: () => started.stop().finally(remove) };
  } catch (error) {
    await remove();
    throw error;
  }
}
