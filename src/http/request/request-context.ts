/** One request, as seen by code that needs none of its services: its target, its caller, and its waits. */
import type { Random } from "../../ports/random.ts";
import type { WaitPhase } from "../../quorum/operation.ts";
import { pathEndOf, pathStartOf } from "../text/query.ts";
import type { AccessRule, Grant } from "../tokens/grant.ts";
import type { GrowingBody } from "./growing-body.ts";
import type { Operation } from "./http-counters.ts";
import { RequestHead } from "./request-head.ts";

/** The per-request features of the underlying server. Tests and the simulator have none. */
export interface HttpServer {
  /** Seconds that the connection of `request` may stay idle; 0 for ever. */
  timeout(request: Request, seconds: number): void;
  /** The request is an item of a batch (`keys/request-batch.ts`). */
  readonly isBatch?: boolean;
  /** The signal of that batch, which stands for those of its items. */
  readonly batchSignal?: AbortSignal;
  /** Where the request comes from. */
  requestIP?(request: Request): { readonly address: string } | null;
}

/** Surrounds each wait for a request's body, or for a piece of it. */
export interface BodyObserver {
  receive<Body>(read: () => Promise<Body>): Promise<Body>;
}

export abstract class RequestContext {
  readonly id: string;
  readonly request: Request;
  readonly method: string;
  readonly head: RequestHead;
  /** `undefined`, or an object that cannot do it, where there is no server beneath. */
  readonly server: Partial<HttpServer> | undefined;
  readonly url: string;
  /** Where the path begins; -1 where the URL is not absolute. */
  readonly pathStart: number;
  readonly pathEnd: number;
  /** Set once they are decoded, for problem documents. */
  bucket = "";
  /** Where in the URL the rest of the path begins, after the bucket. */
  keyStart = 0;
  key: Uint8Array | undefined = undefined;
  /**
   * The permissions of the request's token; `undefined` where there is no authentication, or none
   * is asked for.
   */
  grant: Grant | undefined = undefined;
  /** The access rule that its route applied to that token. */
  rule: AccessRule | undefined = undefined;
  /** Set for a single-key operation. */
  operation: Operation = "read";
  /** The request's long waits. */
  waits: Waits | undefined = undefined;
  /** Its part of the CPU budget, if it has passed `heavy-calls.ts`. */
  hold: BodyObserver | undefined = undefined;
  /** The memory for its body of unknown length, if it has passed `body-room.ts`. */
  growing: GrowingBody | undefined = undefined;

  constructor(id: string, request: Request, server: Partial<HttpServer> | undefined) {
    this.id = id;
    this.request = request;
    this.method = request.method;
    this.head = RequestHead.of(request.headers);
    this.server = server;
    this.url = request.url;
    this.pathStart = pathStartOf(this.url);
    this.pathEnd = pathEndOf(this.url, this.pathStart);
  }

  get path(): string {
    return this.pathStart < 0 ? this.url : this.url.slice(this.pathStart, this.pathEnd);
  }

  /** Aborts when the client has left. */
  get signal(): AbortSignal {
    return this.server?.batchSignal ?? this.request.signal;
  }

  get hasQuery(): boolean {
    return this.pathEnd < this.url.length;
  }

  /** "" where no server is beneath, and on a Unix socket. */
  get clientAddress(): string {
    return this.server?.requestIP?.(this.request)?.address ?? "";
  }

  /** False for a request that a program has made in memory. */
  get isFromSocket(): boolean {
    return this.server?.requestIP !== undefined;
  }

  /**
   * True until the last byte of the response is sent or the client disconnects; false without an
   * underlying server, and on a Unix socket, where the runtime does not tell.
   */
  get isUnderWay(): boolean {
    return this.clientAddress !== "";
  }

  /** Lets the response take longer, or pause for longer, than the server's idle timeout. */
  allowSilence(seconds: number): void {
    this.server?.timeout?.(this.request, seconds);
  }

  /**
   * Call this repeatedly during a long request. It throws as soon as the token is revoked, expires
   * or loses permissions.
   */
  abstract requireAllowed(): void;
}

/** Milliseconds by phase, and the node that caused the longest wait. */
export class Waits {
  readonly byPhase = new Map<WaitPhase, number>();
  longestMs = 0;
  reason: WaitPhase | "local" = "local";
  node = "";

  add(phase: WaitPhase, durationMs: number, node: string): void {
    this.byPhase.set(phase, (this.byPhase.get(phase) ?? 0) + durationMs);
    if (durationMs <= this.longestMs) return;
    this.longestMs = durationMs;
    this.reason = phase;
    this.node = node;
  }
}

/** Ids that are unique in a cluster without a random number per request: 64 random bits per process, then a count. */
export class RequestIds {
  readonly #prefix: string;
  #count = 0;

  constructor(random: Random) {
    this.#prefix = `${random.u32().toString(36)}${random.u32().toString(36)}-`;
  }

  next(): string {
    return this.#prefix + this.#count++;
  }
}
