/**
 * Routes that are about one node (`NODE_HEADERS`), reached through any other: that node forwards
 * the request to the named one, and returns the response.
 *
 *   client -> guard, token, audit -> atNamedNode() -> peers -> answerPassed() -> handler
 *
 * An event stream does not fit into one message, so each event is requested separately.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { PassedAnswer, PassedHeader, PassedRequest } from "../../administration/reports.ts";
import { forbidden } from "../tokens/grant.ts";
import { problemAnswer } from "./answers.ts";
import { Exchange } from "./exchange.ts";
import { type Handler, type Route, pathPattern } from "./route.ts";
import type { HttpServices } from "./services.ts";
import { streamedAnswer } from "./streams.ts";

const EVENTS = "text/event-stream";
/** The headers that the handlers of these routes read. */
const REQUEST_HEADERS = ["accept", "content-type", "content-encoding", "x-node"];

export function isOfOneNode({ headers }: Pick<Route, "headers">): boolean {
  return headers?.shape["x-node"] !== undefined;
}

/** Runs `handle` locally, or forwards the request to the node that it names. */
export function atNamedNode({ handle, body }: Route): Handler {
  return async (exchange, context) => {
    const name = exchange.option("x-node", "node");
    if (name === undefined || name === exchange.services.kv.nodeId)
      return handle(exchange, context);
    const answer = await passOn(exchange, name, body !== undefined);
    if (answer !== undefined) return answer;
    throw new HutchError(
      "bad-request",
      `Cannot ask node "${name.slice(0, 64)}": the cluster has none of that name`,
    );
  };
}

/** Forwards the request and returns the response; `undefined` if no node has that name. */
export async function passOn(
  exchange: Exchange,
  name: string,
  takesBody = false,
): Promise<Response | undefined> {
  const { request, grant, services, url, pathStart } = exchange;
  const { others, bodies, limits } = services;
  // The other node knows nothing of the token.
  if (grant?.isScoped === true)
    throw forbidden("the token is good for some places only, and another node is asked for all");
  // The rule on options has read the body of a route that takes none.
  const hasBody = takesBody && request.body !== null;
  const passed: PassedRequest = {
    method: request.method,
    target: url.slice(pathStart),
    headers: REQUEST_HEADERS.flatMap((header) => {
      const value = request.headers.get(header);
      return value === null ? [] : [{ name: header, value }];
    }),
    body: hasBody ? await bodies.read(exchange, limits.jsonBytesMax) : EMPTY_BYTES,
  };
  const answer = await others?.pass(name, passed);
  if (answer === undefined) return undefined;
  const headers = answer.headers.map(({ name: header, value }) => [header, value] as const);
  const head = { status: answer.status, headers: Object.fromEntries(headers) };
  const isStream = answer.body.length > 0 && headers.some(([, value]) => value === EVENTS);
  if (!isStream) return new Response(bodyOf(answer), head);
  const events = eventsOf(exchange, answer, () => others!.pass(name, passed));
  return streamedAnswer(exchange, services.subscribers, events, head);
}

/** Statuses such as 204 allow none, not even an empty one. */
function bodyOf({ body }: PassedAnswer): Uint8Array<ArrayBuffer> | null {
  return body.length === 0 ? null : (body as Uint8Array<ArrayBuffer>); // nobody shares memory
}

/** Ends like the stream of a node that ends: listeners open another. */
async function* eventsOf(
  exchange: Exchange,
  first: PassedAnswer,
  next: () => Promise<PassedAnswer | undefined>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let answer: PassedAnswer | undefined = first;
  while (answer?.status === 200 && answer.body.length > 0 && exchange.mayGoOn()) {
    yield answer.body;
    answer = await next().catch(() => undefined);
  }
}

/** Serves a request that another node has forwarded after authorising the client. */
export async function answerPassed(
  services: HttpServices,
  routes: readonly Route[],
  { method, target, headers, body }: PassedRequest,
): Promise<PassedAnswer> {
  const request = new Request(`http://localhost${target}`, {
    method,
    headers: headers.map(({ name, value }): [string, string] => [name, value]),
    ...(body.length === 0 ? {} : { body: body as Uint8Array<ArrayBuffer> }), // nobody shares memory
  });
  const exchange = new Exchange(services, request, undefined);
  const response = await answerHere(exchange, routes);
  const { status, headers: told, body: stream } = response;
  const isEvent = stream !== null && told.get("content-type") === EVENTS;
  return {
    status,
    headers: [...told].map(([name, value]): PassedHeader => ({ name, value })),
    body: isEvent ? await eventIn(stream) : await response.bytes(),
  };
}

async function answerHere(exchange: Exchange, routes: readonly Route[]): Promise<Response> {
  const { path, request } = exchange;
  const method = request.method === "HEAD" ? "GET" : request.method;
  const route = routes.find((each) => each.method === method && pathPattern(each.path).test(path));
  try {
    if (route === undefined || !isOfOneNode(route))
      throw new HutchError("not-implemented", `Cannot respond for another node; upgrade this node`);
    // These handlers do not look at the framework's context.
    return await route.handle(exchange, {} as Parameters<Handler>[1]);
  } catch (thrown) {
    return problemAnswer(exchange, thrown);
  }
}

/** Returns the second event, because the first covers no time yet; nothing if the stream ends earlier. */
async function eventIn(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const reader = stream.getReader();
  try {
    await reader.read();
    const { value = EMPTY_BYTES } = await reader.read();
    return value;
  } finally {
    await reader.cancel();
  }
}
