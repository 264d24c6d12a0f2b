/**
 * One request on its way through the REST face: where its path and query are in the URL, its id, and what is known of
 * its subject.
 *
 * Everything that most requests do not need (query, options) is looked at only when asked for.
 */
import type { WaitObserver, WaitPhase } from "../../quorum/operation.ts";
import type { Span } from "../../ports/tracer.ts";
import type { Preconditions } from "../request/preconditions.ts";
import { type HttpServer, RequestContext, Waits } from "../request/request-context.ts";
import { Query } from "../text/query.ts";
import type { HttpServices } from "./services.ts";

/** For so long nobody asks again whether a token still stands. */
const ALLOWED_MS = 250;

export class Exchange extends RequestContext implements WaitObserver {
  readonly services: HttpServices;
  /** The header block of a read that got through, for the problem that its answer may still become. */
  readHeaders: Readonly<Record<string, string>> | undefined = undefined;
  /** Of a write, where it takes a look at the stored version to judge them. */
  preconditions: Preconditions | undefined = undefined;
  /** When the single-key operation that is under way began, monotonic; -1 before and after. */
  startMs = -1;
  /** How long it has waited for admission. That counts against its timeout. */
  queuedMs = 0;
  span: Span | undefined = undefined;
  /** Code of the problem that the answer is; "" for none. */
  problem = "";
  #query: Query | undefined = undefined;
  /** When the token was asked about last. */
  #allowedMs = -Infinity;

  constructor(services: HttpServices, request: Request, server: Partial<HttpServer> | undefined) {
    super(services.requestIds.next(), request, server);
    this.services = services;
  }

  get query(): Query {
    if (this.#query === undefined) {
      const raw = this.url.charAt(this.pathEnd) === "?" ? this.url.slice(this.pathEnd + 1) : "";
      this.#query = Query.parse(raw, this.services.limits.queryParametersMax);
    }
    return this.#query;
  }

  header(name: string): string | null {
    return this.request.headers.get(name);
  }

  /** A header, or its twin in the query where the header is not there; `undefined` for neither. */
  option(
    name: string,
    twin: string,
    code: Parameters<Query["text"]>[1] = "bad-request",
  ): string | undefined {
    const header = this.request.headers.get(name);
    if (header !== null) return header;
    return this.hasQuery ? this.query.text(twin, code) : undefined;
  }

  requireAllowed(): void {
    const { access, clock } = this.services;
    if (access === undefined) return;
    const nowMs = clock.monoMs();
    if (nowMs - this.#allowedMs < ALLOWED_MS) return;
    access.renew(this);
    this.#allowedMs = nowMs;
  }

  /** The same for a stream, which then ends like any other: nothing is said of the token. */
  mayGoOn(prefix?: Uint8Array): boolean {
    try {
      this.requireAllowed();
      if (prefix !== undefined) this.grant?.requirePrefix(this.bucket, prefix);
      return true;
    } catch {
      return false;
    }
  }

  get tellingMs(): number {
    return this.services.slow.tellingMs;
  }

  waited(phase: WaitPhase, durationMs: number, node: string): void {
    if (durationMs < this.tellingMs) return;
    this.waits ??= new Waits();
    this.waits.add(phase, durationMs, node);
  }
}
