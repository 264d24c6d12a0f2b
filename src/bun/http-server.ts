/**
 * The client port: `Bun.serve` around the REST API's application.
 *
 * These defaults of Bun are switched off: listening on all interfaces, sharing the port with an
 * unknown process (`reusePort`), error pages for developers, a body limit that responds without a
 * problem document.
 */
import { messageOf } from "../base/errors.ts";
import type { Logger } from "../ports/logger.ts";
import type { Certificate } from "./certificate.ts";
import { listenError } from "./listen-error.ts";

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
  /** Other processes may listen on the same address; the kernel distributes connections among them. */
  readonly isShared?: boolean;
  /** With it clients connect by TLS 1.2 or later only; Bun refuses what is older. */
  readonly certificate?: Pick<Certificate, "cert" | "key"> | undefined;
}

export interface HttpServer {
  readonly hostname: string;
  readonly port: number;
  /** The number of requests without a response yet. */
  pendingRequests(): number;
  /**
   * Takes effect with the next connection. Bun's `reload()` leaves the certificate as it is, so
   * another listener takes the port: requests in flight end on the old one, and for well under a
   * millisecond a connection is refused.
   *
   * @throws HutchError where the port is gone
   */
  useCertificate(certificate: Pick<Certificate, "cert" | "key">): void;
  /**
   * Takes no new connections and settles when the requests in flight have completed, at the latest
   * after `graceMs`.
   */
  stop(graceMs?: number): Promise<void>;
}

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

/** @throws HutchError `port-in-use`, `permission-denied`, `bad-config` */
export function startHttpServer(options: HttpServerOptions): HttpServer {
  const { hostname } = options;
  let server = listen(options, options.port, options.certificate);
  // Bun knows the port when `serve` has returned; only Unix sockets have none.
  const port = server.port!;
  return {
    hostname,
    port,
    pendingRequests: () => server.pendingRequests,
    useCertificate: (certificate) => {
      // The work on the old listener ends by itself: a request is short, and a stream is the
      // dashboard's, which connects again.
      void stop(server, STOP_GRACE_MS);
      server = listen(options, port, certificate);
    },
    stop: (graceMs) => stop(server, graceMs ?? STOP_GRACE_MS),
  };
}

function listen(
  options: HttpServerOptions,
  port: number,
  certificate: HttpServerOptions["certificate"],
): Bun.Server<undefined> {
  const { app, hostname, logger } = options;
  const idleSeconds = allowedSilence(options.idleTimeout ?? IDLE_SECONDS);
  try {
    return Bun.serve({
      hostname,
      port,
      ...(certificate && { tls: { cert: certificate.cert, key: certificate.key } }),
      development: false,
      reusePort: options.isShared === true,
      maxRequestBodySize: BODY_BYTES_MAX,
      idleTimeout: FIRST_HEAD_SECONDS,
      fetch: (request, timeouts) => {
        timeouts.timeout(request, idleSeconds);
        return app.fetch(request, timeouts);
      },
      error: (error) => internalProblem(error, logger),
    });
  } catch (thrown) {
    throw listenError(thrown, `"${hostname}:${port}"`);
  }
}

/** The timeout to give the runtime, so that it waits for at least `seconds`; 0 means no limit. */
function allowedSilence(seconds: number): number {
  return seconds === 0 ? 0 : Math.min(seconds + SILENCE_STEP_SECONDS, SILENCE_SECONDS_MAX);
}

async function stop(server: Bun.Server<undefined>, graceMs: number): Promise<void> {
  const patience = setTimeout(() => void server.stop(true), graceMs);
  await server.stop();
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
