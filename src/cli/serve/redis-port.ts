/** The port for clients of Redis, where one is asked for. Clients that come before the node is ready are told so. */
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

export class RedisPort {
  readonly #config: Config;
  readonly #security: ClientSecurity;
  readonly #logger: Logger;
  readonly #isShared: boolean;
  #listener: RedisListener | undefined;
  #node: Node | undefined;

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
  }

  /** Where the port is shared it is taken now, and this fails as `take()` does. */
  async open(node: Node): Promise<void> {
    this.#node = node;
    if (this.#isShared) this.#listen();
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
    await this.#listener?.stop(graceMs);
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
