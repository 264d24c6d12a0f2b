/**
 * A lock that expires: a key of a strong bucket that lives for as long as it is renewed.
 *
 *   const lease = await locks.lease("report", { ttl: "30s" });     undefined: another process holds it
 *   try { await work(lease.fencingToken, lease.signal); } finally { await lease.release(); }
 *
 *   0 s        10 s       20 s       30 s
 *   taken ---- renewed -- renewed -- ...        at each third of its TTL; failures are retried
 *                         `signal` aborts at nine tenths of the time since the last renewal was begun
 *
 * A process can be paused for longer than that and not know it, so a lease is no proof that its
 * holder works alone. The fencing token is: it grows with each new holder, and the protected
 * resource refuses a smaller one than it has seen.
 */
import { parseDurationMs } from "../base/spellings.ts";
import { RequestError, isRefused } from "./errors.ts";
import type { Platform } from "./platform.ts";
import type { CallOptions, WriteOptions, Written } from "./types.ts";

export interface LeaseOptions extends CallOptions {
  /** How long the lease lasts without a renewal: `30s`, `5m`, or seconds; at least 5 s. Default 30 s. */
  readonly ttl?: number | string | undefined;
}

/** A bucket of strings. */
interface Target {
  put(key: string, value: string, options: WriteOptions): Promise<Written>;
  delete(key: string, options: WriteOptions): Promise<Written>;
}

/**
 * A renewal without a response yet. It may have been applied, and then only its retry reveals the
 * new ETag.
 */
interface Renewal {
  readonly idempotencyKey: string;
  readonly startedMs: number;
}

/** The condition alone identifies the version that a write replaces. */
const STRONG = { consistency: "STRONG", context: "" } as const;
const TTL_DEFAULT = "30s";
export const TTL_MS_MIN = 5000;
const RENEWALS = 3;
/** The share of the TTL that is safe after a renewal began, allowing for the clocks of two machines. */
const SAFE_SHARE = 0.9;
const AGAIN_SHARE = 1 / 20;

export class Lease {
  readonly key: string;
  /** Greater than that of every holder before. */
  readonly fencingToken: number;
  /** Aborts when the lease is lost, or may be. */
  readonly signal: AbortSignal;
  readonly #target: Target;
  readonly #platform: Platform;
  readonly #ttlMs: number;
  readonly #ending = new AbortController();
  #etag: string;
  #cancelRenewal = (): void => undefined;
  #cancelEnd = (): void => undefined;
  #renewal: Renewal | undefined;
  #renewing = Promise.resolve();
  #isReleased = false;

  private constructor(
    target: Target,
    platform: Platform,
    { key, etag, fencingToken }: Written,
    ttlMs: number,
    startedMs: number,
  ) {
    this.key = key;
    this.fencingToken = fencingToken;
    this.signal = this.#ending.signal;
    this.#target = target;
    this.#platform = platform;
    this.#ttlMs = ttlMs;
    this.#etag = etag;
    this.#holdFrom(startedMs);
  }

  /**
   * `undefined` if another process holds the lease. @throws RequestError `bad-consistency` where
   * the bucket is not strong
   */
  static async take(
    target: Target,
    platform: Platform,
    key: string,
    { ttl = TTL_DEFAULT, ...options }: LeaseOptions,
  ): Promise<Lease | undefined> {
    const ttlMs = msOf(ttl);
    const startedMs = platform.nowMs();
    const write = { ...options, ...STRONG, ttl, ifNoneMatch: "*" };
    try {
      const written = await target.put(key, platform.newIdempotencyKey(), write);
      const lease = new Lease(target, platform, written, ttlMs, startedMs);
      if (platform.nowMs() < startedMs + SAFE_SHARE * ttlMs) return lease;
      // The response came so late that another process may hold the lease.
      await lease.release();
      return undefined;
    } catch (thrown) {
      if (isRefused(thrown)) return undefined;
      throw thrown;
    }
  }

  #holdFrom(startedMs: number): void {
    const safeUntilMs = startedMs + SAFE_SHARE * this.#ttlMs;
    this.#cancelEnd();
    const nowMs = this.#platform.nowMs();
    const leftMs = Math.max(0, safeUntilMs - nowMs);
    this.#cancelEnd = this.#platform.alarm(leftMs, () => this.#lose("it was not renewed in time"));
    this.#renewIn(Math.max(0, startedMs + this.#ttlMs / RENEWALS - nowMs));
  }

  #renewIn(ms: number): void {
    this.#cancelRenewal = this.#platform.alarm(ms, () => void (this.#renewing = this.#renew()));
  }

  async #renew(): Promise<void> {
    const platform = this.#platform;
    this.#renewal ??= {
      idempotencyKey: platform.newIdempotencyKey(),
      startedMs: platform.nowMs(),
    };
    const { idempotencyKey, startedMs } = this.#renewal;
    const write = { ...STRONG, ttl: this.#ttlMs / 1000, ifMatch: this.#etag, idempotencyKey };
    try {
      const { etag } = await this.#target.put(this.key, String(this.fencingToken), write);
      this.#etag = etag;
      this.#renewal = undefined;
      if (!this.#isReleased && !this.signal.aborted) this.#holdFrom(startedMs);
    } catch (thrown) {
      if (isRefused(thrown)) {
        this.#renewal = undefined;
        this.#lose("another client holds it");
      } else if (!this.#isReleased && !this.signal.aborted)
        this.#renewIn(this.#ttlMs * AGAIN_SHARE);
    }
  }

  #lose(why: string): void {
    this.#cancelRenewal();
    this.#cancelEnd();
    if (!this.#isReleased)
      this.#ending.abort(new RequestError("lease-lost", `The lease "${this.key}" is lost: ${why}`));
  }

  /**
   * Releases the lease, so that others can take it at once. A lease that is already lost needs no
   * release.
   */
  async release(): Promise<void> {
    this.#isReleased = true;
    this.#cancelRenewal();
    this.#cancelEnd();
    const etag = this.#etag;
    if (await this.#giveBack()) return;
    // A renewal of our own may have come first.
    await this.#renewing;
    if (this.#renewal !== undefined) await this.#renew();
    if (this.#etag !== etag) await this.#giveBack();
  }

  /** Returns false if the key holds an unexpected version. */
  async #giveBack(): Promise<boolean> {
    try {
      await this.#target.delete(this.key, { ...STRONG, ifMatch: this.#etag });
      return true;
    } catch (thrown) {
      if (isRefused(thrown)) return false;
      throw thrown;
    }
  }
}

function msOf(ttl: number | string): number {
  const ms = parseDurationMs(String(ttl), 1000);
  if (ms !== undefined && ms >= TTL_MS_MIN) return ms;
  throw new RequestError(
    "bad-ttl",
    `Cannot take a lease for "${ttl}": want 5s or more, such as 30s or 5m`,
  );
}
