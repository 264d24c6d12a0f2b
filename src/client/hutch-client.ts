/**
 * The client of applications.
 *
 *   const client = new HutchClient({ urls: ["http://127.0.0.1:7001", "http://127.0.0.1:7002"] });
 *   const carts = client.bucket<Cart>("cart");
 *   await carts.put("7", { items: ["apple"] });
 *
 * One client for a process: it holds the state of the nodes. Nothing of it has to be closed; it
 * keeps no process alive. It has no dependencies and, apart from `runtime.ts`, uses only the APIs
 * that browsers, Workers, Deno, Node 20 and Bun have in common.
 */

import { RECENT_BYTES_MAX, REFRESH_SHARE } from "../base/collections/recent-reads.ts";
import { RecentMap } from "./values/recent-map.ts";
import { AddressCheck } from "./transport/address-check.ts";
import { SLOW_MS_MIN } from "./transport/attempts.ts";
import { probeHealth } from "./transport/probe.ts";
import { badCa, trustingSend } from "./platform/trust.ts";
import { Bucket, type BucketOptions } from "./bucket.ts";
import { json } from "./values/codecs.ts";
import { checkOptions } from "./values/known-options.ts";
import { Calls } from "./operations/calls.ts";
import { RequestError } from "./values/errors.ts";
import { RenderAwareReads } from "./platform/next-render.ts";
import { withSockets } from "./platform/node-send.ts";
import { nodeUrl } from "./wire/node-url.ts";
import type { Platform } from "./platform/platform.ts";
import { ensureBuckets } from "./operations/ensure.ts";
import { RETRIES_DEFAULT, TIMEOUT_MS_DEFAULT, Transport } from "./transport/transport.ts";
import { readJson } from "./wire/readings.ts";
import { RingView } from "./transport/ring-view.ts";
import { NodePool, type PoolNode } from "./transport/node-pool.ts";
import { SESSION_LANES, Session } from "./transport/session.ts";
import { IS_WORKERD, webPlatform } from "./platform/web-platform.ts";
import type {
  BucketDeclarations,
  CallOptions,
  ConsistencyLevel,
  EnsureOptions,
} from "./values/types.ts";
import { runtimeOf } from "./platform/runtime.ts";
import type { Send } from "./wire/wire.ts";

export interface HutchClientOptions {
  /** Addresses such as `http://127.0.0.1:7001` or `unix:PATH`, at least one: of nodes, or of a load balancer. */
  readonly urls: readonly string[];
  /** The token for the `Authorization` header. A function is called for each attempt. */
  readonly token?: string | (() => string) | undefined;
  /**
   * The only certificate authorities to trust, on Node and Bun: PEM, or the path of such a file.
   * Default: the runtime's, and those in the file that `HUTCH_CA` names.
   */
  readonly ca?: string | Uint8Array | undefined;
  /** Default: the global one. A function given here has to trust the nodes' authority by itself. */
  readonly fetch?: Send | undefined;
  /**
   * For a whole call with all its attempts; 0: no limit. Default: 10 s of silence, so a call may take longer while
   * its data, or that of the calls ahead, moves.
   */
  readonly timeoutMs?: number | undefined;
  /** Attempts after the first one; 0: every call is sent once. Default: 3, and waits for a busy or restarting node. */
  readonly retries?: number | undefined;
  /** The reads, and the writes, in flight to one node; more wait. Default: 128; see docs/reference/client.md. */
  readonly concurrency?: number | undefined;
  /**
   * Whether simultaneous calls travel in one request, if the node takes that. By default they do, except with the
   * option `fetch`, or without a `token` while the nodes may check one. `true`: all calls have the same rights.
   */
  readonly coalesce?: boolean | undefined;
  /** The consistency level of calls and handles that set none. Default: the bucket's level, else QUORUM. */
  readonly consistency?: ConsistencyLevel | undefined;
  /**
   * `true` gives read-your-writes and monotonic reads. A token or "new" gives the same with one
   * token that can be passed on.
   */
  readonly session?: boolean | string | undefined;
  /**
   * `owner`: straight to a replica of the key. `any`: to each node in turn. Default: `owner` where
   * several addresses are given.
   */
  readonly routing?: "owner" | "any" | undefined;
  /** Time and randomness, for tests. */
  readonly platform?: Partial<Platform> | undefined;
}

export class HutchClient {
  readonly #calls: Calls;

  constructor(options: HutchClientOptions, calls: Calls = callsOf(options)) {
    this.#calls = calls;
  }

  /**
   * A handle on a bucket whose values go through a codec. It stands first, so that a `resolve` beside the codec gets
   * the codec's types.
   */
  bucket<Value, Input>(name: string, options: BucketOptions<Value, Input>): Bucket<Value, Input>;
  /** A handle on a bucket whose values are JSON, taken on trust to be of this type. */
  bucket<Value = unknown>(
    name: string,
    options?: Omit<BucketOptions<Value>, "codec">,
  ): Bucket<Value>;
  bucket(
    name: string,
    options: Partial<BucketOptions<unknown, unknown>> = {},
  ): Bucket<unknown, unknown> {
    checkOptions(options, "bucket", this.#calls.platform);
    return new Bucket(name, this.#calls, { codec: json(), ...options });
  }

  /**
   * Sets the declared properties of buckets where they differ, and returns the names of those
   * buckets. Any number of processes may call it at once.
   *
   *   await client.ensure({ sessions: { conflicts: "lww", ttl: "2h" }, names: { strong: true } });
   *
   * @throws RequestError with the `hutch buckets set` command if the token may not set them, if a
   * bucket is not empty, or if a cache would be emptied
   */
  async ensure(buckets: BucketDeclarations, options: EnsureOptions = {}): Promise<string[]> {
    checkOptions(options, "ensure", this.#calls.platform);
    return ensureBuckets(this.#calls, buckets, options);
  }

  /**
   * The same client in a session of its own, whose token can be handed on. `token` resumes an
   * earlier session; "" or none starts a new one.
   */
  withSession(token = ""): HutchClient {
    return new HutchClient({ urls: [] }, this.#calls.with({ session: new Session(token, 1) }));
  }

  /**
   * The token with which to resume this session elsewhere; "" where there is none, or where it has
   * no single token (`session: true`).
   */
  get sessionToken(): string {
    return this.#calls.sessionToken;
  }

  /** Any other JSON response of a node, such as `/v1/cluster`. */
  json(path: string, options: CallOptions = {}): Promise<unknown> {
    checkOptions(options, "json", this.#calls.platform);
    return this.#calls.any({ method: "GET", path }, false, options, readJson);
  }
}

function callsOf(options: HutchClientOptions): Calls {
  // JavaScript callers may pass anything.
  const urls = checkedUrls(options?.urls);
  const { timeoutMs = TIMEOUT_MS_DEFAULT, retries = RETRIES_DEFAULT, token, concurrency } = options;
  checkNumbers(timeoutMs, retries, concurrency);
  const hasOwnFetch = !!(options.fetch ?? options.platform?.send);
  const platform = {
    ...webPlatform,
    ...sendingOf(options, urls),
    // Another `fetch` has other limits, and may want to read the body.
    ...(hasOwnFetch && { fetchLimit: undefined, preventResend: undefined }),
    // Another `send` has no connections.
    ...(options.platform?.send && { mayResend: undefined }),
    // Another clock has other turns.
    ...(options.platform?.alarm && { atEndOfTurn: undefined }),
    ...options.platform,
  };
  checkOptions(options, "client", platform);
  // Workers have no background.
  const probe = IS_WORKERD
    ? undefined
    : (node: PoolNode): void => void probeHealth(platform, pool, node);
  // Many clients that start at once do not all begin with the first address.
  const pool: NodePool = new NodePool(
    urls,
    "spread",
    Math.floor(platform.random() * urls.length),
    probe,
  );
  const transport = new Transport({
    platform,
    pool,
    addressCheck: probe && addressCheckOf(platform, urls, options),
    retries,
    isRetryingProblems: true,
    isCoalescing:
      (options.coalesce ?? !hasOwnFetch) && !!platform.atEndOfTurn && !platform.sendSmall,
    isSharingForced: options.coalesce === true,
    isPatient: options.retries === undefined,
    concurrency: concurrency ?? (IS_WORKERD ? Infinity : undefined),
    timeoutMs,
    isTimeoutTold: options.timeoutMs !== undefined,
    token,
  });
  const { routing = urls.length > 1 ? "owner" : "any" } = options;
  // A socket does not tell whether the ports of the nodes have TLS.
  const protocol = urls.map((url) => /^https?:/.exec(url)?.[0]).find(Boolean);
  const clock = { monoMs: platform.nowMs, wallMs: platform.wallMs };
  return new Calls({
    transport,
    recent: new RenderAwareReads(clock, REFRESH_SHARE, () => new RecentMap(RECENT_BYTES_MAX)),
    ring:
      routing === "owner" && protocol
        ? new RingView(transport, pool, platform, protocol)
        : undefined,
    session: sessionOf(options.session),
    consistency: options.consistency,
    areApart: options.fetch !== undefined && options.coalesce !== true,
  });
}

/** The first calls wait for the check as long as for a slow node. Another `send` leads to no real cluster. */
function addressCheckOf(
  platform: Platform,
  urls: readonly string[],
  options: HutchClientOptions,
): AddressCheck | undefined {
  if (urls.length < 2) return undefined;
  return new AddressCheck(platform, urls, options.platform?.send ? 0 : SLOW_MS_MIN);
}

function sendingOf(options: HutchClientOptions, urls: readonly string[]): Partial<Platform> {
  // An empty variable may be passed on as the option.
  const ca = options.ca || undefined;
  if (options.fetch !== undefined) {
    if (ca !== undefined) throw badCa("it has no effect on the option fetch; pass one of them");
    return sendingBy(options.fetch);
  }
  const has = (protocol: string): boolean => urls.some((url) => url.startsWith(protocol));
  const send = has("https:") ? trustingSend(ca) : undefined;
  if (!has("unix:")) return send === undefined ? {} : { send, sendWhole: undefined };
  const runtime = runtimeOf();
  if (runtime === undefined) throw badUrls(urls, "a socket needs Bun, or Node 20.16 or later");
  return { send: withSockets(runtime, send ?? webPlatform.send), sendWhole: undefined };
}

/** A platform that cannot send streams cannot do so through this function either. */
function sendingBy(send: Send): Partial<Platform> {
  return { send, sendWhole: webPlatform.sendWhole === undefined ? undefined : send };
}

function sessionOf(session: boolean | string | undefined): Session | undefined {
  if (typeof session === "string") return new Session(session, 1);
  return session === true ? new Session("", SESSION_LANES) : undefined;
}

function checkedUrls(given: unknown): string[] {
  if (!Array.isArray(given) || given.some((url) => typeof url !== "string"))
    throw badUrls(given, 'want strings, as in { urls: ["http://127.0.0.1:7001"] }');
  const urls = given.map(nodeUrl).filter((url) => url !== undefined);
  if (urls.length > 0 && urls.length === given.length) return urls;
  throw badUrls(given, "want at least one, all http:// or https://, or unix:PATH");
}

function badUrls(urls: unknown, why: string): RequestError {
  return new RequestError(
    "bad-config",
    `Cannot make a client: urls ${JSON.stringify(urls)}: ${why}`,
  );
}

function checkNumbers(timeoutMs: number, retries: number, concurrency = 1): void {
  if (!(concurrency >= 1))
    throw new RequestError(
      "bad-config",
      `Cannot make a client: concurrency ${concurrency}: want at least 1`,
    );
  if (!(timeoutMs >= 0) || !Number.isInteger(retries) || retries < 0)
    throw new RequestError(
      "bad-config",
      `Cannot make a client: timeoutMs ${timeoutMs}, retries ${retries}: want numbers from 0`,
    );
}
