/**
 * The callers of a sidecar, by their `Authorization`. Each has queues of its own in the transport, as if it had a
 * client to itself. The nodes thus see the requests of all tokens, and share their time among them.
 */
import { SecondChanceCache } from "../base/collections/second-chance.ts";
import type { CallQueue } from "../client/transport/call-queue.ts";
import type { PoolNode } from "../client/transport/node-pool.ts";
import { RetryBudget } from "../client/transport/retry-budget.ts";
import type { Tenant as TransportTenant } from "../client/transport/running-call.ts";
import type { Incoming } from "./incoming.ts";
import { LIMITED_REQUESTS_MAX, TENANTS_BYTES_MAX } from "./limits.ts";

/** The approximate size of an idle tenant without its token. */
const TENANT_BYTES = 256;
/** For an HTTP 429 without `Retry-After`. */
const LIMITED_MS_MIN = 1000;

export type Holding = "requests" | "watches" | "streams" | "bodyBytes";

export function noHoldings(): Record<Holding, number> {
  return { requests: 0, watches: 0, streams: 0, bodyBytes: 0 };
}

export class Tenants {
  readonly nowMs: () => number;
  /** A tenant that is evicted begins anew, and its open requests keep the former one. */
  readonly #byToken = new SecondChanceCache<string, Tenant>(TENANTS_BYTES_MAX);
  #standingCount = 0;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  of({ head }: Incoming): Tenant {
    const token = head.authorization ?? "";
    const known = this.#byToken.get(token);
    if (known !== undefined) return known;
    const tenant = new Tenant(this);
    this.#byToken.set(token, tenant, TENANT_BYTES + token.length);
    return tenant;
  }

  newStanding(): number {
    return this.#standingCount++;
  }
}

export class Tenant implements TransportTenant {
  /** No other tenant has this number, and it changes when a node refuses the token. */
  standing: number;
  readonly held: Record<Holding, number> = noHoldings();
  readonly #tenants: Tenants;
  readonly #limitedRetries: RetryBudget;
  #queues: Map<PoolNode, Record<string, CallQueue>> | undefined;
  #limitedUntilMs = -Infinity;
  /** Requests that were denied a retry, and are about to leave. Many refusals can arrive in one turn. */
  #deniedCount = 0;

  constructor(tenants: Tenants) {
    this.standing = tenants.newStanding();
    this.#tenants = tenants;
    this.#limitedRetries = new RetryBudget(tenants.nowMs());
  }

  get limitedMs(): number {
    return Math.max(0, this.#limitedUntilMs - this.#tenants.nowMs());
  }

  count(holding: Holding, change: number): void {
    this.held[holding] += change;
    if (holding !== "requests") return;
    if (change > 0) this.#limitedRetries.pay();
    else this.#deniedCount = Math.max(0, this.#deniedCount - 1);
    if (this.held.requests === 0) this.#queues = undefined;
  }

  /** @param isKeyRead a 403 for any other request says nothing about the right to read */
  noteResponse(status: number, isKeyRead: boolean): void {
    if (status === 401 || (status === 403 && isKeyRead))
      this.standing = this.#tenants.newStanding();
  }

  queuesAt(node: PoolNode): Record<string, CallQueue> {
    return (this.#queues ??= new Map()).getOrInsertComputed(node, () => ({}));
  }

  takeLimitedRetry(retryAfterMs: number): boolean {
    const nowMs = this.#tenants.nowMs();
    this.#limitedUntilMs = nowMs + Math.max(LIMITED_MS_MIN, retryAfterMs);
    const hasRoom = this.held.requests - this.#deniedCount <= LIMITED_REQUESTS_MAX;
    if (hasRoom && this.#limitedRetries.take(nowMs)) return true;
    this.#deniedCount++;
    return false;
  }
}
