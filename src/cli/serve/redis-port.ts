/**
 * The port for clients of Redis, where one is asked for. Clients that come before the node is ready are told so.
 *
 * A Redis client tries another address only if it cannot connect. With `redis-failover`, the port is therefore closed
 * until the node is ready, and while it is cut off.
 */
import type { Certificate } from "../../bun/socket/certificate.ts";
import { RedisListener } from "../../bun/socket/redis-listener.ts";
import type { Logger } from "../../ports/logger.ts";
import type { SocketClient, SocketOutlet } from "../../ports/socket.ts";
import { utf8 } from "../../base/bytes.ts";
import type { Config } from "../../config.ts";
import type { Node } from "../../node.ts";
import { RespConnection } from "../../redis/connection/resp-connection.ts";
import type { ClientSecurity } from "../console/client-security.ts";
import { withPortAdvice } from "../console/terminal.ts";

const LOADING = utf8("-LOADING the node is starting\r\n");
const CHECK_EVERY_MS = 100;

export class RedisPort {
  readonly #config: Config;
  readonly #security: ClientSecurity;
  readonly #logger: Logger;
  readonly #isShared: boolean;
  #listener: RedisListener | undefined;
  #node: Node | undefined;
  #isStopped = false;
  /** The end of the connections that a cut-off node has sent away. */
  #closing: Promise<void> | undefined;

  /** @param isShared all nodes of the machine serve the port (`--cores`), each as soon as it can */
  constructor(config: Config, security: ClientSecurity, logger: Logger, isShared: boolean) {
    this.#config = config;
    this.#security = security;
    this.#logger = logger;
    this.#isShared = isShared;
  }

  /** A port of its own, before the node opens. @throws HutchError `port-in-use`, `permission-denied`, `bad-config` */
  take(): void {
    if (!this.#isShared) this.#listen();
    // A port that is in use has failed the start by now.
    if (this.#config.redisFailover) this.#close();
  }

  /** A shared port is taken now, and one with failover until `stop`. This fails as `take()` does. */
  async open(node: Node): Promise<void> {
    this.#node = node;
    if (this.#config.redisFailover && this.#config.redisPort !== 0) await this.#follow(node);
    else if (this.#isShared) this.#listen();
  }

  /** A node is briefly not ready after each pause, which is no reason to drop its clients. */
  async #follow({ health }: Node): Promise<void> {
    for (; !this.#isStopped; await Bun.sleep(CHECK_EVERY_MS)) {
      const isCutOff = health.trouble === "cut-off";
      if (this.#listener !== undefined && isCutOff) {
        this.#logger.warn("redis_port_closed", { reason: "the node is cut off from most others" });
        this.#close();
      } else if (this.#listener === undefined && !isCutOff && health.readiness().isReady) {
        this.#listen();
        this.#logger.info("redis_port_opened");
      }
    }
  }

  #close(): void {
    this.#closing = this.#listener?.stop(this.#config.requestTimeoutMs);
    this.#listener = undefined;
  }

  #listen(): void {
    const { listen, redisPort } = this.#config;
    if (redisPort === 0) return;
    try {
      this.#listener = new RedisListener({
        hostname: listen.host,
        port: redisPort,
        isShared: this.#isShared,
        certificate: this.#security.certificate,
        logger: this.#logger,
        accept: (outlet) => redisClientOf(this.#node, outlet),
      });
    } catch (error) {
      throw withPortAdvice(error, "--redis-port");
    }
  }

  useCertificate(certificate: Certificate): void {
    this.#listener?.useCertificate(certificate);
  }

  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#listener?.stop(graceMs), this.#closing]);
  }
}

/** Serves a new connection. @param node `undefined` while it is starting */
export function redisClientOf(node: Node | undefined, outlet: SocketOutlet): SocketClient {
  if (node !== undefined) return new RespConnection(node.redis, outlet);
  return {
    receive: () => {
      outlet.write(LOADING, LOADING.length);
      outlet.end();
    },
    drained: () => undefined,
    ended: () => outlet.end(),
    stop: () => outlet.end(),
    closed: () => undefined,
  };
}
