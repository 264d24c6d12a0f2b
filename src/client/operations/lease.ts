/**
 * A lock that expires: a key of a strong bucket that lives for as long as it is renewed.
 *
 *   await using lease = await locks.lease("report", { ttl: "30s" });     undefined: another process holds it
 *   if (lease !== undefined) await work(lease.fencingToken, lease.signal);
 *
 *   0 s        10 s       20 s       30 s
 *   taken ---- renewed -- renewed -- ...        at each third of its TTL; failures are retried
 *                         `signal` aborts at nine tenths of the time since the last renewal was begun
 *
 * A process can be paused for longer than that and not know it, so a lease is no proof that its
 * holder works alone. The fencing token is: it grows with each new holder, and the protected
 * resource refuses a smaller one than it has seen.
 */
import { parseDurationMs } from "../../base/text/spellings.ts";
import { RequestError, isRefused } from "../values/errors.ts";
import { Age } from "../../base/collections/recent-reads.ts";
import { type Platform, sleep } from "../platform/platform.ts";
import type { CallOptions, WriteOptions, Written } from "../values/types.ts";
import { ifVersion } from "../wire/etags.ts";

// An application compiles without the library that declares this symbol.
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

export interface LeaseOptions extends CallOptions {
  /** How long the lease lasts without a renewal: `30s`, `5m`, or seconds; at least 5 s. Default 30 s. */
  readonly ttl?: number | string | undefined;
  /** How long to wait while the lease is held or the cluster is away: `30s`, `5m`, or seconds. Default 0. */
  readonly wait?: number | string | undefined;
}

/** A bucket of strings. */
export interface LeaseTarget {
  put(key: string, value: string, options: WriteOptions): Promise<Written>;
  delete(key: string, options: WriteOptions): Promise<Written>;
}

/**
 * A write without a response yet. It may have been applied, and then only its retry reveals the
 * new ETag.
 */
interface PendingWrite {
  readonly idempotencyKey: string;
  readonly age: Age;
}

/** The condition alone identifies the version that a write replaces. */
const STRONG = { consistency: "STRONG", context: "" } as const;
const TTL_DEFAULT = "30s";
export const TTL_MS_MIN = 5000;
const RENEWALS = 3;
/** The share of the TTL that is safe after a renewal began, allowing for the clocks of two machines. */
const SAFE_SHARE = 0.9;
const AGAIN_SHARE = 1 / 20;
/** A lease that arrives after this share of its TTL leaves too little time for a renewal, and is taken again. */
const LATE_SHARE = 0.6;
const TAKES_MAX = 3;
/** A short lease limits its renewals to `LATE_SHARE` of its TTL, so that a retry comes in time. */
const SHORT_TTL_MS = 15_000;
/** Timers stop while the machine sleeps, so the holder looks at both clocks this often. A waiting call polls alike. */
const CHECK_MS = 500;

export class Lease {
  declare readonly key: string;
  /** Greater than that of every holder before. */
  declare readonly fencingToken: number;
  /** Aborts when the lease is lost, or may be. */
  declare readonly signal: AbortSignal;
  readonly #target: LeaseTarget;
  readonly #platform: Platform;
  readonly #ttlMs: number;
  readonly #ending = new AbortController();
  /** The condition that only the last successful write meets. */
  #ifOwn: WriteOptions;
  /** The time since the last successful write began. */
  #age: Age;
  /** The age at which the next renewal begins. */
  #renewAtMs: number;
  #stopAlarm = (): void => undefined;
  #renewal: PendingWrite | undefined;
  #renewing = Promise.resolve();
  /** The error of the last renewal. */
  #failure: unknown;
  #isReleased = false;

  private constructor(
    target: LeaseTarget,
    platform: Platform,
    written: Written,
    ttlMs: number,
    age: Age,
  ) {
    this.key = written.key;
    this.fencingToken = written.fencingToken;
    this.#target = target;
    this.#platform = platform;
    this.#ttlMs = ttlMs;
    this.#ifOwn = ifVersion(written, true);
    this.#age = age;
    this.#renewAtMs = ttlMs / RENEWALS;
    // No timer rings while the holder computes, so a look at the signal checks the time too.
    const get = (): AbortSignal => (this.#checkAge(), this.#ending.signal);
    Object.defineProperty(this, "signal", { get, enumerable: true });
  }

  /**
   * `undefined` if another process holds the lease. @throws RequestError `bad-consistency` where
   * the bucket is not strong, and `lease-lost` if the responses take most of the TTL
   */
  static async take(
    target: LeaseTarget,
    platform: Platform,
    key: string,
    { ttl = TTL_DEFAULT, wait = 0, ...options }: LeaseOptions,
  ): Promise<Lease | undefined> {
    const ttlMs = msOf(ttl);
    let untilMs = platform.nowMs() + waitMsOf(wait);
    const write = { ...options, ...STRONG, ttl, ifNoneMatch: "*" };
    let pending: PendingWrite | undefined;
    for (let takeCount = 0; takeCount < TAKES_MAX;) {
      const { idempotencyKey, age } = (pending ??= pendingOn(platform));
      try {
        const written = await unlessRefused(
          target.put(key, idempotencyKey, { ...write, idempotencyKey }),
        );
        pending = undefined;
        if (written !== undefined) {
          const lease = new Lease(target, platform, written, ttlMs, age);
          if (age.ms < (++takeCount < TAKES_MAX ? LATE_SHARE : SAFE_SHARE) * ttlMs) {
            lease.#keep();
            return lease;
          }
          await lease.release();
          continue;
        }
        if (platform.nowMs() >= untilMs) return undefined;
      } catch (thrown) {
        const isTransient = thrown instanceof RequestError && thrown.retry !== "no";
        if (!isTransient || platform.nowMs() >= untilMs) throw thrown;
        takeCount = 0;
      }
      const pauseMs = CHECK_MS * (0.5 + platform.random());
      const leftMs = untilMs - platform.nowMs();
      await sleep(platform, Math.min(leftMs, pauseMs), options.signal);
      // A pause counts even if the clock stands still, as a test's may.
      untilMs = Math.min(untilMs, platform.nowMs() + leftMs - pauseMs);
    }
    throw new RequestError(
      "lease-lost",
      `Cannot take the lease "${key}": each response came when it had nearly expired; use a longer ttl`,
      { retry: "safe" },
    );
  }

  /** The time until the last confirmed write of the lease expires. Work has to end within it after `signal` aborts. */
  get remainingMs(): number {
    return Math.max(0, this.#ttlMs - this.#age.ms);
  }

  /** Begins a renewal that is due, and sets the one timer of the lease. */
  #keep(): void {
    this.#stopAlarm();
    if (this.#isReleased || this.signal.aborted) return;
    const ageMs = this.#age.ms;
    if (ageMs >= this.#renewAtMs) {
      this.#renewAtMs = Infinity;
      this.#renewing = this.#renew().then(() => this.#keep());
    }
    const dueMs = Math.min(this.#renewAtMs, SAFE_SHARE * this.#ttlMs) - ageMs;
    this.#stopAlarm = this.#platform.alarm(Math.min(Math.ceil(dueMs), CHECK_MS), () =>
      this.#keep(),
    );
  }

  #checkAge(): void {
    if (this.#age.ms >= SAFE_SHARE * this.#ttlMs) this.#lose("it was not renewed in time");
  }

  async #renew(): Promise<void> {
    const ttlMs = this.#ttlMs;
    this.#renewal ??= pendingOn(this.#platform);
    const { idempotencyKey, age } = this.#renewal;
    const timeoutMs = ttlMs <= SHORT_TTL_MS ? LATE_SHARE * ttlMs : undefined;
    const write = { ...STRONG, ...this.#ifOwn, ttl: ttlMs / 1000, idempotencyKey, timeoutMs };
    try {
      const written = await unlessRefused(
        this.#target.put(this.key, `${this.fencingToken}`, write),
      );
      if (written !== undefined) this.#ifOwn = ifVersion(written, true);
      this.#renewal = this.#failure = undefined;
      if (written === undefined) return this.#lose("another client holds it");
      [this.#age, this.#renewAtMs] = [age, ttlMs / RENEWALS];
    } catch (thrown) {
      this.#failure = thrown;
      this.#renewAtMs = this.#age.ms + ttlMs * AGAIN_SHARE;
    }
  }

  #lose(why: string): void {
    const detail = `The lease "${this.key}" is lost: ${why}`;
    if (!this.#isReleased)
      this.#ending.abort(new RequestError("lease-lost", detail, { cause: this.#failure }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /**
   * Releases the lease, so that others can take it at once. A lease that is already lost needs no
   * release.
   */
  async release(): Promise<void> {
    this.#isReleased = true;
    this.#stopAlarm();
    const ifOwn = this.#ifOwn;
    if (await this.#giveBack()) return;
    // A renewal of our own may have come first.
    await this.#renewing;
    if (this.#renewal !== undefined) await this.#renew();
    if (this.#ifOwn !== ifOwn) await this.#giveBack();
  }

  /** Returns false if the key holds an unexpected version. */
  async #giveBack(): Promise<boolean> {
    const deleting = this.#target.delete(this.key, { ...STRONG, ...this.#ifOwn });
    return (await unlessRefused(deleting)) !== undefined;
  }
}

/** A strong bucket recognises a retry, so its refusal also holds after an attempt without a response. */
function unlessRefused(write: Promise<Written>): Promise<Written | undefined> {
  return write.catch((thrown: Error | undefined) => {
    if (isRefused(thrown) || isRefused(thrown?.cause)) return undefined;
    throw thrown;
  });
}

function pendingOn(platform: Platform): PendingWrite {
  const { nowMs, wallMs = nowMs } = platform;
  return { idempotencyKey: platform.newIdempotencyKey(), age: new Age({ monoMs: nowMs, wallMs }) };
}

function waitMsOf(wait: number | string): number {
  const ms = typeof wait === "number" ? 1000 * wait : parseDurationMs(wait, 1000);
  if (ms !== undefined && ms >= 0) return ms;
  throw new RequestError(
    "bad-request",
    `Cannot wait "${wait}" for a lease: want a time such as 30s or 5m`,
  );
}

function msOf(ttl: number | string): number {
  const ms = parseDurationMs(String(ttl), 1000);
  if (ms !== undefined && ms >= TTL_MS_MIN) return ms;
  throw new RequestError(
    "bad-ttl",
    `Cannot take a lease for "${ttl}": want 5s or more, such as 30s or 5m`,
  );
}
