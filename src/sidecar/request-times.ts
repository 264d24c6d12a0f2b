/** Measures each request until the head of its response, and logs the slow ones as a node does. */
import type { Metrics } from "../base/telemetry/metrics.ts";
import { SlowRequests } from "../http/observe/slow-requests.ts";
import {
  type Operation,
  type OutcomeTimes,
  outcomeOf,
  outcomesOf,
} from "../http/request/http-counters.ts";
import type { Incoming } from "./incoming.ts";
import { CALLER_LEFT } from "./leaving-callers.ts";
import type { Nodes, NodesOptions } from "./nodes.ts";

export interface TimesOptions extends Pick<NodesOptions, "platform" | "logger"> {
  /** 0 logs no request. */
  readonly slowRequestMs: number;
}

type Answer = Response | Promise<Response>;

/** Monitoring asks for these, and the application does not. */
const UNMEASURED: readonly string[] = ["/healthz", "/readyz", "/metrics"];
/** The start of a path, which has neither a key nor a command. */
const ROUTE = /^(?:\/v1)?\/[a-z0-9]{1,16}/;

export class RequestTimes {
  readonly #nodes: Nodes;
  readonly #platform: TimesOptions["platform"];
  readonly #slow: SlowRequests;
  readonly #times: Readonly<Record<Operation | "other", OutcomeTimes>>;

  constructor(metrics: Metrics, nodes: Nodes, { platform, logger, slowRequestMs }: TimesOptions) {
    const family = metrics.histogram(
      "hutch_sidecar_request",
      "Time from request to the response headers, with all retries; outcome is ok, refused (4xx) or failed " +
        "(5xx, or the caller has left)",
      "operation",
      "outcome",
    );
    const of = (operation: string): OutcomeTimes => outcomesOf(family, operation);
    this.#nodes = nodes;
    this.#platform = platform;
    this.#times = {
      read: of("read"),
      write: of("write"),
      delete: of("delete"),
      other: of("other"),
    };
    // Only the nodes have the secret with which keys are hashed, so no key is logged.
    this.#slow = new SlowRequests(slowRequestMs, () => "", { monoMs: platform.nowMs }, logger);
    metrics.count(
      "hutch_sidecar_slow_requests",
      "Requests that took longer than slow-request",
      () => this.#slow.count,
    );
  }

  /** @param serve neither throws nor rejects */
  measure(incoming: Incoming, serve: (incoming: Incoming) => Answer): Answer {
    if (!incoming.named && UNMEASURED.includes(incoming.path)) return serve(incoming);
    incoming.timing.startMs = this.#platform.nowMs();
    const answer = serve(incoming);
    return answer instanceof Promise
      ? answer.then((response) => this.#end(incoming, response))
      : this.#end(incoming, answer);
  }

  #end(incoming: Incoming, response: Response): Response {
    const endMs = this.#platform.nowMs();
    const durationMs = endMs - incoming.timing.startMs;
    // Usually the caller has timed out.
    const outcome = response.status === CALLER_LEFT ? "failed" : outcomeOf(response.status);
    this.#times[operationOf(incoming)][outcome].record(durationMs);
    if (durationMs >= this.#slow.thresholdMs) this.#log(incoming, response, endMs);
    return response;
  }

  #log(incoming: Incoming, { status, headers }: Response, endMs: number): void {
    const { timing, named, method, path } = incoming;
    const waits = timing.waitsUntil(endMs);
    waits.node = this.#nodes.nameOf(waits.node);
    const request = {
      operation: operationOf(incoming),
      bucket: named?.bucket,
      id: headers.get("X-Request-Id") ?? undefined,
      waits,
    };
    const more = { method, route: ROUTE.exec(path)?.[0], status, attempts: timing.attemptCount };
    this.#slow.log(request, endMs - timing.startMs, "", more);
  }
}

function operationOf({ named, isRead, method }: Incoming): Operation | "other" {
  if (named === undefined) return "other";
  return isRead ? "read" : method === "DELETE" ? "delete" : "write";
}
