/**
 * The REST API as one Hono application: `createApp()` puts the route table on a router and a guard
 * before every handler.
 *
 * No middleware is registered on paths: a route with one handler is dispatched by Hono without a
 * promise, and the hot path stays one call deep. `serve()` does the work of middleware around every
 * handler. The router is named because the default one falls back to a slower kind for paths that
 * this one cannot do.
 */
import { Hono, type Context } from "hono";
import { type NodeTrouble, TROUBLE_HEADER } from "../base/node-trouble.ts";
import { RegExpRouter } from "hono/router/reg-exp-router";
import { zValidator } from "@hono/zod-validator";
import { BATCH_TYPE } from "../base/encoding/batch-groups.ts";
import { HutchError } from "../base/errors.ts";
import { unlessLate } from "./exchange/after-stall.ts";
import { problemAnswer, sendsAway } from "./exchange/answers.ts";
import { type CallRule, Exchange } from "./exchange/exchange.ts";
import { answerWhen, problemOf } from "./exchange/late-answer.ts";
import { isOpenDelete } from "./request/body-reader.ts";
import type { HttpServer } from "./request/request-context.ts";
import { withIgnored } from "./exchange/ignored.ts";
import { OptionRule, parametersOf } from "./exchange/option-rule.ts";
import { traced } from "./exchange/request-span.ts";
import { measured } from "./exchange/request-times.ts";
import { answerPassed, atNamedNode, isOfOneNode } from "./exchange/named-node.ts";
import { type Handler, type Route, pathPattern, routerPaths } from "./exchange/route.ts";
import { type AppOptions, type HttpServices, httpServices } from "./exchange/services.ts";
import { accessRuleOf } from "./gate/access.ts";
import { type Audit, isAct } from "./gate/audit.ts";
import { Cors } from "./gate/cors.ts";
import { Guard } from "./gate/guard.ts";
import { type Dispatch, REQUEST_BATCH_OPTIONS, answerRequests } from "./keys/request-batch.ts";
import { twinsOf } from "./request/header-schema.ts";
import { ROUTES } from "./routes.ts";
import { ParameterNames } from "./text/parameter-names.ts";
import { pathEndOf, pathStartOf } from "./text/query.ts";
import { schemaError } from "./text/schema-error.ts";
import type { AccessRule } from "./tokens/grant.ts";
import { admissionOffsetOf, whenAdmitted } from "./exchange/admitted-request.ts";
import { callRuleFor, callRuleOf, heavyLaneOf, inLane } from "./exchange/heavy-request.ts";

/** The server is handed over per request, as Hono's environment. */
export type App = Hono<{ readonly Bindings: HttpServer }>;

/**
 * @example
 * const app = createApp({ kv, admin, random, clock, logger });
 * const response = await app.fetch(new Request("http://localhost/v1/kv/demo/hello"));
 */
export function createApp(options: AppOptions): App {
  return appOn(httpServices(options));
}

/** For a node that shares the services with its port for Redis. */
export function appOn(services: HttpServices): App {
  const { hosts = [], origins = [], memory } = services;
  const guard = new Guard(hosts, origins, memory);
  services.others?.onPassed((request) => answerPassed(services, ROUTES, request));
  const app: App = new Hono({ router: new RegExpRouter(), getPath: routingPath });
  const serve = (rule: HandlerRule) => (context: Context) => {
    const exchange = exchangeOf(services, context);
    const answer = () => answerBy(guard, rule, exchange, context);
    return traced(exchange, rule.path, () => measured(exchange, answer));
  };
  for (const route of ROUTES) {
    for (const path of routerPaths(route.path)) {
      app.on(route.method, path, serve(ruleOf(route, services.audit)));
    }
  }
  app.notFound(serve(NO_ROUTE));
  app.onError((error, context) => problemAnswer(exchangeOf(services, context), error));
  const dispatch = app.fetch;
  const answerItem: Dispatch = (item, server) =>
    answerKey(services, guard, item, server) ?? dispatch(item, server);
  const batchRule = {
    ...REQUEST_BATCH,
    handle: (each: Exchange) => answerRequests(each, answerItem),
  };
  const answerBatch = (request: Request, server: object | undefined) =>
    answerBy(guard, batchRule, new Exchange(services, request, server), NO_CONTEXT);
  const answer: App["fetch"] = (request, server, execution) => {
    const answered =
      answerKey(services, guard, request, server) ??
      (isRequestBatch(request)
        ? answerBatch(request, server)
        : dispatch(request, server, execution));
    const { isEnding, trouble } = services.admin;
    const told = trouble === undefined ? answered : withTrouble(services, answered, trouble);
    return isEnding ? lastAnswer(told) : told;
  };
  app.fetch = answer;
  if (origins.length > 0) {
    const cors = new Cors(origins);
    app.fetch = (request, ...others) => cors.around(request, () => answer(request, ...others));
  }
  return app;
}

function withTrouble(
  services: HttpServices,
  answer: Response | Promise<Response>,
  trouble: NodeTrouble,
): Response | Promise<Response> {
  if (answer instanceof Promise)
    return answer.then((response) => withTrouble(services, response, trouble));
  answer.headers.set(TROUBLE_HEADER, trouble);
  if (sendsAway(services, answer.status)) answer.headers.set("Connection", "close");
  return answer;
}

/**
 * Announces the close, so that the client does not send its next request on a connection that is
 * about to end.
 */
async function lastAnswer(answered: Response | Promise<Response>): Promise<Response> {
  const response = await answered;
  response.headers.set("Connection", "close");
  return response;
}

/** A handler, with the checks that precede it. */
interface HandlerRule extends AccessRule {
  /** For the audit. */
  readonly name: string;
  /** As the table of routes has it; "" where nothing is routed. */
  readonly path: string;
  /** The result of `admissionOffsetOf`. */
  readonly bucketOffset: number;
  readonly call: CallRule | undefined;
  readonly parameters: ParameterNames;
  readonly options: OptionRule;
  readonly handle: Handler;
}

const KNOWN_PARAMETERS: ReadonlySet<string> = new Set(
  ROUTES.filter(({ data }) => data !== undefined).flatMap(parametersOf),
);

function ruleOf(route: Route, audit: Audit): HandlerRule {
  const { query } = route;
  const rule = plainRule(route);
  const placed = isOfOneNode(route) ? atNamedNode(route) : route.handle;
  const strict = rule.options.around(unlessLate(route, placed));
  const handle = isAct(route) || route.isAudited === true ? audit.around(strict) : strict;
  return { ...rule, handle: query === undefined ? handle : afterQuery(query, handle) };
}

function plainRule(route: Route): HandlerRule {
  const { method, path, query, headers, handle } = route;
  const names = Object.keys({ ...query?.shape, ...route.parameters?.shape });
  const twins = headers === undefined ? [] : twinsOf(headers);
  const options = new OptionRule(route, KNOWN_PARAMETERS);
  return {
    ...accessRuleOf(route),
    name: `${method} ${path}`,
    path,
    bucketOffset: admissionOffsetOf(route),
    call: callRuleOf(route),
    parameters: new ParameterNames(names, twins),
    options,
    handle: options.around(handle),
  };
}

/**
 * Calls `handle` if the query matches its schema. It runs after the guard and the access rule, so
 * untrusted clients learn nothing else.
 */
function afterQuery(schema: NonNullable<Route["query"]>, handle: Handler): Handler {
  const validate = zValidator("query", schema, (result) => {
    if (!result.success) throw schemaError("the query", result.error.issues, "bad-request");
  });
  return async (exchange, context) => {
    await validate(context, () => Promise.resolve());
    return handle(exchange, context);
  };
}

const KEY_PATH = "/v1/kv/{bucket}/{key}";
const KEY_RULES: Readonly<Record<string, HandlerRule>> = Object.fromEntries(
  ROUTES.filter(({ path }) => path === KEY_PATH).map((route) => [route.method, plainRule(route)]),
);

/**
 * The commonest routes without the router: `/v1/kv/{bucket}/{key}` by hand. They are in the route
 * table all the same, which serves the requests that this fast path declines. Saves 0.5 us of 8.
 */
function answerKey(
  services: HttpServices,
  guard: Guard,
  request: Request,
  server: object | undefined,
): Response | Promise<Response> | undefined {
  const rule = KEY_RULES[request.method];
  if (rule === undefined) return undefined;
  const { url } = request;
  // A cached response gets no span.
  const hot = services.tracer === undefined ? services.hotAnswers.find(request, url) : undefined;
  if (hot !== undefined) {
    services.hotKeys.see(request.method, url);
    return hot;
  }
  const start = pathStartOf(url);
  if (start < 0 || !url.startsWith(KEY_PREFIX, start)) return undefined;
  const keyStart = url.indexOf("/", start + KEY_PREFIX.length) + 1;
  if (keyStart === 0 || keyStart >= pathEndOf(url, start)) return undefined;
  const exchange = new Exchange(services, request, (server ?? NO_SERVER) as Partial<HttpServer>);
  if (services.tracer === undefined) return answerBy(guard, rule, exchange, NO_CONTEXT);
  return traced(exchange, rule.path, () => answerBy(guard, rule, exchange, NO_CONTEXT));
}

const KEY_PREFIX = "/v1/kv/";
const NO_SERVER = {};
/** Handlers of single keys do not look at the framework's context. */
const NO_CONTEXT = {} as Context;

/** The raw path: routing must not decode what the handlers decode strictly. */
function routingPath(request: Request): string {
  const { url } = request;
  const start = pathStartOf(url);
  return url.slice(Math.max(0, start), pathEndOf(url, start));
}

function exchangeOf(services: HttpServices, context: Context): Exchange {
  return new Exchange(services, context.req.raw, context.env as Partial<HttpServer> | undefined);
}

/**
 * Passes one request through the guard and the access rule to its handler. Any exception becomes a
 * problem document.
 */
function answerBy(
  guard: Guard,
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Response | Promise<Response> {
  exchange.routeName = rule.name;
  try {
    guard.admit(exchange);
    exchange.services.access?.admit(exchange, rule);
    return (isOpenDelete(exchange) ? afterItsEnd : checked)(rule, exchange, context);
  } catch (thrown) {
    return problemOf(exchange, thrown);
  } finally {
    exchange.isAsynchronous = true;
  }
}

async function afterItsEnd(
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Promise<Response> {
  try {
    await exchange.services.bodies.expectNone(exchange);
    return await checked(rule, exchange, context);
  } catch (thrown) {
    return problemOf(exchange, thrown);
  }
}

function checked(
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Response | Promise<Response> {
  if (rule.options.isPlain(exchange)) return inTurn(rule, exchange, context);
  if (exchange.hasQuery && !rule.parameters.isEmpty) rule.parameters.check(exchange.query);
  rule.options.check(exchange);
  return withIgnored(exchange, inTurn(rule, exchange, context));
}

function inTurn(
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Response | Promise<Response> {
  const call = (exchange.callRule = callRuleFor(exchange, rule.call));
  const lane = call && heavyLaneOf(exchange, call);
  if (call === undefined || lane === undefined) return admitted(rule, exchange, context);
  return inLane(exchange, call, lane, () => admitted(rule, exchange, context));
}

function admitted(
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Response | Promise<Response> {
  try {
    if (rule.bucketOffset < 0 || exchange.services.admission.isOpen)
      return handled(rule, exchange, context);
    return whenAdmitted(exchange, rule.bucketOffset, () => handled(rule, exchange, context));
  } catch (thrown) {
    return problemOf(exchange, thrown);
  }
}

/** A request without a synchronous response is in flight for admission control. */
function handled(
  rule: HandlerRule,
  exchange: Exchange,
  context: Context,
): Response | Promise<Response> {
  try {
    const response = rule.handle(exchange, context);
    if (!(response instanceof Promise) || response === exchange.lateAnswer) return response;
    if (rule.bucketOffset < 0)
      return response.catch((thrown: unknown) => problemOf(exchange, thrown));
    return answerWhen(exchange, response, (answer) => answer);
  } catch (thrown) {
    return problemOf(exchange, thrown);
  }
}

const PATHS = ROUTES.map((route) => ({ ...route, pattern: pathPattern(route.path) }));

/** The list of routes is public, so this needs no token. */
const NO_ROUTE: HandlerRule = {
  name: "no route",
  path: "",
  bucketOffset: -1,
  call: undefined,
  role: "none",
  checksScopes: true,
  parameters: new ParameterNames([], []),
  options: new OptionRule({ method: "GET" }, KNOWN_PARAMETERS),
  handle: noSuchRoute,
};

/** Each item has its own access rule and admission. */
const REQUEST_BATCH: HandlerRule = {
  ...NO_ROUTE,
  name: "POST /v1/batch",
  path: "/v1/batch",
  options: new OptionRule(REQUEST_BATCH_OPTIONS, KNOWN_PARAMETERS),
};

function isRequestBatch(request: Request): boolean {
  if (request.method !== "POST" || request.headers.get("content-type") !== BATCH_TYPE) return false;
  return routingPath(request) === REQUEST_BATCH.path;
}

/** 405 where the path is known under other methods, else 404. */
function noSuchRoute(exchange: Exchange): never {
  const { path, request } = exchange;
  const methods = PATHS.filter(({ pattern }) => pattern.test(path)).map(({ method }) => method);
  if (methods.length === 0) {
    throw new HutchError(
      "no-such-route",
      `Cannot find "${path.slice(0, 64)}": no such route; /v1/openapi.json has all of them`,
    );
  }
  const allowed = [
    ...new Set(methods.flatMap((method) => (method === "GET" ? ["GET", "HEAD"] : [method]))),
  ];
  const [, lone] = /^\/v1\/kv\/([^/]{1,48})$/.exec(path) ?? [];
  const remedy =
    lone !== undefined && /^(?:PUT|PATCH|DELETE)$/.test(request.method)
      ? `a key needs a bucket, as in /v1/kv/demo/${lone}`
      : `want ${allowed.join(", ")}`;
  throw new HutchError(
    "method-not-allowed",
    `Cannot ${request.method} "${path.slice(0, 64)}": ${remedy}`,
    { data: { allow: allowed.join(", ") } },
  );
}
