/**
 * The OpenAPI 3.1 document, made from the route table: it documents exactly the routes that exist.
 */
import { z } from "zod";
import { PROBLEM_MEDIA_TYPE } from "./text/problem.ts";
import { PROBLEM_KINDS } from "../base/errors.ts";
import type { Route } from "./exchange/route.ts";
import { dataUseOf } from "./exchange/option-rule.ts";
import { RESPONSE_HEADERS, type ResponseHeader } from "./exchange/response-headers.ts";
import { type Content, OPERATIONS, type Operation, SCHEMAS } from "./openapi-operations.ts";

type Json = Record<string, unknown>;

/** A binary body, which no schema can describe. */
const BINARY = {};

const ALWAYS: readonly ResponseHeader[] = [
  "X-Request-Id",
  "X-Node",
  "X-Peer-Links",
  "X-Batch",
  "X-Tokens",
];
const HEADERS_OF_STATUS: Readonly<Record<string, readonly ResponseHeader[]>> = {
  201: ["Location"],
  202: ["Location"],
  206: ["Content-Range"],
  302: ["Location"],
  308: ["Location"],
  416: ["Content-Range"],
  429: ["Retry-After"],
  503: ["Retry-After"],
};
/** On the routes of one key, these problems can describe what is stored, and how it was read. */
const STATUSES_WITH_STATE: readonly number[] = [404, 406, 409, 412, 416];

/** Problems that the guard and the server themselves can return, on any route. */
const COMMON_PROBLEMS = ["bad-request", "forbidden", "wrong-cluster", "internal"] as const;
/** The problems of every route that requires a token. */
const TOKEN_PROBLEMS = ["unauthenticated", "rate-limited"] as const;

export function openApiDocument(routes: readonly Route[]): Json {
  const paths: Record<string, Json> = {};
  for (const route of routes) {
    const path = (paths[route.path] ??= {});
    const name = `${route.method} ${route.path}`;
    // A test requires a row for every route; without one the route is still documented.
    const operation = OPERATIONS[name] ?? { id: name, bodies: {} };
    path[route.method.toLowerCase()] = operationOf(route, operation);
    // The framework serves HEAD from GET.
    if (route.method === "GET") path["head"] = headOf(route, operation);
  }
  return {
    openapi: "3.1.0",
    info: { title: "hutch", version: "1", description: "A leaderless, replicated key-value store" },
    paths,
    components: {
      schemas: schemaComponents(),
      headers: responseHeaderComponents(),
      securitySchemes: { bearer: { type: "http", scheme: "bearer" } },
    },
  };
}

/** A schema that contains a named one refers to it. */
function schemaComponents(): Json {
  const named = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries(SCHEMAS)) named.add(schema, { id });
  const { schemas } = z.toJSONSchema(named, { io: "input", uri: schemaUri });
  return Object.fromEntries(
    Object.entries(schemas).map(([name, { $schema: _, $id: __, ...schema }]) => [name, schema]),
  );
}

function schemaUri(name: string): string {
  return `#/components/schemas/${name}`;
}

function responseHeaderComponents(): Json {
  return Object.fromEntries(
    Object.entries(RESPONSE_HEADERS).map(([name, description]) => [
      name,
      { description, schema: { type: "string" } },
    ]),
  );
}

function headOf(route: Route, operation: Operation): Json {
  const get = operationOf(route, operation);
  const responses = Object.entries(get["responses"] as Record<string, Json>).map(
    ([status, { content: _, ...response }]) => [status, response],
  );
  return {
    ...get,
    operationId: `${operation.id}Headers`,
    summary: `${route.summary}, headers only`,
    responses: Object.fromEntries(responses),
  };
}

function operationOf(route: Route, operation: Operation): Json {
  return {
    operationId: operation.id,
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
    responses: { ...answersOf(route, operation), ...problemsOf(route, operation) },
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
  const { properties = {}, required = [] } = jsonSchemaOf(schema) as {
    properties?: Record<string, Json>;
    required?: string[];
  };
  return Object.entries(properties).map(([name, { description, ...shape }]) => ({
    name,
    in: place,
    required: required.includes(name),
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

function answersOf(route: Route, { bodies, headers = [] }: Operation): Json {
  const own = [...(route.responseHeaders ?? []), ...headers, ...ofData(route)];
  return Object.fromEntries(
    Object.entries(route.answers).map(([status, description]) => {
      const content = bodies[Number(status)];
      // The response to a write that returns the value has the date of that value, too.
      const dated = content !== undefined && own.includes("X-Causal-Context");
      return [
        status,
        responseOf(status, description, dated ? [...own, "Last-Modified"] : own, content),
      ];
    }),
  );
}

function ofData(route: Route): ResponseHeader[] {
  return dataUseOf(route) === undefined ? [] : ["X-Ignored"];
}

function responseOf(
  status: string,
  description: string,
  own: readonly ResponseHeader[],
  content: Content | undefined,
): Json {
  const names = [...ALWAYS, ...own, ...(HEADERS_OF_STATUS[status] ?? [])];
  const headers = names.map((name) => [name, { $ref: `#/components/headers/${name}` }]);
  const types = Object.entries(content ?? {}).map(([type, name]) => [
    type,
    { schema: { $ref: schemaUri(name) } },
  ]);
  return {
    description,
    headers: Object.fromEntries(headers),
    ...(content !== undefined && { content: Object.fromEntries(types) }),
  };
}

/** Problems by status; several codes of one status stand in one description. */
function problemsOf(route: Route, { bodies, headers = [] }: Operation): Json {
  const ofTokens = route.role === "none" ? [] : TOKEN_PROBLEMS;
  const ofAdmission = route.cost === undefined ? [] : (["overloaded"] as const);
  const codes = new Set([...route.problems, ...ofAdmission, ...COMMON_PROBLEMS, ...ofTokens]);
  const byStatus = Map.groupBy(codes, (code) => PROBLEM_KINDS[code].status);
  const ofRoute = route.responseHeaders ?? headers;
  const ofKey = ofRoute.includes("X-Causal-Context")
    ? ([...ofRoute, "X-Tombstone", "X-Condition"] as const)
    : [];
  return Object.fromEntries(
    [...byStatus].map(([status, names]) => {
      const content: Content = { [PROBLEM_MEDIA_TYPE]: "Problem", ...bodies[status] };
      return [
        status,
        responseOf(
          String(status),
          names.join(", "),
          [...(STATUSES_WITH_STATE.includes(status) ? ofKey : []), ...ofData(route)],
          content,
        ),
      ];
    }),
  );
}
