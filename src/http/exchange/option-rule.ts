/**
 * The one rule for an option that a route does not declare. It covers routes on data, and all that change something.
 *
 *   it would prevent or narrow a write     HTTP 400, before anything is changed
 *   it cannot change the outcome           nothing happens
 *   any other, and a near spelling         the request is served, and `X-Ignored` names it (`ignored.ts`)
 *
 * Programs rely on being served, so no read is refused, and no level, session, TTL or idempotency key: wrappers send
 * these with every call. An option that is off or empty counts as absent, except that a bare or empty `dry-run` is on.
 *
 * On every route but a GET, a partial body is refused, and so is an ETag where no key has one.
 */
import { utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { parseSwitch } from "../../base/text/spellings.ts";
import { twinOf, twinsOf } from "../request/header-schema.ts";
import { OPTION_HEADERS, OPTION_OF_SPELLING } from "../request/option-names.ts";
import { bodyFields } from "../text/body-fields.ts";
import type { Exchange } from "./exchange.ts";
import { ignore, noteNarrowing, requireUnnarrowed } from "./ignored.ts";
import type { DataUse, Handler, Route, Target } from "./route.ts";

/** A body on a route that takes none is searched for options up to this size. A longer one is only named. */
export const STRAY_BODY_BYTES_MAX = 16 * 1024;

/** These prevent any write. No Redis command has an option of such a name. */
const WRITE_GUARDS = ["dry-run", "if-match", "if-none-match", "if-unmodified-since"];
const CONDITIONS = [...WRITE_GUARDS, "dot"];
/** These narrow a write to a range. Beside a key they are the caller's own. */
const RANGE = [
  ...["prefix", "start", "end", "after", "cursor", "limit", "delimiter"],
  ...["key", "since", "from", "until"],
];
/** These narrow what a route does to nodes. */
const PLACES = ["node", "nodes", "bucket", "buckets"];
/** A node bounds its own waits, and a fresh result meets any staleness bound. */
const HARMLESS = ["timeout", "max-staleness"];
/** The options of writes, and a byte range, since the status shows that the response is whole. */
const HARMLESS_ON_READS = [
  ...["ttl", "expires-at", "context", "idempotency-key", "meta"],
  ...["range", "if-range"],
];
/** `RequestHead` does not count these as rare. */
const COMMON = ["consistency", "session", "context", "ttl", "idempotency-key", "meta"];
const META_HEADER = "x-meta-";
const META_PARAMETER = "meta-";

/** A client sends its level with every call. */
const CHANGE_OF_NODES: DataUse = { target: "nodes", writes: "always", tolerates: ["consistency"] };

type RouteOptions = Pick<Route, "method" | "headers" | "query" | "parameters" | "body" | "data">;

/** One option of a request. */
interface Given {
  /** As `X-Ignored` shows it. */
  readonly name: string;
  /** "" for a name that no route knows. */
  readonly option: string;
  readonly isNearSpelling: boolean;
  /** `undefined` for a parameter without `=`. */
  readonly value: string | undefined;
}

/** The parameters that a route declares, with those that stand for its headers. */
export function parametersOf({ headers, query, parameters }: RouteOptions): string[] {
  const twins = headers === undefined ? [] : twinsOf(headers).map(([, name]) => name);
  return [...Object.keys({ ...query?.shape, ...parameters?.shape }), ...twins];
}

/** A new route is under the rule without saying so. Returns `undefined` for a GET outside the data, which is not. */
export function dataUseOf({ method, data }: RouteOptions): DataUse | undefined {
  return data ?? (method === "GET" ? undefined : CHANGE_OF_NODES);
}

export class OptionRule {
  readonly #route: RouteOptions;
  readonly #data: DataUse | undefined;
  readonly #headers: ReadonlySet<string>;
  readonly #parameters: ReadonlySet<string>;
  readonly #knownParameters: ReadonlySet<string>;
  readonly #tolerated: ReadonlySet<string>;
  /** A request with only common options needs no look. */
  readonly #takesCommon: boolean;
  /** The route writes and takes no body, but `curl -d` puts options there. */
  readonly #readsStrayBody: boolean;

  /** @param knownParameters those of all routes on data */
  constructor(route: RouteOptions, knownParameters: ReadonlySet<string>) {
    const { headers } = route;
    const data = dataUseOf(route);
    this.#route = route;
    this.#data = data;
    this.#headers = new Set(Object.keys(headers?.shape ?? {}));
    this.#parameters = new Set(parametersOf(route));
    this.#knownParameters = knownParameters;
    this.#readsStrayBody = route.body === undefined && data?.writes === "always";
    const isRead = data?.writes === "never";
    this.#tolerated = new Set([
      ...HARMLESS,
      ...(isRead ? HARMLESS_ON_READS : []),
      ...(data?.tolerates ?? []),
    ]);
    this.#takesCommon =
      data === undefined ||
      (data.target === "key" &&
        COMMON.every((option) => this.#parameters.has(option) || this.#tolerated.has(option)));
  }

  /** True if the request needs no `check`, and its response no `X-Ignored`. This is the hot path. */
  isPlain({ head, hasQuery }: Exchange): boolean {
    if (!this.#takesCommon || head.hasRareOptions || hasQuery) return false;
    return !this.#readsStrayBody || head.contentLength <= 0;
  }

  /** @throws HutchError `bad-request` */
  check(exchange: Exchange): void {
    const data = this.#data;
    if (data === undefined) return;
    if (this.#route.method !== "GET" && data.hasItems !== true) this.#refuseVersions(exchange);
    const target = this.#targetOf(exchange);
    exchange.request.headers.forEach((value, name) => {
      const given = this.#headers.has(name) ? undefined : givenAsHeader(name, value);
      if (given !== undefined) this.#judge(exchange, target, given);
    });
    if (exchange.hasQuery) this.#checkQuery(exchange, target);
    if (data.writes === "always") requireUnnarrowed(exchange);
  }

  /** Returns `handle`, after a look at a body that the route does not take. */
  around(handle: Handler): Handler {
    if (!this.#readsStrayBody) return handle;
    return (exchange, context) => {
      const { contentLength, isChunked } = exchange.head;
      if (contentLength <= 0 && !isChunked) return handle(exchange, context);
      return this.#checkBody(exchange).then(() => handle(exchange, context));
    };
  }

  #refuseVersions(exchange: Exchange): void {
    const range = exchange.header("content-range");
    // A part would be stored as the whole (RFC 9110, section 14.5).
    if (range !== null)
      throw new HutchError(
        "bad-request",
        `Cannot take a part of a body, "${range.slice(0, 64)}"; send the whole body, without Content-Range`,
      );
    if (this.#headers.has("if-match")) return;
    for (const name of ["If-Match", "If-None-Match"])
      if (exchange.header(name) !== null)
        throw new HutchError("bad-request", `Cannot obey ${name} here: only keys have versions`);
  }

  #targetOf({ path }: Exchange): Target {
    const target = this.#data?.target ?? "key";
    return typeof target === "string" ? target : target(path);
  }

  #checkQuery(exchange: Exchange, target: Target): void {
    const isWrite = this.#data?.writes === "always";
    const query = isWrite ? exchange.query : attempt(HutchError, () => exchange.query);
    if (query === undefined) return ignore(exchange, "?...", "");
    for (const [name, value] of query.entries()) {
      if (this.#parameters.has(name)) continue;
      const given = this.#givenAsParameter(`?${name}`, name, value);
      if (target !== "command") this.#judge(exchange, target, given);
      // Even one that is off would become arguments, such as further keys of a `DEL`.
      else if (WRITE_GUARDS.includes(given.option)) noteNarrowing(exchange, given.name, undefined);
    }
  }

  async #checkBody(exchange: Exchange): Promise<void> {
    const bytes = await exchange.services.bodies
      .read(exchange, STRAY_BODY_BYTES_MAX)
      .catch((thrown: unknown) => {
        if (thrown instanceof HutchError && thrown.code === "value-too-large") return undefined;
        throw thrown;
      });
    const text = bytes && utf8Text(bytes);
    if (text === undefined) return ignore(exchange, "body", "body");
    const target = this.#targetOf(exchange);
    const inQuery = new Map(exchange.query.entries());
    const fields = bodyFields(text).filter(
      ([name, value]) => !this.#parameters.has(name) || inQuery.get(name) !== value,
    );
    for (const [name, value] of fields) {
      const given = this.#givenAsParameter(name, name, value);
      if (this.#narrows(target, given)) noteNarrowing(exchange, name, given.option);
    }
    requireUnnarrowed(exchange);
    if (fields.length > 0) ignore(exchange, "body", "body");
  }

  #givenAsParameter(name: string, parameter: string, value: string | undefined): Given {
    if (parameter.startsWith(META_PARAMETER))
      return { name, option: "meta", isNearSpelling: false, value };
    const spelled =
      parameter === "context" ? parameter : OPTION_OF_SPELLING.get(parameter.toLowerCase());
    if (spelled !== undefined) {
      const isNearSpelling = parameter !== twinOf(OPTION_HEADERS[spelled]);
      return { name, option: spelled, isNearSpelling, value };
    }
    const isKnown =
      this.#knownParameters.has(parameter) ||
      (this.#data?.target === "nodes" && PLACES.includes(parameter));
    return { name, option: isKnown ? parameter : "", isNearSpelling: false, value };
  }

  #judge(exchange: Exchange, target: Target, given: Given): void {
    const { name, option, isNearSpelling } = given;
    if (isOff(given) || (!isNearSpelling && this.#tolerated.has(option))) return;
    if (this.#narrows(target, given)) return noteNarrowing(exchange, name, option);
    // `?_=123` defeats a cache, and `?_token` comes from clients of Upstash.
    const isCallersOwn = option === "" && (target === "key" || name.startsWith("?_"));
    if (!isCallersOwn) ignore(exchange, name, option);
  }

  #narrows(target: Target, given: Given): boolean {
    const { option, isNearSpelling, value } = given;
    if (this.#data?.writes === "never" || isOff(given)) return false;
    if (option === "dry-run") return true;
    if (value === undefined || this.#tolerated.has(option)) return false;
    // A touch replaces no version, so a context does not narrow it.
    if (option === "context") return target !== "key" && !isNearSpelling;
    // Beside a body, this is the separator of a table, which an import detects by itself.
    if (option === "delimiter" && this.#route.body !== undefined) return false;
    if (target === "nodes" && PLACES.includes(option)) return true;
    const isWide = target === "range" || target === "nodes";
    return CONDITIONS.includes(option) || (isWide && RANGE.includes(option));
  }
}

/** Returns `undefined` for a header that is no option. */
function givenAsHeader(name: string, value: string): Given | undefined {
  if (name.startsWith(META_HEADER)) return { name, option: "meta", isNearSpelling: false, value };
  const option = OPTION_OF_SPELLING.get(name);
  return option && { name, option, isNearSpelling: name !== OPTION_HEADERS[option], value };
}

function isOff({ option, value }: Given): boolean {
  return option === "dry-run" ? parseSwitch(value ?? "") === false : value === "";
}
