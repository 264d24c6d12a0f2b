/**
 * The client port: `Bun.serve` around the REST API's application.
 *
 * These defaults of Bun are switched off: listening on all interfaces, sharing the port with an
 * unknown process (`reusePort`), error pages for developers, a body limit that responds without a
 * problem document.
 *
 * With HTTP/2, a handler cannot tell the protocols apart, reset a stream or end a connection. The runtime drops
 * `Connection: close`, sends GOAWAY only when its listener stops, and has one idle timer for all streams of a
 * connection. docs/reference/http2.md lists what follows from that.
 */
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Certificate } from "./certificate.ts";
import { describeBody } from "./http2-bodies.ts";
import { listenError } from "./listen-error.ts";
import { bindSocketFile } from "./socket-file.ts";

/** A Hono application, as far as a server needs to know it. */
export interface FetchApp {
  fetch(request: Request, server: RequestTimeouts): Response | Promise<Response>;
}

export interface RequestTimeouts {
  timeout(request: Request, seconds: number): void;
}

export interface HttpServerOptions {
  readonly app: FetchApp;
  readonly hostname: string;
  /** 0 takes a free one. */
  readonly port: number;
  readonly logger: Logger;
  /** Seconds that a connection may be silent; up to 11 more pass before it is ended. */
  readonly idleTimeout?: number;
  /** HTTP/2 is served beside HTTP/1.1: by ALPN with a certificate, and otherwise by prior knowledge. */
  readonly http2?: boolean;
  /** Other processes may listen on the same address; the kernel distributes connections among them. */
  readonly isShared?: boolean;
  /** A stop holds responses back as a renewal does, so that it breaks no request of a busy client. */
  readonly isStopHeld?: boolean;
  /** With it clients connect by TLS 1.2 or later only; Bun refuses what is older. */
  readonly certificate?: Pick<Certificate, "cert" | "key"> | undefined;
}

export interface HttpServer {
  readonly hostname: string;
  readonly port: number;
  /** The number of requests without a response yet. */
  pendingRequests(): number;
  /**
   * Settles when new connections get this certificate. Bun's `reload()` leaves the certificate as
   * it is, so another listener takes the port, and for well under a millisecond a connection is
   * refused. Requests on the old listener end by themselves, however long they take.
   *
   * @throws HutchError where the port is gone
   */
  useCertificate(certificate: Pick<Certificate, "cert" | "key">): Promise<void>;
  /**
   * Takes no new connections and settles when the requests in flight have completed, at the latest
   * after `graceMs`.
   */
  stop(graceMs?: number): Promise<void>;
}

/** A server on a Unix socket, which has neither a port nor a certificate. */
export type SocketServer = Pick<HttpServer, "pendingRequests" | "stop">;

type ServingOptions = Pick<HttpServerOptions, "app" | "logger" | "idleTimeout" | "http2">;

/**
 * Bodies above this are refused by the parser, without a body in the response. The routes have
 * their own, lower limits and respond themselves; an import has none.
 */
const BODY_BYTES_MAX = 2 ** 40;
const IDLE_SECONDS = 10;
/**
 * The server's own timeout, which holds until the first request head of a connection is complete. Bun 1.5.0 adds up to
 * 4 s to it, and Bun 1.4.5 takes 12 s regardless. Each request then sets the idle timeout, which outlasts the response.
 */
const FIRST_HEAD_SECONDS = 8;
/**
 * The runtime checks its connections at this interval, so one with an idle timeout of 4 s could be
 * closed at once.
 */
const SILENCE_STEP_SECONDS = 4;
const SILENCE_SECONDS_MAX = 255;
const STOP_GRACE_MS = 10_000;
/** A stopping server leaves its last responses at least this long to arrive. */
const LINGER_MS = 250;
/** Listeners of earlier certificates that still have requests. Beyond it, those of the oldest are cut. */
export const OLD_LISTENERS_MAX = 8;
/**
 * A listener that stops closes its idle connections, which loses a request that is on its way.
 * Responses are therefore held back this long before a renewal, so that busy clients are waiting
 * at that moment, and this long after it, so that they have seen their other connections close.
 */
const RENEWAL_HOLD_MS = 100;

/** @throws HutchError `port-in-use`, `permission-denied`, `bad-config` */
export function startHttpServer(options: HttpServerOptions): HttpServer {
  return new RenewableServer(options);
}

/** Serves plain HTTP on the Unix socket `path`. @throws HutchError as `bindSocketFile` does */
export async function startSocketServer(
  path: string,
  mode: number,
  options: ServingOptions,
): Promise<SocketServer> {
  const server = await bindSocketFile(path, mode, () =>
    Bun.serve({ unix: path, ...serving(options) }),
  );
  return {
    pendingRequests: () => server.pendingRequests,
    stop: (graceMs = STOP_GRACE_MS) => stop(server, graceMs),
  };
}

class RenewableServer implements HttpServer {
  readonly hostname: string;
  readonly port: number;
  readonly #options: HttpServerOptions;
  #current: Listener;
  /** The oldest comes first. */
  readonly #old = new Set<Listener>();
  #nextCertificate: HttpServerOptions["certificate"];
  #isStopping = false;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#current = new Listener(options);
    this.hostname = options.hostname;
    // Bun knows the port when `serve` has returned; only Unix sockets have none.
    this.port = this.#current.server.port!;
  }

  pendingRequests(): number {
    let count = this.#current.server.pendingRequests;
    for (const { server } of this.#old) count += server.pendingRequests;
    return count;
  }

  useCertificate(certificate: Pick<Certificate, "cert" | "key">): Promise<void> {
    this.#nextCertificate = certificate;
    return (this.#current.replaced ??= Bun.sleep(RENEWAL_HOLD_MS).then(() => this.#replace()));
  }

  #replace(): void {
    if (this.#isStopping) return;
    const retired = this.#current;
    this.#old.add(retired);
    void retired.server.stop().then(() => this.#old.delete(retired));
    const certificate = this.#nextCertificate;
    this.#current = new Listener({ ...this.#options, port: this.port, certificate });
    if (this.#old.size > OLD_LISTENERS_MAX) this.#cutOldest();
  }

  #cutOldest(): void {
    const [oldest] = this.#old;
    const { server } = oldest!; // the set is above its maximum
    this.#options.logger.warn("old_listener_closed", { requests: server.pendingRequests });
    this.#old.delete(oldest!);
    void server.stop(true);
  }

  async stop(graceMs = STOP_GRACE_MS): Promise<void> {
    this.#isStopping = true;
    if (this.#options.isStopHeld && graceMs > 2 * RENEWAL_HOLD_MS)
      await (this.#current.replaced ??= Bun.sleep(RENEWAL_HOLD_MS));
    await Promise.all([this.#current, ...this.#old].map(({ server }) => stop(server, graceMs)));
  }
}

/** The port with one certificate, or with none. */
class Listener {
  readonly server: Bun.Server<undefined>;
  /** Set when a renewal or a held stop begins. It settles when this listener gives up the port. */
  replaced: Promise<void> | undefined;

  constructor(options: HttpServerOptions) {
    const { hostname, port, certificate, isStopHeld } = options;
    const deliver = (response: Response): Response | Promise<Response> =>
      this.replaced === undefined ? response : this.#deliverLast(response);
    try {
      this.server = Bun.serve({
        hostname,
        port,
        ...(certificate && { tls: { cert: certificate.cert, key: certificate.key } }),
        reusePort: options.isShared === true,
        ...serving(options, certificate || isStopHeld ? deliver : undefined),
      });
    } catch (thrown) {
      throw listenError(thrown, `"${hostname}:${port}"`);
    }
  }

  /** Once it has stopped, Bun closes each connection after its response without saying so. */
  async #deliverLast(response: Response): Promise<Response> {
    response.headers.set("Connection", "close");
    // The caller of `useCertificate` gets the error of a renewal.
    await Promise.allSettled([this.replaced]);
    await Bun.sleep(RENEWAL_HOLD_MS);
    return response;
  }
}

/** The options of `Bun.serve` for any kind of address. @param deliver sees each response before the client does */
function serving(
  { app, logger, idleTimeout = IDLE_SECONDS, http2 = false }: ServingOptions,
  deliver?: (response: Response) => Response | Promise<Response>,
) {
  const idleSeconds = allowedSilence(idleTimeout);
  return {
    development: false,
    maxRequestBodySize: BODY_BYTES_MAX,
    // The runtime applies them to Unix sockets too, although its types allow them only for ports.
    ...({ idleTimeout: FIRST_HEAD_SECONDS, http2 } as object),
    fetch: (request: Request, timeouts: RequestTimeouts) => {
      timeouts.timeout(request, idleSeconds);
      if (http2) describeBody(request);
      const response = app.fetch(request, timeouts);
      if (deliver === undefined) return response;
      return response instanceof Promise ? response.then(deliver) : deliver(response);
    },
    error: (error: Error) => internalProblem(error, logger),
  };
}

/** The timeout to give the runtime, so that it waits for at least `seconds`; 0 means no limit. */
function allowedSilence(seconds: number): number {
  return seconds === 0 ? 0 : Math.min(seconds + SILENCE_STEP_SECONDS, SILENCE_SECONDS_MAX);
}

async function stop(server: Bun.Server<undefined>, graceMs: number): Promise<void> {
  const patience = setTimeout(() => void server.stop(true), graceMs);
  // The runtime waits for each TLS client to confirm the close, which an idle connection of a pool never does.
  let wasIdle = server.pendingRequests === 0;
  const lingering = setInterval(() => {
    const isIdle = server.pendingRequests === 0;
    if (wasIdle && isIdle && server.protocol === "https") void server.stop(true);
    wasIdle = isIdle;
  }, LINGER_MS);
  await server.stop();
  clearInterval(lingering);
  clearTimeout(patience);
}

/**
 * The application handles its own errors. One that arrives here comes from a stream or from a
 * defect in the application.
 */
function internalProblem(error: Error, logger: Logger): Response {
  logger.error("http_failed", { message: messageOf(error), stack: error.stack ?? "" });
  const problem = {
    type: "urn:hutch:problem:internal",
    title: "Internal error",
    status: 500,
    detail: "The node's log has the cause",
    code: "internal",
    retry: "no",
  };
  const headers = {
    "Content-Type": "application/problem+json",
    "Cache-Control": "no-store",
    Connection: "close",
  };
  return new Response(`${JSON.stringify(problem)}\n`, { status: 500, headers });
}
