/**
 * The OpenAPI 3.1 document, made from the route table: it documents exactly the routes that exist.
 */
import { z } from "zod";
import { PROBLEM_MEDIA_TYPE } from "./text/problem.ts";
import { PROBLEM_KINDS } from "../base/errors.ts";
import type { Handler, Route } from "./exchange/route.ts";
import { utf8 } from "../base/bytes.ts";
import { admissionOffsetOf } from "./exchange/admitted-request.ts";
import { bytesAnswer, typedHeaders } from "./exchange/answers.ts";
import { RESPONSE_HEADERS } from "./exchange/response-headers.ts";

type Json = Record<string, unknown>;

/** A binary body, which no schema can describe. */
const BINARY = {};

const PROBLEM_SCHEMA = {
  type: "object",
  required: ["type", "title", "status", "detail", "instance", "code", "requestId", "retry"],
  properties: {
    type: { type: "string" },
    title: { type: "string" },
    status: { type: "integer" },
    detail: { type: "string" },
    instance: { type: "string" },
    code: { type: "string", enum: Object.keys(PROBLEM_KINDS) },
    requestId: { type: "string" },
    retry: { type: "string", enum: ["safe", "safe-with-idempotency-key", "no"] },
  },
};

/** Problems that the guard and the server themselves can return, on any route. */
const COMMON_PROBLEMS = ["bad-request", "forbidden", "wrong-cluster", "internal"] as const;
/** The problems of every route that requires a token. */
const TOKEN_PROBLEMS = ["unauthenticated", "rate-limited"] as const;

/** A route that serves the document of `routes` and itself. */
export function openApiRoute(routes: readonly Route[]): Route {
  // Cached, because the document is public and costs more to build than anything else that an
  // untrusted client gets.
  let text: Uint8Array | undefined;
  const handle: Handler = (exchange) => {
    text ??= utf8(`${JSON.stringify(openApiDocument([...routes, route]))}\n`);
    return bytesAnswer(exchange, 200, text, typedHeaders(exchange, "application/json"));
  };
  const route: Route = {
    method: "GET",
    path: "/v1/openapi.json",
    role: "none",
    summary: "Get the OpenAPI document",
    answers: { 200: "OpenAPI 3.1" },
    problems: [],
    handle,
  };
  return route;
}

export function openApiDocument(routes: readonly Route[]): Json {
  const paths: Record<string, Json> = {};
  for (const route of routes) {
    const path = (paths[route.path] ??= {});
    path[route.method.toLowerCase()] = operationOf(route);
    // The framework serves HEAD from GET.
    if (route.method === "GET")
      path["head"] = { ...operationOf(route), summary: `${route.summary}, headers only` };
  }
  return {
    openapi: "3.1.0",
    info: { title: "hutch", version: "1", description: "A leaderless, replicated key-value store" },
    paths,
    components: {
      schemas: { Problem: PROBLEM_SCHEMA },
      headers: responseHeaderComponents(),
      securitySchemes: { bearer: { type: "http", scheme: "bearer" } },
    },
  };
}

function responseHeaderComponents(): Json {
  return Object.fromEntries(
    Object.entries(RESPONSE_HEADERS).map(([name, description]) => [
      name,
      { description, schema: { type: "string" } },
    ]),
  );
}

function operationOf(route: Route): Json {
  return {
    summary: route.summary,
    "x-role": route.role,
    security: route.role === "none" ? [] : [{ bearer: [route.role] }, {}],
    parameters: [
      ...pathParameters(route.path),
      ...parametersOf("query", route.query),
      ...parametersOf("query", route.parameters),
      ...parametersOf("header", route.headers),
    ],
    ...(route.body === undefined ? {} : { requestBody: bodyOf(route.body) }),
    responses: { ...answersOf(route), ...problemsOf(route) },
  };
}

function pathParameters(path: string): Json[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string" },
  }));
}

function parametersOf(place: "query" | "header", schema: z.ZodObject | undefined): Json[] {
  if (schema === undefined) return [];
  const { properties = {} } = jsonSchemaOf(schema) as { properties?: Record<string, Json> };
  return Object.entries(properties).map(([name, { description, ...shape }]) => ({
    name,
    in: place,
    required: false,
    ...(description === undefined ? {} : { description }),
    schema: shape,
  }));
}

function jsonSchemaOf(schema: z.ZodType): Json {
  return z.toJSONSchema(schema, { io: "input" }) as Json;
}

function bodyOf({
  mediaType,
  description,
  schema,
  isOptional = false,
}: NonNullable<Route["body"]>): Json {
  const shape = schema === undefined ? BINARY : { schema: jsonSchemaOf(schema) };
  return { description, required: !isOptional, content: { [mediaType]: shape } };
}

function answersOf(route: Route): Json {
  const references = route.responseHeaders?.map((name) => [
    name,
    { $ref: `#/components/headers/${name}` },
  ]);
  const headers = references === undefined ? {} : { headers: Object.fromEntries(references) };
  return Object.fromEntries(
    Object.entries(route.answers).map(([status, description]) => [
      status,
      { description, ...headers },
    ]),
  );
}

/** Problems by status; several codes of one status stand in one description. */
function problemsOf(route: Route): Json {
  const ofTokens = route.role === "none" ? [] : TOKEN_PROBLEMS;
  const ofAdmission = admissionOffsetOf(route.path) < 0 ? [] : (["overloaded"] as const);
  const codes = new Set([...route.problems, ...ofAdmission, ...COMMON_PROBLEMS, ...ofTokens]);
  const byStatus = Map.groupBy(codes, (code) => PROBLEM_KINDS[code].status);
  const content = { [PROBLEM_MEDIA_TYPE]: { schema: { $ref: "#/components/schemas/Problem" } } };
  return Object.fromEntries(
    [...byStatus].map(([status, names]) => [status, { description: names.join(", "), content }]),
  );
}
