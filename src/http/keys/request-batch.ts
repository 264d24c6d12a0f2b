/**
 * `POST /v1/batch` with HTTP requests as its items (`base/encoding/batch-groups.ts`), in which the client sends
 * simultaneous calls.
 *
 * Invariant: each item passes through the application like a request of its own, so it has the same validation,
 * authorization, rate limit, admission control and response. A batch that is refused as a whole has run no item.
 *
 * A finished item is held for at most 5 ms, so a slow item holds up no other. Each item has its own idempotency key and
 * timeout.
 */
import { z } from "zod";
import {
  BATCH_BYTES_MAX,
  BATCH_ITEMS_MAX,
  BATCH_TYPE,
  type Group,
  type ItemHead,
  type ResultHead,
  SEND_ALONE,
  decodeGroup,
  encodeGroup,
} from "../../base/encoding/batch-groups.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { isNever } from "../../quorum/operation.ts";
import { bytesAnswer, eventHeaders, sendsAway } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { defaultExpiryOf, ignoreExpiry } from "../exchange/headers.ts";
import { ignoreIfGiven, requireUnnarrowed } from "../exchange/ignored.ts";
import { streamOf } from "../exchange/streams.ts";
import { IMPORT_HEADERS } from "../request/header-schema.ts";
import type { HttpServer } from "../request/request-context.ts";
import { schemaError } from "../text/schema-error.ts";

/** An item that has ended waits this long for the others, so that most batches get one response with a length. */
const LINGER_MS = 5;
/** Further reads are sent alone, so that a response needs no slot for its values (`exchange/streams.ts`). */
const READ_BYTES_MAX = 1024 * 1024;
const KEY_PATH = /^\/v1\/(?:kv|touch)(?:64)?\/[^/?#]+\/[^?#]+$/;
/** These belong to the connection, so an item gets those of its batch. */
const INHERITED = ["authorization", "traceparent", "tracestate"] as const;
/** An item without these gets those of its batch. */
const DEFAULTS = ["x-consistency", "x-timeout"] as const;
/** Chained writes begin for this long, or for a quarter of the batch's timeout. The rest is not run. */
const CHAIN_MS_MAX = 1000;
const RESERVED = /^(?:authorization|content-length|transfer-encoding|connection|host|origin)$/i;

/** For the rule on undeclared options. Like an import, it takes a level, a timeout and the expiry of its puts. */
export const REQUEST_BATCH_OPTIONS = {
  method: "POST",
  headers: IMPORT_HEADERS,
  body: { mediaType: BATCH_TYPE, description: "the requests" },
  data: { target: "named", writes: "sometimes", hasItems: true },
} as const;

const HEADS = z.compile(
  z
    .array(
      z.strictObject({
        method: z.enum(["GET", "PUT", "PATCH", "DELETE", "POST"]),
        path: z.string().max(4096),
        headers: z.record(z.string(), z.string().max(16 * 1024)),
        after: z.enum(["success", "context"]).optional(),
        bytes: z.uint32(),
      }),
    )
    .max(BATCH_ITEMS_MAX),
);

type Result = Pick<ResultHead, "status" | "headers"> & { readonly body: Uint8Array };

const ALONE: Result = { status: SEND_ALONE, headers: {}, body: EMPTY_BYTES };

/** The whole application, as the server calls it. */
export type Dispatch = (request: Request, server: HttpServer) => Response | Promise<Response>;

export async function answerRequests(exchange: Exchange, dispatch: Dispatch): Promise<Response> {
  const { access, bodies } = exchange.services;
  const grant = access?.grantOf(exchange.head.authorization ?? "");
  const batch = new RequestBatch(exchange, dispatch);
  try {
    const items = itemsIn(await bodies.read(exchange, BATCH_BYTES_MAX));
    if (items.heads.some(({ method }) => method !== "GET")) requireUnnarrowed(exchange);
    batch.start(items);
  } finally {
    // The items count against the token's rate, and the batch only if none has run.
    if (grant !== undefined && !batch.hasRunItem) access?.charge(grant);
  }
  const first = await batch.nextGroup();
  const headers = eventHeaders(exchange, BATCH_TYPE);
  // The headers leave before the slow items end, and on a node that is cut off these are likely to time out.
  if (batch.sendsAway || (!batch.isOver && sendsAway(exchange.services, 504)))
    headers["Connection"] = "close";
  if (batch.isOver) return bytesAnswer(exchange, 200, first, headers);
  const stream = streamOf(exchange, [{ value: first }], batch.groups(), () => undefined);
  return new Response(stream, { headers });
}

function itemsIn(body: Uint8Array): Group<ItemHead> {
  const group = attempt(Error, () => decodeGroup(body));
  if (group === undefined || group.rest.length > 0)
    throw new HutchError(
      "bad-request",
      "Cannot read the batch: want a line with a JSON array of heads, and then exactly their bodies",
    );
  const { data: heads, error } = HEADS.safeParse(group.heads);
  if (error !== undefined) throw schemaError("the batch", error.issues, "bad-request");
  return { heads, bodies: group.bodies };
}

class RequestBatch implements HttpServer {
  readonly isBatch = true;
  hasRunItem = false;
  /** An item has had a response that would have closed a connection of its own. */
  sendsAway = false;
  readonly #exchange: Exchange;
  readonly #dispatch: Dispatch;
  readonly #inherited: Record<string, string> = {};
  readonly #defaults: (readonly [name: string, value: string])[] = [];
  /** The header with the expiry of the PUTs that have none. */
  readonly #expiry: readonly [name: string, value: string] | undefined;
  /** The monotonic time after which no item begins. */
  #chainsEndMs = Infinity;
  /** The results that are not sent yet. */
  #heads: ResultHead[] = [];
  #bodies: Uint8Array[] = [];
  #runningCount = 0;
  #silenceSeconds = 0;
  #leftBytes = READ_BYTES_MAX;
  #onResult: (() => void) | undefined;

  constructor(exchange: Exchange, dispatch: Dispatch) {
    this.#exchange = exchange;
    this.#dispatch = dispatch;
    for (const name of INHERITED) {
      const value = exchange.header(name);
      if (value !== null) this.#inherited[name] = value;
    }
    for (const name of DEFAULTS) {
      const value = exchange.header(name);
      if (value !== null) this.#defaults.push([name, value]);
      else if (exchange.hasQuery) ignoreIfGiven(exchange, name, name.slice("x-".length));
    }
    this.#expiry = expiryHeaderOf(exchange);
  }

  get batchSignal(): AbortSignal {
    return this.#exchange.signal;
  }

  get isOver(): boolean {
    return this.#runningCount === 0 && this.#heads.length === 0;
  }

  start({ heads, bodies }: Group<ItemHead>): void {
    const timeoutMs = parseDurationMs(this.#exchange.header("x-timeout") ?? "") ?? Infinity;
    const { clock } = this.#exchange.services;
    this.#chainsEndMs = clock.monoMs() + Math.min(CHAIN_MS_MAX, timeoutMs / 4);
    this.#runningCount = heads.length;
    let previous: Promise<ResultHead> | undefined;
    for (const [index, head] of heads.entries())
      previous = this.#run(index, head, bodies[index]!, head.after && previous);
  }

  async #run(
    index: number,
    head: ItemHead,
    body: Uint8Array,
    previous: Promise<ResultHead> | undefined,
  ): Promise<ResultHead> {
    const before = previous && (await previous);
    const context = head.after === "context" ? before?.headers["x-causal-context"] : undefined;
    const request = this.#mayFollow(before) ? this.#requestOf(head, body, context) : undefined;
    const result = request === undefined ? ALONE : await this.#resultOf(request);
    const { status, headers } = result;
    this.sendsAway ||= sendsAway(this.#exchange.services, status);
    const ended = { index, status, headers, bytes: result.body.length };
    this.#heads.push(ended);
    this.#bodies.push(result.body);
    this.#runningCount--;
    this.#onResult?.();
    return ended;
  }

  /** A client that has gone sends the rest of its writes again, and then later ones. */
  #mayFollow(before: ResultHead | undefined): boolean {
    if (before === undefined) return true;
    const { request, services } = this.#exchange;
    const hasSucceeded = before.status >= 200 && before.status < 300;
    return hasSucceeded && !request.signal.aborted && services.clock.monoMs() < this.#chainsEndMs;
  }

  async #resultOf(request: Request): Promise<Result> {
    this.hasRunItem = true;
    const response = await this.#dispatch(request, this);
    const { status } = response;
    const headers = response.headers.toJSON() as Record<string, string>; // no response sets a cookie
    // `fetch` undoes no content encoding inside a batch. A touch may be repeated like a GET.
    const isEncoded = "content-encoding" in headers && !hasBody(request.method);
    if (isEncoded || "x-send-alone" in headers) return ALONE;
    if (status === 204) return { status, headers, body: EMPTY_BYTES };
    // A stream that fails has logged its error.
    return response.bytes().then(
      (body) => {
        this.#leftBytes -= body.length;
        return this.#leftBytes < 0 && !hasBody(request.method) ? ALONE : { status, headers, body };
      },
      () => ({ ...ALONE, status: 504 }),
    );
  }

  /** Returns `undefined` for an item that is not about one key, or that HTTP could not carry. */
  #requestOf(head: ItemHead, body: Uint8Array, context: string | undefined): Request | undefined {
    const { url, pathStart } = this.#exchange;
    for (const name in head.headers) if (RESERVED.test(name)) return undefined;
    const isSent = hasBody(head.method);
    if (!KEY_PATH.test(head.path) || (!isSent && body.length > 0)) return undefined;
    const headers = { ...this.#inherited, ...head.headers };
    if (isSent) headers["Content-Length"] = `${body.length}`;
    const address = url.slice(0, pathStart) + head.path;
    return attempt(TypeError, () => {
      // The view is of a plain buffer.
      const init = {
        method: head.method,
        headers,
        body: isSent ? (body as Uint8Array<ArrayBuffer>) : null,
      };
      const request = new Request(address, init);
      for (const [name, value] of this.#defaults)
        if (!request.headers.has(name)) request.headers.set(name, value);
      this.#addExpiry(request);
      if (context !== undefined) request.headers.set("X-Causal-Context", context);
      // A path with dot segments would lead to another route.
      return request.url === address ? request : undefined;
    });
  }

  #addExpiry({ method, headers }: Request): void {
    if (this.#expiry === undefined || headers.has("x-ttl") || headers.has("x-expires-at")) return;
    if (method === "PUT") headers.set(...this.#expiry);
    else if (method === "PATCH" || method === "POST") ignoreExpiry(this.#exchange);
  }

  /** Waits until all items have ended, or one has ended `LINGER_MS` ago. */
  async nextGroup(): Promise<Uint8Array> {
    const { clock } = this.#exchange.services;
    let timer: ReturnType<typeof clock.after> | undefined;
    await new Promise<void>((resolve) => {
      this.#onResult = (): void => {
        if (this.#runningCount === 0) resolve();
        else if (this.#heads.length > 0) timer ??= clock.after(LINGER_MS, resolve);
      };
      this.#onResult();
    });
    this.#onResult = undefined;
    timer?.cancel();
    const group = encodeGroup({ heads: this.#heads, bodies: this.#bodies });
    [this.#heads, this.#bodies] = [[], []];
    return group;
  }

  async *groups(): AsyncGenerator<Uint8Array, void, undefined> {
    while (!this.isOver) {
      const group = await this.nextGroup();
      this.#exchange.services.largeAnswers.watch(this.#exchange, group.length);
      yield group;
    }
  }

  /** The connection stays open for the item that may take longest. */
  timeout(_item: Request, seconds: number): void {
    if (seconds > this.#silenceSeconds)
      this.#exchange.allowSilence((this.#silenceSeconds = seconds));
  }

  requestIP(): { readonly address: string } | null {
    const { server, request } = this.#exchange;
    return server?.requestIP?.(request) ?? null;
  }
}

function expiryHeaderOf(exchange: Exchange): readonly [name: string, value: string] | undefined {
  const expiry = defaultExpiryOf(exchange);
  if (isNever(expiry)) return ["x-ttl", "never"];
  if (expiry.kind === "at") return ["x-expires-at", rfc3339(expiry.wallMs)];
  if (expiry.kind === "after") return ["x-ttl", `${expiry.ttlMs}ms`];
  return expiry.kind === "keep" ? ["x-ttl", "keep"] : undefined;
}

function hasBody(method: string): boolean {
  return method === "PUT" || method === "PATCH";
}
