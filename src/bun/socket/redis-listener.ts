/** The port for clients of Redis: sockets of the machine for `redis/connection/resp-connection.ts`. */
import type { Logger } from "../../ports/logger.ts";
import type { SocketClient, SocketOutlet } from "../../ports/socket.ts";
import type { Certificate } from "./certificate.ts";
import { listenError } from "./listen-error.ts";
import { openFilesLimit } from "../meters/open-files-limit.ts";

export interface RedisListenerOptions {
  readonly hostname: string;
  readonly port: number;
  /** As in `HttpServerOptions`. */
  readonly isShared: boolean;
  readonly certificate: Pick<Certificate, "cert" | "key"> | undefined;
  /** How long a client may leave its replies unread; for tests. */
  readonly stuckSeconds?: number;
  readonly logger: Logger;
  readonly accept: (outlet: SocketOutlet) => SocketClient;
}

/** A further client gets an error and is disconnected. */
export const CLIENTS_MAX = 10_000;
/**
 * Clients never get the highest file descriptors, which stay free for HTTP, peers and the store. The system assigns
 * the lowest free number, so a socket with such a number shows that all lower ones are in use.
 */
const RESERVED_DESCRIPTORS = 128;
/** The idle time before TCP probes whether a client has vanished. Redis has the same default. */
const KEEPALIVE_MS = 300_000;
const WARNING_INTERVAL_MS = 60_000;
/** The limit on replies that a client has not read. Beyond it, its connection counts as full. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** A client that reads no replies for this long is disconnected, because it may have vanished unnoticed. */
const STUCK_SECONDS = 60;
/** A stopping node waits this long after its last reply for the client to close too. */
const LINGER_MS = 250;
const FULL = new TextEncoder().encode("-ERR max number of clients reached\r\n");

interface Connected {
  client: SocketClient | undefined;
  outlet: Outlet | undefined;
}
type Socket = Bun.Socket<Connected>;

/** Buffers the bytes that the kernel does not accept at once. */
class Outlet implements SocketOutlet {
  readonly address: string;
  readonly #socket: Socket;
  readonly #stuckSeconds: number;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #isEnding = false;
  /** Set when the node stops, which the client does not expect. */
  #lingers = false;

  constructor(socket: Socket, stuckSeconds: number) {
    this.address = socket.remoteAddress;
    this.#socket = socket;
    this.#stuckSeconds = stuckSeconds;
  }

  write(bytes: Uint8Array, length: number): void {
    const sent = this.#send(bytes, length);
    if (sent < length) this.#keep(bytes.slice(sent, length));
  }

  /** How many bytes the system has taken. */
  #send(bytes: Uint8Array, length: number): number {
    return this.#waiting.length > 0 ? 0 : Math.max(0, this.#socket.write(bytes, 0, length));
  }

  #keep(bytes: Uint8Array): void {
    if (this.#waiting.length === 0) this.#socket.timeout(this.#stuckSeconds);
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
  }

  get isFull(): boolean {
    return this.#waitingBytes > WAITING_BYTES_MAX;
  }

  drain(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#socket.timeout(0);
    for (const bytes of waiting) {
      const sent = this.#send(bytes, bytes.length);
      if (sent < bytes.length) this.#keep(bytes.subarray(sent));
    }
    if (this.#isEnding && this.#waiting.length === 0 && waiting.length > 0) this.#close();
  }

  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (this.#waiting.length === 0) this.#close();
  }

  /** A closed socket answers further commands with a reset, at which clients discard their unread replies. */
  #close(): void {
    if (!this.#lingers) return void this.#socket.end();
    this.#socket.resume();
    this.#socket.shutdown();
    setTimeout(() => this.#socket.close(), LINGER_MS).unref();
  }

  /** Call this before the client's `stop`. */
  prepareStop(): void {
    this.#lingers = true;
    // With TLS, an ended socket stays open until the client closes it.
    if (this.#isEnding && this.#waiting.length === 0)
      setTimeout(() => this.terminate(), LINGER_MS).unref();
  }

  terminate(): void {
    this.#socket.terminate();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }
}

export class RedisListener {
  readonly #options: RedisListenerOptions;
  readonly #sockets = new Set<Socket>();
  readonly #openFilesLimit = openFilesLimit();
  #nextWarningMs = 0;
  #onEmpty: (() => void) | undefined;
  #listener: Bun.TCPSocketListener<Connected>;

  /** @throws HutchError `port-in-use`, `permission-denied`, `bad-config` */
  constructor(options: RedisListenerOptions) {
    this.#options = options;
    this.#listener = this.#listen(options.certificate);
  }

  #listen(certificate: RedisListenerOptions["certificate"]): Bun.TCPSocketListener<Connected> {
    const { hostname, port, isShared } = this.#options;
    try {
      return Bun.listen<Connected>({
        hostname,
        port,
        // The types do not know it yet.
        ...(isShared && { reusePort: true }),
        allowHalfOpen: true,
        data: { client: undefined, outlet: undefined },
        ...(certificate && { tls: { cert: certificate.cert, key: certificate.key } }),
        socket: {
          open: (socket) => this.#open(socket),
          // Each chunk has memory of its own.
          data: ({ data }, chunk) => data.client?.receive(chunk),
          drain({ data }) {
            data.outlet?.drain();
            data.client?.drained();
          },
          end: ({ data }) => data.client?.ended(),
          close: (socket) => {
            this.#sockets.delete(socket);
            socket.data.client?.closed();
            if (this.#sockets.size === 0) this.#onEmpty?.();
          },
          error: (socket) => socket.terminate(),
          timeout: (socket) => socket.terminate(),
        },
      });
    } catch (thrown) {
      throw listenError(thrown, `"${hostname}:${port}"`);
    }
  }

  #open(socket: Socket): void {
    if (this.#sockets.size >= CLIENTS_MAX)
      return this.#refuse(socket, "close idle connections, or spread the clients over more nodes");
    // The types do not know `fd` yet.
    const { fd } = socket as Socket & { readonly fd: number };
    const limit = this.#openFilesLimit;
    if (fd >= limit - Math.min(RESERVED_DESCRIPTORS, limit / 8))
      return this.#refuse(
        socket,
        `raise the limit of ${limit} open files (ulimit -n, LimitNOFILE), and restart`,
      );
    socket.setKeepAlive(true, KEEPALIVE_MS);
    // Bun gives an accepted socket a timeout of 120 s, which traffic does not renew.
    socket.timeout(0);
    this.#sockets.add(socket);
    const outlet = new Outlet(socket, this.#options.stuckSeconds ?? STUCK_SECONDS);
    socket.data = { outlet, client: this.#options.accept(outlet) };
  }

  #refuse(socket: Socket, remedy: string): void {
    socket.write(FULL);
    // With TLS, `end` would keep the descriptor for seconds, waiting for the client to close too.
    socket.close();
    if (performance.now() < this.#nextWarningMs) return;
    this.#nextWarningMs = performance.now() + WARNING_INTERVAL_MS;
    this.#options.logger.warn("redis_clients_refused", { clients: this.#sockets.size, remedy });
  }

  get port(): number {
    return this.#listener.port;
  }

  get clientCount(): number {
    return this.#sockets.size;
  }

  /** Takes effect with the next connection. */
  useCertificate(certificate: Pick<Certificate, "cert" | "key">): void {
    this.#listener.stop();
    this.#listener = this.#listen(certificate);
  }

  /** Each connection ends as after `QUIT`, or is cut off after `graceMs`. Clients then connect to another node. */
  async stop(graceMs = 0): Promise<void> {
    this.#listener.stop();
    if (this.#sockets.size === 0) return;
    const { promise: over, resolve } = Promise.withResolvers<void>();
    const patience = setTimeout((this.#onEmpty = resolve), graceMs);
    for (const { data } of this.#sockets) {
      data.outlet?.prepareStop();
      data.client?.stop();
    }
    await over;
    clearTimeout(patience);
    for (const socket of this.#sockets) socket.terminate();
  }
}
