/**
 * How a handle's requests reach the cluster: consistency level, replicas and session are added, the
 * transport does the rest.
 */

import { type Incoming, openDownload } from "./download.ts";
import type { Platform } from "./platform.ts";
import { readBegun, readStream } from "./readings.ts";
import type { RingView } from "./ring-view.ts";
import type { Session } from "./session.ts";
import type { Transport, TransportCall } from "./transport.ts";
import type { CallOptions, ConsistencyLevel, DownloadOptions, WatchOptions } from "./types.ts";
import { type WatchLine, watchLines } from "./watching.ts";
import { type HeaderFields, type WireRequest, bucketPath, keyPath } from "./wire.ts";

export interface CallsOptions {
  readonly transport: Transport;
  /** Without it, requests go to any node. */
  readonly ring?: RingView | undefined;
  readonly session?: Session | undefined;
  readonly consistency?: ConsistencyLevel | undefined;
}

export interface WatchedLines extends Omit<WatchOptions, "prefix" | "onReady"> {
  readonly prefix?: string | Uint8Array | undefined;
  readonly withValues?: boolean | undefined;
}

export type Read<Answer> = (response: Response) => Promise<Answer>;

export class Calls {
  readonly #options: CallsOptions;

  constructor(options: CallsOptions) {
    this.#options = options;
  }

  /** Returns a copy with the same nodes, and with these options overridden. */
  with(others: Partial<CallsOptions>): Calls {
    return new Calls({ ...this.#options, ...others });
  }

  get sessionToken(): string {
    return this.#options.session?.token ?? "";
  }

  get platform(): Platform {
    return this.#options.transport.options.platform;
  }

  /**
   * Every write has an idempotency key, even if it is sent once, because runtimes and proxies may
   * retry PUT and DELETE by themselves.
   */
  idempotencyKey(given = ""): string {
    return given === "" ? this.platform.newIdempotencyKey() : given;
  }

  /** Returns a streaming download of the key's value, or another kind of response. */
  download(
    bucket: string,
    key: string | Uint8Array,
    options: DownloadOptions,
  ): Promise<Incoming | Response> {
    const path = keyPath(bucket, key);
    const query = { dot: options.dot };
    const open = (headers: HeaderFields): Promise<Response> => {
      const request = { method: "GET", path, query, headers } as const;
      return typeof key === "string"
        ? this.key(bucket, key, request, options, readBegun)
        : this.any(request, false, options, readBegun);
    };
    return openDownload(open, this.#options.transport, options);
  }

  /** The lines of a watch, from whatever node has them. */
  async *watch(
    bucket: string,
    { prefix, since = "", withValues = false, signal }: WatchedLines,
  ): AsyncGenerator<WatchLine, void, undefined> {
    const path = bucketPath("watch", bucket);
    const headers = { Accept: "application/x-ndjson" };
    const open = (from: string): Promise<ReadableStream<Uint8Array>> => {
      const query = { prefix, since: from, values: withValues ? 1 : undefined };
      return this.any({ method: "GET", path, query, headers }, false, { signal }, readStream);
    };
    yield* watchLines(open, this.platform, since, signal);
  }

  /** A request for one key. */
  key<Answer>(
    bucket: string,
    key: string,
    request: WireRequest,
    options: CallOptions,
    read: Read<Answer>,
  ): Promise<Answer> {
    const { ring, session, transport } = this.#options;
    const isWrite = request.method !== "GET" && request.method !== "HEAD";
    const call: TransportCall = {
      isWrite,
      owners: ring === undefined ? [] : ring.ownersOf(bucket, key, isWrite),
      timeoutMs: options.timeoutMs,
      signal: options.signal,
    };
    const levelled = this.#levelled(request, options);
    if (session === undefined) return transport.run(levelled, call, read);
    return this.#inSession(session, `${bucket}/${key}`, levelled, call, read);
  }

  /** A request that is not about one key. */
  any<Answer>(
    request: WireRequest,
    isWrite: boolean,
    options: CallOptions,
    read: Read<Answer>,
  ): Promise<Answer> {
    const call: TransportCall = { isWrite, timeoutMs: options.timeoutMs, signal: options.signal };
    return this.#options.transport.run(this.#levelled(request, options), call, read);
  }

  #levelled(
    request: WireRequest,
    { consistency = this.#options.consistency }: CallOptions,
  ): WireRequest {
    if (consistency === undefined) return request;
    return { ...request, headers: { ...request.headers, "X-Consistency": consistency } };
  }

  /** Waiting for the lane counts as time of the call. */
  #inSession<Answer>(
    session: Session,
    place: string,
    request: WireRequest,
    call: TransportCall,
    read: Read<Answer>,
  ): Promise<Answer> {
    const { transport } = this.#options;
    const { platform, timeoutMs: timeoutMsDefault } = transport.options;
    const timeoutMs = call.timeoutMs ?? timeoutMsDefault;
    const startMs = platform.nowMs();
    return session.run(place, call.signal, (token, keep) => {
      const leftMs = timeoutMs - (platform.nowMs() - startMs);
      const timed = timeoutMs === 0 ? call : { ...call, timeoutMs: Math.max(leftMs, 1) };
      const headers = { ...request.headers, "X-Session": token };
      return transport.run({ ...request, headers }, timed, (response) => {
        const next = response.headers.get("X-Session");
        if (next !== null) keep(next);
        return read(response);
      });
    });
  }
}
