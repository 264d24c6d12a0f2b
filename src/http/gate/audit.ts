/**
 * Administrative actions and refusals: one line each, in the log and in the operator's audit sink.
 *
 * A line has the token's id, never the token; the route, never a key or a value. Requests without a
 * token could fill a disk: of refusals at most `REFUSALS_PER_SECOND` are written, and the next one
 * says how many were not.
 */
import { HutchError, PROBLEM_KINDS } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogFields, Logger } from "../../ports/logger.ts";
import type { RequestContext } from "../request/request-context.ts";
import { Meter, type Role } from "../tokens/grant.ts";
import { restCodeOf } from "../text/problem.ts";

const REFUSALS_PER_SECOND = 10;
const PATH_CHARACTERS = 256;
/** The name in a line when authentication is off. */
const ANYBODY = "anybody";

/** Keeps a line besides the log. */
export type AuditSink = (event: string, fields: LogFields) => void;

/** A request, or a connection of the port for Redis. */
export type Requester = Pick<RequestContext, "id" | "grant" | "clientAddress">;

export class Audit {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #sink: AuditSink;
  readonly #refusals = new Meter(REFUSALS_PER_SECOND);
  /** What handlers have added to the lines of their requests. */
  readonly #details = new WeakMap<Requester, LogFields>();
  #unwritten = 0;

  constructor(logger: Logger, clock: Clock, sink: AuditSink = () => undefined) {
    this.#logger = logger;
    this.#clock = clock;
    this.#sink = sink;
  }

  /** Wraps `handle`, and writes a line for each request that it has served. */
  around<Exchange extends RequestContext, Context>(
    handle: (exchange: Exchange, context: Context) => Response | Promise<Response>,
  ): (exchange: Exchange, context: Context) => Promise<Response> {
    return async (exchange, context) => {
      try {
        const response = await handle(exchange, context);
        this.#acted(exchange, response.status);
        return response;
      } catch (thrown) {
        this.#acted(exchange, PROBLEM_KINDS[restCodeOf(thrown)].status);
        throw thrown;
      }
    };
  }

  /** Runs an action on a whole bucket that its route does not reveal, such as a flush, and writes a line for it. */
  async during<Result>(
    requester: Requester,
    act: string,
    bucket: string,
    work: () => Promise<Result>,
  ): Promise<Result> {
    // The client may disconnect or change its token meanwhile.
    const fields = { ...originOf(requester), act, bucket };
    try {
      const result = await work();
      this.#write({ ...fields, status: 200 });
      return result;
    } catch (thrown) {
      this.#write({ ...fields, status: PROBLEM_KINDS[restCodeOf(thrown)].status });
      throw thrown;
    }
  }

  /** Writes a line for each node that the cluster has removed without a request. */
  removedAutomatically(nodes: readonly string[]): void {
    const origin = { who: "remove-dead-after", from: "", requestId: "" };
    for (const node of nodes) this.#write({ ...origin, act: `remove ${node}`, status: 200 });
  }

  /** Adds the properties that differ to the line of this request, as in `n: 3 -> 5, ttl: 0 -> 60`. */
  noteChanges(requester: Requester, before: object, after: object): void {
    const old = new Map(Object.entries(before));
    const changes = Object.entries(after).flatMap(([name, value]) => {
      const [from, to] = [JSON.stringify(old.get(name)), JSON.stringify(value)];
      return from === to ? [] : [`${name}: ${from} -> ${to}`];
    });
    this.#details.set(requester, { changed: changes.join(", ") });
  }

  /** Takes any exception, but records only those that denied access. */
  refused(exchange: Requester, route: string, thrown: unknown): void {
    if (!(thrown instanceof HutchError)) return;
    if (thrown.code !== "unauthenticated" && thrown.code !== "forbidden") return;
    if (this.#refusals.take(this.#clock.monoMs()) > 0) {
      this.#unwritten++;
      return;
    }
    const fields = {
      code: thrown.code,
      who: exchange.grant?.id ?? ANYBODY,
      from: exchange.clientAddress,
      route,
      requestId: exchange.id,
      ...(this.#unwritten > 0 ? { unwritten: this.#unwritten } : {}),
    };
    this.#unwritten = 0;
    this.#logger.warn("access_refused", fields);
    this.#sink("access_refused", fields);
  }

  #acted(exchange: RequestContext, status: number): void {
    const act = `${exchange.request.method} ${exchange.path.slice(0, PATH_CHARACTERS)}`;
    this.#write({ ...originOf(exchange), act, ...this.#details.get(exchange), status });
  }

  #write(fields: LogFields): void {
    this.#logger.info("admin_act", fields);
    this.#sink("admin_act", fields);
  }
}

function originOf({ grant, clientAddress, id }: Requester): LogFields {
  return { who: grant?.id ?? ANYBODY, from: clientAddress, requestId: id };
}

/** Administrative actions: routes that need the admin role and are not read-only. */
export function isAct({ role, method }: { readonly role: Role; readonly method: string }): boolean {
  return role === "admin" && method !== "GET";
}
