/**
 * When a single-key operation began and ended, for the histograms and the log of slow requests.
 *
 * It costs two clock reads and an addition. Only slow requests cost more.
 */
import type { Exchange } from "./exchange.ts";
import { type Operation, outcomeOf } from "../request/http-counters.ts";

export function beginOperation(exchange: Exchange, operation: Operation): void {
  exchange.operation = operation;
  exchange.startMs = exchange.services.clock.monoMs();
}

/** Restarts the timer once the body has arrived, because a slow client's upload is not the node's latency. */
export function restartOperation(exchange: Exchange): void {
  exchange.startMs = exchange.services.clock.monoMs();
}

/**
 * Records the end of an operation, successful or not. Does nothing for a request that is no
 * single-key operation, or has ended.
 *
 * @param code of the problem, "" for none
 */
export function endOperation(exchange: Exchange, status = 200, code = ""): void {
  if (exchange.startMs < 0) return;
  const { clock, counters, slow } = exchange.services;
  const durationMs = clock.monoMs() - exchange.startMs;
  exchange.startMs = -1;
  counters.kv[exchange.operation][outcomeOf(status)].record(durationMs);
  if (durationMs >= slow.thresholdMs) slow.log(exchange, durationMs, code);
}

/** The time of a request of the route table. */
export function measured(
  exchange: Exchange,
  answer: () => Response | Promise<Response>,
): Response | Promise<Response> {
  const { clock, counters } = exchange.services;
  const startMs = clock.monoMs();
  const times = counters.timesOf(exchange.request.method);
  const done = (response: Response): Response => {
    times[outcomeOf(response.status)].record(clock.monoMs() - startMs);
    return response;
  };
  const response = answer();
  return response instanceof Promise ? response.then(done) : done(response);
}
