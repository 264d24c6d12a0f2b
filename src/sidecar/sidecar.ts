/**
 * A server for the REST API that stores nothing and is no member of the cluster
 * (docs/internals/decisions/interfaces.md#the-sidecar).
 *
 *   request -> guard -> health and metrics
 *                    -> hot keys
 *                    -> admission -> body -> forwarding -> the client's transport -> a node
 */
import { HutchError, messageOf } from "../base/errors.ts";
import { TIMEOUT_MS_DEFAULT } from "../client/transport/transport.ts";
import type { WireRequest } from "../client/wire/wire.ts";
import { Cors } from "../http/gate/cors.ts";
import { Guard } from "../http/gate/guard.ts";
import { ClientAborted, isOpenDelete } from "../http/request/body-reader.ts";
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from "../http/request/limits.ts";
import type { HttpServer } from "../http/request/request-context.ts";
import { causeFields, restCodeOf } from "../http/text/problem.ts";
import { Admission } from "./admission.ts";
import { type NodeAnswer, ownHeaders, ownProblem, responseOf } from "./answers.ts";
import { Bodies, keptBytesOf } from "./bodies.ts";
import { type Effect, effectOf } from "./effects.ts";
import { Forwarding, namedNodeOf } from "./forwarding.ts";
import { HotKeys } from "./hot-keys.ts";
import { Incoming } from "./incoming.ts";
import { CALLER_LEFT, Stalls } from "./leaving-callers.ts";
import { LongAnswers } from "./long-answers.ts";
import { Nodes, type NodesOptions } from "./nodes.ts";
import { Outage } from "./outage.ts";
import { RequestTimes, type TimesOptions } from "./request-times.ts";
import { SidecarMetrics } from "./sidecar-metrics.ts";
import { Streams } from "./streams.ts";
import type { Tenant } from "./tenants.ts";
import { type Outcome, type Written, mayHaveWritten, writtenBy } from "./written-keys.ts";

export interface SidecarOptions extends NodesOptions, TimesOptions {
  /** The names that callers may use, besides the loopback ones. */
  readonly hosts: readonly string[];
  readonly origins: readonly string[];
  /** Only those on slow callers apply. Default: as at a node. */
  readonly limits?: HttpLimits;
  /** Multiplies the threshold of a stall. Only tests raise it. */
  readonly thresholdFactor?: number;
}

const CHANGES_BUCKET = /^\/v1\/(?:buckets|restore)\//;

type Answer = Response | Promise<Response>;

export class Sidecar {
  readonly #options: SidecarOptions;
  readonly #guard: Guard;
  readonly #cors: Cors | undefined;
  readonly #nodes: Nodes;
  readonly #hotKeys: HotKeys;
  readonly #streams: Streams;
  readonly #admission: Admission;
  readonly #bodies: Bodies;
  readonly #longAnswers: LongAnswers;
  readonly #metrics: SidecarMetrics;
  readonly #times: RequestTimes;
  readonly #stalls: Stalls;
  readonly #stopping = new AbortController();

  constructor(options: SidecarOptions) {
    const { hosts, origins, platform, limits = DEFAULT_HTTP_LIMITS } = options;
    const nodes = new Nodes(options);
    this.#options = options;
    this.#guard = new Guard(hosts, origins);
    this.#cors = origins.length > 0 ? new Cors(origins) : undefined;
    this.#nodes = nodes;
    this.#streams = new Streams(platform);
    this.#stalls = new Stalls(platform, options.thresholdFactor);
    this.#admission = new Admission(options);
    this.#bodies = new Bodies(platform, this.#admission, limits);
    this.#longAnswers = new LongAnswers(platform, limits);
    const [tenants, outage] = [this.#admission.tenants, new Outage(nodes, platform)];
    this.#hotKeys = new HotKeys(platform, tenants, outage, async (incoming, allowedMs) => {
      const tenant = this.#admission.enter(incoming);
      try {
        return await new Forwarding(this.#nodes, incoming, tenant, "read").run({ allowedMs });
      } finally {
        this.#admission.leave(incoming, tenant);
      }
    });
    this.#metrics = new SidecarMetrics(nodes, {
      requests: () => this.#admission.held.requests,
      streams: () => this.#streams.count,
      hotHits: () => this.#hotKeys.hitCount,
    });
    this.#times = new RequestTimes(this.#metrics.all, nodes, options);
  }

  /** Begins to follow the ring. Requests are served without it too. */
  start(): void {
    void this.#nodes.follow(this.#stopping.signal);
    this.#stalls.start();
  }

  /** Ends the watches and the work in the background. Other requests go on. */
  stop(): void {
    this.#stopping.abort();
    this.#streams.stop();
    this.#stalls.stop();
  }

  answer(request: Request, server?: Partial<HttpServer>): Answer {
    if (this.#cors === undefined) return this.#receive(request, server);
    return this.#cors.around(request, () => this.#receive(request, server));
  }

  /** Serves the address of `--metrics-listen`, under any host name. No request goes from there to a node. */
  answerScrape(request: Request): Response {
    const incoming = new Incoming(request, undefined);
    if (incoming.isRead && incoming.path === "/metrics")
      return this.#metrics.answer(this.#headers());
    const detail = "Cannot serve the request: this address has only GET /metrics";
    const id = this.#options.platform.newIdempotencyKey();
    return ownProblem(incoming, new HutchError("no-such-route", detail), id);
  }

  /** Rejects unless a node is ready. */
  async reachNode(): Promise<void> {
    await this.#nodes.ready("/readyz", TIMEOUT_MS_DEFAULT);
  }

  #receive(request: Request, server: Partial<HttpServer> | undefined): Answer {
    this.#metrics.requests.value++;
    return this.#times.measure(new Incoming(request, server), (incoming) => this.#serve(incoming));
  }

  #serve(incoming: Incoming): Answer {
    try {
      this.#guard.admit(incoming);
      if (isOpenDelete(incoming)) return this.#awaitEnd(incoming);
      const hot = this.#hotKeys.read(incoming);
      if (hot instanceof Promise) return this.#awaitHot(incoming, hot);
      return hot ?? (incoming.named ? undefined : this.#own(incoming)) ?? this.#forward(incoming);
    } catch (thrown) {
      return this.#refuse(incoming, thrown);
    }
  }

  #awaitEnd(incoming: Incoming): Promise<Response> {
    return this.#bodies.expectNone(incoming).then(
      () => this.#serve(incoming),
      (thrown: unknown) => this.#refuse(incoming, thrown),
    );
  }

  #refuse(incoming: Incoming, thrown: unknown): Answer {
    const answer = this.#bodies.refuse(incoming, this.#problem(incoming, thrown));
    const paced = (refusal: Response): Answer => this.#admission.paced(incoming, refusal);
    return answer instanceof Promise ? answer.then(paced) : paced(answer);
  }

  /** Only the request that loads a hot key counts as waiting. */
  #awaitHot(incoming: Incoming, hot: Promise<Response | undefined>): Promise<Response> {
    return hot
      .then((response) => response ?? this.#forward(incoming))
      .catch((thrown: unknown) => {
        // The caller whose request it shared has left.
        const isOrphaned = thrown instanceof DOMException && !incoming.signal.aborted;
        return isOrphaned ? this.#serve(incoming) : this.#refuse(incoming, thrown);
      });
  }

  /** Serves the sidecar's own routes, and refuses a change that would reach an arbitrary node. */
  #own(incoming: Incoming): Answer | undefined {
    const { path, method } = incoming;
    if (incoming.isRead) {
      // Without `X-Cluster`, no client or sidecar takes this address for a node.
      if (path === "/healthz") return Response.json({ status: "ok" }, { headers: this.#headers() });
      if (path === "/readyz") return this.#readiness(incoming);
      const isOwn = path === "/metrics" && namedNodeOf(incoming).length === 0;
      return isOwn ? this.#metrics.answer(this.#headers()) : undefined;
    }
    if (!path.startsWith("/v1/admin/") || method === "OPTIONS") return undefined;
    if (namedNodeOf(incoming).length > 0) return undefined;
    throw new HutchError(
      "bad-request",
      `Cannot ${method} "${path.slice(0, 64)}" through a sidecar: it changes one node; name that with ?node=NAME`,
    );
  }

  async #readiness(incoming: Incoming): Promise<Response> {
    if (this.#stopping.signal.aborted)
      return this.#problem(
        incoming,
        new HutchError("shutting-down", "Cannot serve: the sidecar is stopping"),
      );
    try {
      const answer = await this.#nodes.ready(incoming.target);
      return Response.json(answer, { headers: this.#headers() });
    } catch (thrown) {
      const detail = `Cannot find a node that is ready: ${messageOf(thrown)}`;
      return this.#problem(incoming, new HutchError("unavailable", detail));
    }
  }

  /** @throws HutchError `overloaded`, `rate-limited` */
  #forward(incoming: Incoming): Promise<Response> {
    const [effect, bytes] = [effectOf(incoming), keptBytesOf(incoming)];
    return this.#exchange(incoming, this.#admission.enter(incoming, bytes), effect, bytes);
  }

  async #exchange(
    incoming: Incoming,
    tenant: Tenant,
    effect: Effect,
    bytes: number,
  ): Promise<Response> {
    let [body, outcome]: [WireRequest["body"], Outcome] = [undefined, { status: CALLER_LEFT }];
    let written: Written | undefined;
    const dropWritten = (): void =>
      this.#hotKeys.written(() => (written ??= writtenBy(incoming, body, outcome)));
    try {
      const longAnswers = this.#longAnswers;
      const answer = await this.#bodies.use(incoming, tenant, effect, (given) => {
        body = given;
        const forwarding = new Forwarding(this.#nodes, incoming, tenant, effect, body);
        const waking = effect === "read" ? undefined : this.#stalls.expectCaller(incoming.signal);
        const run = (): Promise<NodeAnswer> => forwarding.run({ longAnswers });
        return waking ? waking.then(run) : run();
      });
      outcome = answer;
      // The caller must not send its next request on a connection that is about to end.
      if (this.#stopping.signal.aborted || answer.status === 408)
        answer.headers.set("Connection", "close");
      if (answer.body instanceof Uint8Array) longAnswers.pace(incoming, answer.body.length);
      if (!(answer.body instanceof ReadableStream)) return responseOf(answer);
      const onMove = effect === "other" ? dropWritten : undefined;
      return responseOf(this.#streamed(incoming, tenant, answer, onMove));
    } catch (thrown) {
      const problem = this.#problem(incoming, thrown);
      outcome = { status: problem.status };
      return this.#bodies.refuse(incoming, problem);
    } finally {
      this.#admission.leave(incoming, tenant);
      this.#admission.release(tenant, bytes);
      if (mayHaveWritten(incoming, effect)) dropWritten();
      if (effect === "other" && CHANGES_BUCKET.test(incoming.path))
        this.#nodes.transport.recognition.clear();
    }
  }

  /** @param onMove for a node that may still be writing while it streams its results */
  #streamed(
    incoming: Incoming,
    tenant: Tenant,
    answer: NodeAnswer,
    onMove?: () => void,
  ): NodeAnswer {
    const isEndless =
      incoming.isWatch ||
      (!incoming.named && answer.headers.get("Content-Type") === "text/event-stream");
    const onEnd = this.#admission.openStream(incoming, tenant);
    const onSilent = (): void =>
      this.#nodes.pool.brokeOff(answer.headers.get("X-Node") ?? "", this.#options.platform.nowMs());
    const events = isEndless ? { onEnd, onSilent } : { onEnd, onMove };
    const source = answer.body as ReadableStream<Uint8Array>; // the caller has checked it
    return { ...answer, body: this.#streams.pass(incoming, source, events) };
  }

  #problem(incoming: Incoming, thrown: unknown): Response {
    const { platform, logger } = this.#options;
    // Nobody reads it.
    if (incoming.signal.aborted || thrown instanceof ClientAborted)
      return new Response(null, { status: CALLER_LEFT });
    const [id, code] = [platform.newIdempotencyKey(), restCodeOf(thrown)];
    if (code === "internal")
      logger.error("request_failed", { requestId: id, ...causeFields(thrown) });
    this.#metrics.errors.of(code).value++;
    return ownProblem(incoming, thrown, id);
  }

  #headers(): Record<string, string> {
    return ownHeaders(this.#options.platform.newIdempotencyKey());
  }
}
