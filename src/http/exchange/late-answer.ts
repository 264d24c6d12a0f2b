/** The end of a request that fails, or that waits for its response. */
import { comesFirst } from "../request/body-reader.ts";
import { problemAnswer, sendsAway } from "./answers.ts";
import type { Exchange } from "./exchange.ts";

/**
 * Responds when an operation has ended, in one continuation. Until then, the request is in flight for admission
 * control. The promise never rejects, because a failure becomes a problem document.
 */
export function answerWhen<Result>(
  exchange: Exchange,
  operation: Promise<Result>,
  answer: (result: Result) => Response | Promise<Response>,
): Promise<Response> {
  const { slots } = exchange;
  const generation = slots.begin(1);
  const failed = (thrown: unknown): Response | Promise<Response> => {
    slots.end(1, generation);
    return problemOf(exchange, thrown);
  };
  const succeeded = (result: Result): Response | Promise<Response> => {
    let response: Response | Promise<Response>;
    try {
      response = answer(result);
    } catch (thrown) {
      return failed(thrown);
    }
    if (response instanceof Promise)
      return response.then((late) => {
        slots.end(1, generation);
        return late;
      }, failed);
    slots.end(1, generation);
    return response;
  };
  return (exchange.lateAnswer = operation.then(succeeded, failed));
}

export function problemOf(exchange: Exchange, thrown: unknown): Response | Promise<Response> {
  const { audit, bodies } = exchange.services;
  audit.refused(exchange, exchange.routeName, thrown);
  const response = problemAnswer(exchange, thrown);
  return comesFirst(exchange, sendsAway(exchange.services, response.status))
    ? bodies.drop(exchange).then(() => response)
    : response;
}
