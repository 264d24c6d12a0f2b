/**
 * How a handle's requests reach the cluster: consistency level, replicas and session are added, the
 * transport does the rest.
 */

import type { Loaded, Recent, RecentReads } from "../../base/collections/recent-reads.ts";
import { type WatchLine, watchLines } from "./watching.ts";
import { type Turn, WriteOrder } from "../transport/write-order.ts";
import { countWatch } from "../transport/fetch-room.ts";
import { type Incoming, openDownload } from "./download.ts";
import type { RingView } from "../transport/ring-view.ts";
import type { CallKind, TransportCall } from "../transport/running-call.ts";
import type { Session } from "../transport/session.ts";
import type { Transport } from "../transport/transport.ts";
import type {
  CallOptions,
  ConsistencyLevel,
  DownloadOptions,
  WatchOptions,
} from "../values/types.ts";
import { type Platform, unlessAborted } from "../platform/platform.ts";
import { type RawEntry, readBegun, readRawEntry, readStream } from "../wire/readings.ts";
import { IS_WORKERD } from "../platform/web-platform.ts";
import {
  type HeaderFields,
  type WireRequest,
  bucketPath,
  isOutgoing,
  keyPath,
  touchRequest,
} from "../wire/wire.ts";
import { mayMove } from "../transport/moving-writes.ts";
import { groupOf } from "../transport/key-partition.ts";

/** A key that the client has not written since its running calls of `getOrSet` began. */
export interface Unwritten {
  /** The number of those calls and of their computations. */
  userCount: number;
  round?: Round;
}

/** The calls of `getOrSet` that share one computation. */
export interface Round {
  /** It takes further calls until then. */
  untilMs: number;
  /** The signal and the token are those of the call which computes. */
  signal?: AbortSignal | undefined;
  token?: string | undefined;
  computed?: Promise<Computed>;
}

export interface Computed {
  readonly encoded?: Uint8Array | string;
  /** Another write came first, so the value was not stored. */
  readonly isOvertaken?: boolean;
}

export interface CallsOptions {
  readonly transport: Transport;
  /** Without it, requests go to any node. */
  readonly ring?: RingView | undefined;
  readonly session?: Session | undefined;
  readonly consistency?: ConsistencyLevel | undefined;
  /** The results of reads with a staleness bound. Without it, a bound has no effect. */
  readonly recent?: RecentReads<RawEntry> | undefined;
  readonly kind?: CallKind | undefined;
  /** Calls wait for a node until their deadline. */
  readonly awaitsNode?: boolean;
  /** The application's `fetch` may give each call other rights, so no call gets the result of another. */
  readonly areApart?: boolean;
}

export interface WatchedLines extends Omit<WatchOptions, "prefix" | "onReady" | "onMarker"> {
  readonly prefix?: string | Uint8Array | undefined;
  readonly withValues?: boolean | undefined;
}

export type Read<Answer> = (response: Response) => Promise<Answer>;

export class Calls {
  readonly #options: CallsOptions;
  declare readonly order: WriteOrder;
  /** By `bucket/key`. A write removes its key. */
  declare readonly unwritten: Map<string, Unwritten>;

  /** @param origin whose state this copy shares */
  constructor(options: CallsOptions, origin?: Calls) {
    this.#options = options;
    this.order = origin?.order ?? new WriteOrder(this.platform, IS_WORKERD);
    this.unwritten = origin?.unwritten ?? new Map();
  }

  /** Returns a copy with the same nodes, and with these options overridden. */
  with(others: Partial<CallsOptions>): Calls {
    return new Calls({ ...this.#options, ...others }, this);
  }

  get sessionToken(): string {
    return this.#options.session?.token ?? "";
  }

  get areApart(): boolean {
    return this.#options.areApart === true;
  }

  get transport(): Transport {
    return this.#options.transport;
  }

  get platform(): Platform {
    return this.transport.options.platform;
  }

  /** The number of writes of one key that may travel together. Each may be sent twice, so the bucket has to know it. */
  chainLengthMax(bucket: string): number {
    const { isCoalescing, retries, pool } = this.transport.options;
    const mayChain = isCoalescing && retries > 0 && !this.#options.session && pool.takesBatches;
    return mayChain ? this.transport.recognition.writesMax(bucket) : 0;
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
    const open = (range: HeaderFields): Promise<Response> => {
      // Offsets mean nothing in a response that a proxy has compressed.
      const headers = { ...range, "Accept-Encoding": "identity" };
      const request = { method: "GET", path, query, headers } as const;
      return typeof key === "string"
        ? this.key(bucket, key, request, options, readBegun)
        : this.any(request, false, options, readBegun);
    };
    return openDownload(open, this.transport, options);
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
    const leaveRoom = countWatch(this.transport.options, signal);
    try {
      yield* watchLines(open, this.platform, since, signal);
    } finally {
      leaveRoom?.();
    }
  }

  /** Only a node can tell whether a result has all that a session has seen, so a session ignores a staleness bound. */
  get allowsStaleness(): boolean {
    return this.#options.session === undefined;
  }

  /** Resolves when the earlier writes of the turn's keys have ended. */
  reached(turn: Turn, { timeoutMs, signal }: CallOptions): Promise<void> {
    return turn.reached((timeoutMs ?? this.transport.options.timeoutMs) || Infinity, signal);
  }

  /**
   * Extends the life of a key. A second touch changes nothing more, so it is retried and hedged like a read.
   *
   * @param ttl `undefined` for that of the bucket
   */
  async touch<Answer>(
    bucket: string,
    key: string,
    ttl: number | string | undefined,
    options: CallOptions,
    read: Read<Answer>,
  ): Promise<Answer> {
    const request = touchRequest(bucket, key, ttl);
    const prefer = read === readRawEntry ? "return=representation" : undefined;
    const headers = { ...request.headers, Prefer: prefer };
    return await this.key(bucket, key, { ...request, headers }, options, read);
  }

  /** Reads a key. The result may be shared with other reads, and must not be changed. */
  read(
    bucket: string,
    key: string,
    options: CallOptions,
    maxStalenessMs: number | undefined,
    turn?: Turn,
  ): RawEntry | Promise<RawEntry> {
    const { recent, transport } = this.#options;
    if (!maxStalenessMs || !recent || !this.allowsStaleness)
      return this.key(
        bucket,
        key,
        { method: "GET", path: keyPath(bucket, key) },
        options,
        readRawEntry,
        turn,
      );
    const { consistency = this.#options.consistency, timeoutMs, signal } = options;
    signal?.throwIfAborted();
    // The result is cached under this token, so all attempts use it.
    const { token } = transport.attempts;
    // Other calls may wait for the same request, so the signal ends only this call's wait.
    const load = (allowedMs: number): Promise<Loaded<RawEntry>> => {
      const headers = {
        Authorization: token && `Bearer ${token}`,
        "X-Max-Staleness": `${allowedMs}ms`,
      };
      const request = { method: "GET", path: keyPath(bucket, key), headers } as const;
      return this.key(bucket, key, request, { consistency, timeoutMs }, readLoaded);
    };
    if (!transport.attempts.mayShare(token))
      return unlessAborted(recent.readAlone(maxStalenessMs, load), signal);
    const level = `${token}\n${consistency}`;
    const found = recent.read(
      `${bucket}/${key}`,
      level,
      maxStalenessMs,
      IS_WORKERD ? NaN : timeoutMs,
      load,
    );
    if (!("then" in found)) return found.result;
    return unlessAborted(found, signal).then(({ result }: Recent<RawEntry>) => result);
  }

  /** Drops the cached results of a key, or of all keys, after a write has ended. */
  written(place?: string): void {
    this.#options.recent?.written(place);
    this.unwritten.delete(place ?? "");
  }

  /** A request for one key. */
  key<Answer>(
    bucket: string,
    key: string,
    request: WireRequest,
    options: CallOptions & Pick<TransportCall, "hasFallback">,
    read: Read<Answer>,
    turn?: Turn,
  ): Promise<Answer> {
    const { ring, session, transport, kind } = this.#options;
    const isWrite = request.method !== "GET" && !request.path.startsWith("/v1/touch");
    const levelled = this.#levelled(request, options);
    const call: TransportCall = {
      isWrite,
      owners: ring?.ownersOf(bucket, key, isWrite) ?? [],
      timeoutMs: options.timeoutMs,
      signal: options.signal,
      kind,
      turn,
      lane: session?.laneOf(bucket, key),
      isSmall: read !== readBegun && !isOutgoing(request.body),
      hasFallback: options.hasFallback,
      mayMove: isWrite && this.#mayMove(bucket, levelled),
    };
    if (!isWrite) return transport.run(levelled, call, read);
    const readNoting = (response: Response): Promise<Answer> => {
      transport.recognition.note(bucket, response.headers);
      return read(response);
    };
    return transport
      .run(levelled, call, readNoting)
      .finally(() => this.written(`${bucket}/${key}`));
  }

  /** The replicas of all keys with the prefix, if these are of one group. */
  ownersOfPrefix(bucket: string, prefix: string = ""): readonly string[] | undefined {
    const group = groupOf(bucket, prefix);
    return group === undefined ? undefined : this.#options.ring?.ownersOf(bucket, group, false);
  }

  #mayMove(bucket: string, { method, headers = {}, body }: WireRequest): boolean {
    const isPlain = method !== "PATCH" && !headers["If-Match"] && !headers["If-None-Match"];
    const isDurable = this.transport.recognition.writesMax(bucket) > 0;
    return mayMove(body, headers["X-Consistency"], isPlain && isDurable);
  }

  /** A request that is not about one key. */
  any<Answer>(
    request: WireRequest,
    isWrite: boolean,
    options: CallOptions,
    read: Read<Answer>,
    turn?: Turn,
    owners: readonly string[] = [],
  ): Promise<Answer> {
    const { transport, kind, awaitsNode } = this.#options;
    const call: TransportCall = {
      isWrite,
      owners,
      awaitsNode,
      timeoutMs: options.timeoutMs,
      signal: options.signal,
      kind,
      turn,
    };
    return transport.run(this.#levelled(request, options), call, read);
  }

  #levelled(
    request: WireRequest,
    { consistency = this.#options.consistency }: CallOptions,
  ): WireRequest {
    if (consistency === undefined) return request;
    return { ...request, headers: { ...request.headers, "X-Consistency": consistency } };
  }
}

/** A result of unknown age, as from a proxy that drops the header, is not reused. */
async function readLoaded(response: Response): Promise<Loaded<RawEntry>> {
  const result = await readRawEntry(response);
  const msOf = (name: string): number => parseFloat(response.headers.get(name) ?? "Infinity") || 0;
  const ageMs = msOf("X-Age");
  const bytes = result.kind === "value" ? result.bytes.length : JSON.stringify(result).length;
  return { result, bytes, ageMs, lifeMs: ageMs === Infinity ? 0 : msOf("X-Expires-In") };
}
