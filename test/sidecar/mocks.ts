/** A sidecar in the test's process, in front of small servers that play nodes. */
import { afterEach } from "bun:test";
import { type HttpServer, startHttpServer } from "../../src/bun/socket/http-server.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { QUESTION_KEY } from "../../src/client/transport/recognition.ts";
import { loggerTo } from "../../src/ports/logger.ts";
import { Sidecar, type SidecarOptions } from "../../src/sidecar/sidecar.ts";
import { until } from "../harness/until.ts";
import { thresholdFactorIn } from "../../src/cli/console/threshold-factor.ts";

export const CLUSTER = "c0ffee00";
const BACKGROUND = /^\/(?:healthz|readyz|v1\/cluster(?:\/ring)?)$/;

const stops: (() => unknown)[] = [];

/** Call it once in each file. */
export function stopAfterEach(): void {
  afterEach(async () => {
    for (const stop of stops.splice(0).reverse()) await stop();
  });
}

export interface Seen {
  readonly node: string;
  readonly method: string;
  /** With the query. */
  readonly target: string;
  readonly headers: Record<string, string>;
  readonly request: Request;
}

/** `undefined` gives the usual response. */
export type Handler = (
  seen: Seen,
  node: MockNode,
) => Response | undefined | Promise<Response | undefined>;

export class MockNode {
  readonly id: string;
  readonly url: string;
  /** What its health checks say. */
  identity: Record<string, string>;
  readonly #cluster: MockCluster;
  #server: Bun.Server<undefined>;

  constructor(id: string, cluster: MockCluster, port = 0) {
    this.id = id;
    this.identity = { "X-Node": id, "X-Cluster": CLUSTER };
    this.#cluster = cluster;
    this.#server = this.#listen(port);
    this.url = `http://127.0.0.1:${this.#server.port}`;
    stops.push(() => this.kill());
  }

  #listen(port: number): Bun.Server<undefined> {
    const fetch = (request: Request) => this.#cluster.answer(this, request);
    return Bun.serve({
      hostname: "127.0.0.1",
      port,
      idleTimeout: 0,
      maxRequestBodySize: 2 ** 40,
      fetch,
    });
  }

  /** The port at the other end of the request's connection. */
  portOf(request: Request): number {
    return this.#server.requestIP(request)!.port;
  }

  kill(): void {
    void this.#server.stop(true);
  }

  /** Breaks its connections, and takes new ones at once. A handler returns the result. */
  restart(): Promise<never> {
    this.kill();
    this.#server = this.#listen(Number(new URL(this.url).port));
    return NEVER;
  }

  respond(
    body: ConstructorParameters<typeof Response>[0],
    status = 200,
    headers: Record<string, string> = {},
  ): Response {
    return new Response(body, {
      status,
      headers: { "X-Node": this.id, "X-Request-Id": "r1", ...headers },
    });
  }

  problem(status: number, code: string, retry: string): Response {
    return this.respond(
      JSON.stringify({ status, code, retry, detail: `${code} at ${this.id}` }),
      status,
    );
  }

  unknownOutcome(): Response {
    return this.problem(504, "write-indeterminate", "safe-with-idempotency-key");
  }
}

export class MockCluster {
  readonly nodes: MockNode[];
  /** All requests, and those that come from callers. */
  readonly all: Seen[] = [];
  readonly seen: Seen[] = [];
  handler: Handler = () => undefined;
  /** The token that may read the ring; "" if none is needed. */
  ringToken = "";
  /** The nodes that respond to nothing. */
  readonly hung = new Set<string>();
  /** The indexes of the replicas of every key. */
  replicas: number[];

  constructor(count: number) {
    this.nodes = Array.from({ length: count }, (_, at) => new MockNode(`n${at + 1}`, this));
    this.replicas = this.nodes.map((_, at) => at);
  }

  get urls(): string[] {
    return this.nodes.map(({ url }) => url);
  }

  async answer(node: MockNode, request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    const target = request.url.slice(request.url.indexOf("/", 8));
    const seen = {
      node: node.id,
      method: request.method,
      target,
      headers: request.headers.toJSON(),
      request,
    };
    this.all.push(seen);
    if (this.hung.has(node.id)) return NEVER;
    if (BACKGROUND.test(pathname)) return this.#background(node, pathname, seen);
    if (seen.headers["idempotency-key"] === QUESTION_KEY) return this.#kindOf(node, pathname);
    if (pathname === "/v1/buckets/secret") return node.problem(403, "forbidden", "no");
    if (request.method === "GET" && pathname.startsWith("/v1/buckets/"))
      return node.respond(JSON.stringify({ cache: pathname.endsWith("/cache"), links: [] }));
    this.seen.push(seen);
    return (await this.handler(seen, node)) ?? node.respond("ok");
  }

  #kindOf(node: MockNode, path: string): Response {
    if (path.endsWith("/secret")) return node.problem(403, "forbidden", "no");
    return node.respond(
      "{}",
      200,
      path.endsWith("/cache") ? { "X-Ignored": "idempotency-key" } : {},
    );
  }

  #background(node: MockNode, path: string, { headers }: Seen): Response {
    if (!path.startsWith("/v1/")) return Response.json({}, { headers: node.identity });
    if (this.ringToken !== "" && headers["authorization"] !== `Bearer ${this.ringToken}`)
      return node.problem(401, "unauthenticated", "no");
    const nodes = this.nodes.map(({ id, url }) => ({
      id,
      address: url.slice("http://".length),
      state: "up",
    }));
    const { replicas } = this;
    const ring = { q: 2, n: replicas.length, nodes, replicas: [...replicas, ...replicas] };
    return node.respond(JSON.stringify({ id: `${CLUSTER}1234`, layoutVersion: 1, ...ring }));
  }
}

export interface TestSidecar {
  readonly sidecar: Sidecar;
  readonly server: HttpServer;
  readonly url: string;
  readonly events: string[];
  /** Moves the sidecar's clocks forward. */
  skip(ms: number): void;
  /** From now on, its sweeps of each second also come 100 times faster. */
  hurry(): void;
  call(target: string, init?: BunFetchRequestInit): Promise<Response>;
  metric(name: string): Promise<number>;
}

/** Its readings of the ring follow each other 100 times faster than usual. */
export function startSidecar(
  urls: readonly string[],
  options: Partial<SidecarOptions> = {},
  port = 0,
): TestSidecar {
  const events: string[] = [];
  const logger = loggerTo((_, event) => void events.push(event));
  const real = sidecarPlatform(urls, "", logger);
  let [skippedMs, hurriedMsMin] = [0, 5000];
  const platform = {
    ...real,
    nowMs: () => real.nowMs() + skippedMs,
    wallMs: () => real.wallMs() + skippedMs,
    alarm: (ms: number, ring: () => void) => real.alarm(ms >= hurriedMsMin ? ms / 100 : ms, ring),
  };
  const sidecar = new Sidecar({
    urls,
    ringToken: () => "",
    hosts: [],
    origins: [],
    slowRequestMs: 0,
    thresholdFactor: thresholdFactorIn(process.env),
    platform,
    logger,
    ...options,
  });
  const server = startHttpServer({
    app: { fetch: sidecar.answer.bind(sidecar) },
    hostname: "127.0.0.1",
    port,
    logger,
  });
  sidecar.start();
  stops.push(() => (sidecar.stop(), server.stop(0)));
  const url = `http://127.0.0.1:${server.port}`;
  // On a kept connection, the test's own `fetch` could repeat a request.
  const call: TestSidecar["call"] = (target, init) =>
    fetch(url + target, { keepalive: false, proxy: false, ...init });
  const metric = async (name: string): Promise<number> => {
    const text = await (await call("/metrics")).text();
    return Number(new RegExp(`^hutch_sidecar_${name} (.*)$`, "m").exec(text)?.[1]);
  };
  const hurry = (): void => void (hurriedMsMin = 1000);
  return {
    sidecar,
    server,
    url,
    events,
    hurry,
    skip: (ms) => void (skippedMs += ms),
    call,
    metric,
  };
}

export const NEVER = new Promise<never>(() => undefined);

/** Resolves when the sidecar routes by the ring, and knows all of its nodes. */
export async function startRouting(
  cluster: MockCluster,
  options: Partial<SidecarOptions> = {},
): Promise<TestSidecar> {
  const side = startSidecar(cluster.urls.slice(0, 1), options);
  await soon("the ring", async () => (await side.metric("layout_version")) === 1);
  await soon("all nodes", async () => (await side.metric("nodes")) === cluster.nodes.length);
  return side;
}

export function soon(what: string, look: () => unknown): Promise<unknown> {
  return until(what, look, Boolean, 10_000, 5);
}

export async function problemIn(response: Response): Promise<unknown[]> {
  const { code, retry } = (await response.json()) as Record<string, unknown>;
  return [response.status, code, retry, response.headers.get("X-Node")];
}
