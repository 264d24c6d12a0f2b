/**
 * The definition of a route. The table (`routes.ts`) is the one source of router, `405`, OpenAPI
 * document and roles.
 */
import type { Context } from "hono";
import type { z } from "zod";
import type { RestCode } from "../../base/errors.ts";
import type { CallKind } from "../gate/call-times.ts";
import type { Role } from "../tokens/grant.ts";
import type { Exchange } from "./exchange.ts";
import type { ResponseHeader } from "./response-headers.ts";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE";

/** Returns the response, or throws an error that becomes a problem document. */
export type Handler = (exchange: Exchange, context: Context) => Response | Promise<Response>;

export interface BodyKind {
  readonly mediaType: string;
  readonly description: string;
  /** For JSON bodies. */
  readonly schema?: z.ZodType;
  /** Whether it may be left out. */
  readonly isOptional?: boolean;
}

/** What admission control expects of the calls of a route. */
export interface RouteCost {
  /** A stream takes a slot to begin, and no CPU budget: it has a place of its own, and yields by itself. */
  readonly kind: CallKind | "stream";
  /** Its calls are not taken for cheap before one has shown it. */
  readonly mayBeHeavy?: boolean;
  /** The work in flight of a call of any length. Its timeout is that of each record. */
  readonly inFlightMs?: number;
  /** The paths of the route that list keys instead. */
  readonly listingPaths?: RegExp;
}

/**
 * What a request addresses: one key, the keys or the bucket that it names, all keys of a range, a Redis command whose
 * arguments include the query, or nodes with all their data.
 */
export type Target = "key" | "named" | "range" | "command" | "nodes";

/** What the rule for undeclared options (`option-rule.ts`) needs to know of a route. */
export interface DataUse {
  /** A function gets the path of the request. */
  readonly target: Target | ((path: string) => Target);
  /** With `sometimes`, the handler calls `requireUnnarrowed` as soon as it knows that the request writes. */
  readonly writes: "never" | "sometimes" | "always";
  /** Undeclared options that it obeys, or that cannot change its outcome. */
  readonly tolerates?: readonly string[];
  /** It carries requests of their own, each of which is judged again. */
  readonly hasItems?: boolean;
}

export interface Route {
  readonly method: Method;
  /** As OpenAPI writes it. `{key}` takes the rest of the path. */
  readonly path: string;
  readonly role: Role;
  /** A route without one is always admitted, as those of buckets, of the cluster and of its health are. */
  readonly cost?: RouteCost;
  /**
   * Whether tokens with scopes are admitted, because the handler checks the scopes or shows no user
   * data. The default is true for routes with `{bucket}` in their path, which `key-path.ts` checks.
   */
  readonly checksScopes?: boolean;
  /** Whether it is audited although it changes nothing, because it shows secrets or a whole bucket. */
  readonly isAudited?: boolean;
  /** Every route on keys or on a bucket has it. Any other one counts as a change of nodes, unless it is a GET. */
  readonly data?: DataUse;
  readonly summary: string;
  /** Request headers that it knows, as a schema of an object. */
  readonly headers?: z.ZodObject;
  /** Parameters that are checked before the handler runs. */
  readonly query?: z.ZodObject;
  /** Parameters that the handler reads itself; only shown. */
  readonly parameters?: z.ZodObject;
  readonly body?: BodyKind;
  /** The successful statuses, with their meanings. */
  readonly answers: Readonly<Record<number, string>>;
  /** Headers that these responses can carry, for the OpenAPI document. */
  readonly responseHeaders?: readonly ResponseHeader[];
  /** Problems of this route besides those that every route can have. */
  readonly problems: readonly RestCode[];
  readonly handle: Handler;
}

/**
 * The router's patterns for a path: `/v1/kv/{bucket}/{key}` is `/v1/kv/:bucket/:key{.+}`, and
 * `/v1/kv/:bucket/` for the empty key, which is refused with a better error than 404.
 */
export function routerPaths(path: string): readonly string[] {
  const pattern = path.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    name === "key" ? ":key{.+}" : `:${name}`,
  );
  return path.endsWith("{key}") ? [pattern, pattern.replace(":key{.+}", "")] : [pattern];
}

/** The pattern of the raw paths that belong to this route, for any method. */
export function pathPattern(path: string): RegExp {
  const escaped = path.replaceAll(".", "\\.");
  const source = escaped.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    name === "key" ? ".*" : "[^/]+",
  );
  return new RegExp(`^${source}$`);
}
