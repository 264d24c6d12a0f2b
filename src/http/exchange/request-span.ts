/**
 * The span of a request, from before the guard to the head of its response, by OpenTelemetry's
 * conventions for HTTP servers (https://opentelemetry.io/docs/specs/semconv/http/http-spans/):
 * named by method and route; only this node's own faults count as errors, so 4xx does not.
 *
 * Keys are private: a span has their hash, and `REDACTED` replaces them in the path.
 */
import type { Span } from "../../ports/tracer.ts";
import type { Exchange } from "./exchange.ts";

/** Those that the convention knows. */
const METHODS: ReadonlySet<string> = new Set([
  ...["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"],
  ...["OPTIONS", "TRACE", "CONNECT"],
]);

/**
 * Serves the request within a span, if the request is sampled.
 *
 * @param route its path in the table of routes; "" for none
 */
export function traced(
  exchange: Exchange,
  route: string,
  answer: () => Response | Promise<Response>,
): Response | Promise<Response> {
  const span = beginSpan(exchange, route);
  if (span === undefined) return answer();
  const end = (response: Response): Response => {
    endSpan(span, exchange, response.status);
    return response;
  };
  const response = answer();
  return response instanceof Promise ? response.then(end) : end(response);
}

function beginSpan(exchange: Exchange, route: string): Span | undefined {
  const { request, url, id } = exchange;
  const { tracer } = exchange.services;
  if (tracer === undefined) return undefined;
  const isKnown = METHODS.has(request.method);
  const name = `${isKnown ? request.method : "HTTP"} ${route}`.trimEnd();
  const span = tracer.request(name, exchange.header("traceparent"), exchange.header("tracestate"));
  if (span === undefined) return undefined;
  exchange.span = span;
  span.set("http.request.method", isKnown ? request.method : "_OTHER");
  span.set("url.scheme", url.startsWith("https:") ? "https" : "http");
  span.set("url.path", pathWithoutKey(exchange.path, route));
  if (route !== "") span.set("http.route", route);
  span.set("hutch.request.id", id);
  return span;
}

/** In a path without a route, a key may be anywhere. */
function pathWithoutKey(path: string, route: string): string {
  const shown = route === "" ? 0 : route.split("/").indexOf("{key}");
  return shown < 0 ? path : `${path.split("/", shown).join("/")}/REDACTED`;
}

function endSpan(span: Span, exchange: Exchange, status: number): void {
  const { services, bucket, key, problem } = exchange;
  span.set("http.response.status_code", status);
  span.set("db.system.name", "hutch");
  if (bucket !== "") span.set("db.namespace", bucket);
  if (key !== undefined) span.set("hutch.key.hash", services.slow.hashOf(bucket, key));
  if (problem !== "") span.set("hutch.problem.code", problem);
  if (status < 500) return span.end();
  const error = problem || String(status);
  span.set("error.type", error);
  span.end(error);
}
