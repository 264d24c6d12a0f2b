/**
 * One request on its way through the REST API: where its path and query are in the URL, its id, and
 * what is known of its subject.
 *
 * Everything that most requests do not need (query, options) is parsed only on demand.
 */
import type { WaitObserver, WaitPhase } from "../../quorum/operation.ts";
import type { Span } from "../../ports/tracer.ts";
import { ClientAborted } from "../request/body-reader.ts";
import type { Preconditions } from "../request/preconditions.ts";
import { type HttpServer, RequestContext, Waits } from "../request/request-context.ts";
import { Query } from "../text/query.ts";
import type { HttpServices } from "./services.ts";
import type { CallKind } from "../gate/call-times.ts";
import { HeldSlots } from "../gate/held-slots.ts";

/** A token is not revalidated within this time. */
const ALLOWED_MS = 250;

/** How admission control tells the calls of a route apart. */
export interface CallRule {
  /** Replaces this rule for the paths of the route that list keys. */
  readonly listing?: { readonly paths: RegExp; readonly rule: CallRule };
  readonly name: string;
  readonly kind: CallKind;
  /** The result of `admissionOffsetOf`. */
  readonly bucketOffset: number;
  /** These two are those of `RouteCost`. */
  readonly mayBeHeavy: boolean;
  readonly inFlightMs: number | undefined;
}

/** What `ignored.ts` has noted of a request. */
interface OptionNotes {
  /** For `X-Ignored`. */
  readonly names: string[];
  readonly narrowing: (readonly [name: string, option: string | undefined])[];
  isRefused: boolean;
}

export class Exchange extends RequestContext implements WaitObserver {
  readonly services: HttpServices;
  /** The header block of a successful read, in case its response still becomes a problem. */
  readHeaders: Readonly<Record<string, string>> | undefined = undefined;
  /** Set for a write whose preconditions need a read of the stored version. */
  preconditions: Preconditions | undefined = undefined;
  /** When the single-key operation that is under way began, monotonic; -1 before and after. */
  startMs = -1;
  /** How long it has waited for admission. That counts against its timeout. */
  queuedMs = 0;
  /** The lane of its route, for a request that passes admission control. */
  callRule: CallRule | undefined = undefined;
  /** Its estimated cost so far. */
  costMs = 0;
  /** The monotonic time after which it must not begin, by its caller's own timeout; set by its first wait. */
  beginByMs: number | undefined = undefined;
  /** The server's call has returned, so a response from now on is asynchronous. */
  isAsynchronous = false;
  span: Span | undefined = undefined;
  /** The problem code of the response; "" for none. */
  problem = "";
  /** For the audit. */
  routeName = "";
  /** The result of `answerWhen`, which needs no further handling. */
  lateAnswer: Promise<Response> | undefined = undefined;
  optionNotes: OptionNotes | undefined = undefined;
  #query: Query | undefined = undefined;
  #slots: HeldSlots | undefined = undefined;
  /** When the token was last revalidated. */
  #allowedMs = -Infinity;

  constructor(services: HttpServices, request: Request, server: Partial<HttpServer> | undefined) {
    super(services.requestIds.next(), request, server);
    this.services = services;
  }

  get slots(): HeldSlots {
    return (this.#slots ??= new HeldSlots(this.services.admission.load));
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
    return this.request.headers.get(name) ?? this.twin(twin, code);
  }

  /** The query parameter that stands for a header; `undefined` if it is not there. */
  twin(name: string, code: Parameters<Query["text"]>[1] = "bad-request"): string | undefined {
    return this.hasQuery ? this.query.text(name, code) : undefined;
  }

  /** False if `head` has all options of the request. */
  get mayHaveRareOptions(): boolean {
    return !this.head.hasOnlyCommonOptions || this.hasQuery;
  }

  /** Creating a bucket takes the role `admin`, on a node that has tokens. */
  get needsBucket(): boolean {
    return this.grant?.has("admin") === false;
  }

  get isGone(): boolean {
    return this.signal.aborted;
  }

  /** Call it before each further write of a long request, because a client that has left may have written again. */
  requireCaller(): void {
    if (this.signal.aborted) throw new ClientAborted("the client has left");
  }

  requireAllowed(): void {
    const { access, clock } = this.services;
    if (access === undefined) return;
    const nowMs = clock.monoMs();
    if (nowMs - this.#allowedMs < ALLOWED_MS) return;
    access.renew(this);
    this.#allowedMs = nowMs;
  }

  /** The same check for a stream, which then ends normally without mentioning the token. */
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
