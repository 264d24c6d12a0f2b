/**
 * Counts what the requests of callers hold in the sidecar, and refuses a further one at a limit (`limits.ts`).
 *
 * Invariant: a request that is refused here has not been sent to a node.
 *
 * As in a node's queue, a reserve beyond each limit is left to the tokens that hold little. So one token can use all of
 * a limit, and still locks out no other.
 */
import { HutchError } from "../base/errors.ts";
import { HeldRefusals } from "../http/gate/held-refusals.ts";
import type { Room } from "../http/request/growing-body.ts";
import { MinuteLog } from "../ports/minute-log.ts";
import type { Incoming } from "./incoming.ts";
import {
  DESCRIPTORS_PER_WATCH,
  KEPT_BYTES_MAX,
  LIMITED_REQUESTS_MAX,
  QUIET_SHARE,
  REQUESTS_MAX,
  RESERVE_SHARE,
  STREAMS_MAX,
  WATCHES_MAX,
} from "./limits.ts";
import type { NodesOptions } from "./nodes.ts";
import { type Holding, type Tenant, Tenants, noHoldings } from "./tenants.ts";
import { clockOf } from "./timing.ts";

const WATCH_PATH = /^\/(?:v1\/watch|redis\/[^/]+\/p?subscribe)\//i;
const FULL: Readonly<Record<Holding, string>> = {
  requests: "requests wait for nodes",
  watches: "watches are open",
  streams: "long responses are open",
  bodyBytes: "bytes of request bodies are kept",
};

export class Admission {
  readonly tenants: Tenants;
  /** Of all tenants. */
  readonly held: Record<Holding, number> = noHoldings();
  readonly #options: NodesOptions;
  readonly #limits: Readonly<Record<Holding, number>>;
  readonly #refusals: HeldRefusals;
  readonly #logs = new Map<string, MinuteLog>();

  constructor(options: NodesOptions) {
    const { nowMs, descriptorsMax } = options.platform;
    const watches = Math.min(WATCHES_MAX, Math.floor(descriptorsMax / DESCRIPTORS_PER_WATCH));
    const streams = Math.min(STREAMS_MAX, Math.floor(watches / 2));
    this.tenants = new Tenants(nowMs);
    this.#options = options;
    this.#refusals = new HeldRefusals(clockOf(options.platform));
    this.#limits = { requests: REQUESTS_MAX, watches, streams, bodyBytes: KEPT_BYTES_MAX };
  }

  /**
   * A request that has entered leaves once. Open streams hold up no request for a key.
   *
   * @param bodyBytes are kept with it
   * @throws HutchError `overloaded`, `rate-limited`
   */
  enter(incoming: Incoming, bodyBytes: number = 0): Tenant {
    const tenant = this.tenants.of(incoming);
    const isOfWatch = isWatch(incoming);
    this.#requireRate(tenant);
    this.#requireRoom(tenant, "requests", 1);
    if (!incoming.named) this.#requireRoom(tenant, isOfWatch ? "watches" : "streams", 1);
    this.#keep(tenant, bodyBytes);
    this.#count(tenant, "requests", 1);
    this.#refusals.admittedCount++;
    // Any number of watches can arrive before the first one is open.
    if (isOfWatch) this.#count(tenant, "watches", 1);
    return tenant;
  }

  leave(incoming: Incoming, tenant: Tenant): void {
    this.#count(tenant, "requests", -1);
    if (isWatch(incoming)) this.#count(tenant, "watches", -1);
  }

  /** In a flood, it delays HTTP 429. Callers that repeat at once would otherwise take all of the sidecar's time. */
  paced({ head, timeoutMs = Infinity }: Incoming, refusal: Response): Response | Promise<Response> {
    if (refusal.status !== 429 || head.isChunked) return refusal;
    const deadlineMs = this.#options.platform.nowMs() + timeoutMs / 2;
    const held = this.#refusals.hold(Math.max(head.contentLength, 0), deadlineMs);
    return held?.then(() => refusal) ?? refusal;
  }

  roomOf(tenant: Tenant): Room {
    return {
      grow: (fromBytes, bytes) => this.#keep(tenant, bytes - fromBytes),
      release: (bytes) => this.release(tenant, bytes),
    };
  }

  /** Counts bytes of a request's body until `release`. @throws HutchError `overloaded`, and then counts none */
  #keep(tenant: Tenant, bytes: number): void {
    if (bytes > 0) this.#requireRoom(tenant, "bodyBytes", bytes);
    this.#count(tenant, "bodyBytes", bytes);
  }

  release(tenant: Tenant, bytes: number): void {
    this.#count(tenant, "bodyBytes", -bytes);
  }

  /** Counts a streamed response until the returned function is called. */
  openStream(incoming: Incoming, tenant: Tenant): () => void {
    const holding = isWatch(incoming) ? "watches" : "streams";
    this.#count(tenant, holding, 1);
    return () => this.#count(tenant, holding, -1);
  }

  #count(tenant: Tenant, holding: Holding, change: number): void {
    this.held[holding] += change;
    tenant.count(holding, change);
  }

  #requireRate({ held, limitedMs }: Tenant): void {
    if (held.requests < LIMITED_REQUESTS_MAX || limitedMs === 0) return;
    this.#note("rate", LIMITED_REQUESTS_MAX);
    throw new HutchError(
      "rate-limited",
      "Cannot serve the token that often: its requests per second are used up, and " +
        `${LIMITED_REQUESTS_MAX} of its requests already wait in the sidecar`,
      { data: { retryAfterSeconds: Math.ceil(limitedMs / 1000) } },
    );
  }

  #requireRoom(tenant: Tenant, holding: Holding, wanted: number): void {
    const [held, limit] = [this.held[holding], this.#limits[holding]];
    const isQuiet = tenant.held[holding] < QUIET_SHARE * limit;
    if (held + wanted <= (isQuiet ? 1 + RESERVE_SHARE : 1) * limit) return;
    this.#note(holding, limit);
    const isOfDescriptors =
      (holding === "watches" && limit < WATCHES_MAX) ||
      (holding === "streams" && limit < STREAMS_MAX);
    throw new HutchError(
      "overloaded",
      `Cannot take the request: the sidecar is at its limit, because ${held} ${FULL[holding]}` +
        (isOfDescriptors ? "; raise its limit on open files" : ""),
    );
  }

  #note(limit: Holding | "rate", most: number): void {
    const { logger, platform } = this.#options;
    this.#logs
      .getOrInsertComputed(limit, () => new MinuteLog(logger, "sidecar_limit_reached"))
      .note(platform.nowMs(), { limit, most });
  }
}

function isWatch({ named, path }: Incoming): boolean {
  return !named && WATCH_PATH.test(path);
}
