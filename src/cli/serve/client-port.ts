/**
 * The client addresses of a node: its own address and, where several nodes run on one machine
 * (`--cores`), the one that all of them serve. There each node listens for itself, and the kernel
 * distributes new connections among them. A node may also listen on a Unix socket.
 */
import {
  type HttpServer,
  type HttpServerOptions,
  type SocketServer,
  startHttpServer,
  startSocketServer,
} from "../../bun/socket/http-server.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { ServerLoad } from "../../bun/meters/process-meter.ts";
import type { Address } from "../../config/setting-kinds.ts";
import type { Config } from "../../config.ts";
import { TypingMistake } from "../console/terminal.ts";

/** Another process may hold the shared address briefly. */
const AGAIN_MS = 1000;
const SOCKET_MODES = { owner: 0o600, group: 0o660, all: 0o666 } as const;

export class ClientPort implements HttpServer, ServerLoad {
  readonly #own: HttpServer;
  #options: HttpServerOptions;
  #shared: HttpServer | undefined;
  #socket: SocketServer | undefined;
  #isStopping = false;

  /** @throws HutchError as `startHttpServer` does */
  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#own = startHttpServer(options);
  }

  get hostname(): string {
    return this.#own.hostname;
  }

  get port(): number {
    return this.#own.port;
  }

  get sharedPort(): number | undefined {
    return this.#shared?.port;
  }

  /** Listens on the Unix socket of the configuration, if it has one. @throws HutchError as `startSocketServer` does */
  async takeSocket({
    socket,
    socketAccess,
  }: Pick<Config, "socket" | "socketAccess">): Promise<void> {
    if (socket === "") return;
    try {
      this.#socket = await startSocketServer(socket, SOCKET_MODES[socketAccess], this.#options);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      throw new TypingMistake(thrown.message, "another path with --socket", thrown.code);
    }
  }

  /** Settles when the node also listens on the shared address. Retries until it can. */
  async share({ host, port }: Address): Promise<void> {
    for (let hasTold = false; !this.#isStopping; await Bun.sleep(AGAIN_MS)) {
      try {
        const options = { ...this.#options, hostname: host, port, isShared: true };
        this.#shared = startHttpServer(options);
        return;
      } catch (thrown) {
        if (!hasTold)
          this.#options.logger.warn("shared_address_taken", { reason: messageOf(thrown) });
        hasTold = true;
      }
    }
  }

  /** New connections go to the others. */
  leaveShared(graceMs: number): void {
    this.#isStopping = true;
    void this.#shared?.stop(graceMs);
  }

  pendingRequests(): number {
    return (
      this.#own.pendingRequests() +
      (this.#shared?.pendingRequests() ?? 0) +
      (this.#socket?.pendingRequests() ?? 0)
    );
  }

  async useCertificate(certificate: Parameters<HttpServer["useCertificate"]>[0]): Promise<void> {
    this.#options = { ...this.#options, certificate };
    await Promise.all([
      this.#own.useCertificate(certificate),
      this.#shared?.useCertificate(certificate),
    ]);
  }

  async stop(graceMs?: number): Promise<void> {
    this.#isStopping = true;
    await Promise.all([
      this.#own.stop(graceMs),
      this.#shared?.stop(graceMs),
      this.#socket?.stop(graceMs),
    ]);
  }
}
