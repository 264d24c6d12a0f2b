/**
 * What becomes of a write whose caller closes its connection, or half of it, before the response. As at a node
 * (`cluster/interface/clients/late-writes.ts`), a caller may send a write and close, but one that has given up may have
 * written again.
 *
 * Invariants:
 * - A write whose caller has left during a stall of the sidecar does not begin after it.
 * - Any other write of one key with a whole body goes on without its caller, but only for its first attempt, and only
 *   until `GRACE_MS` after its arrival.
 */
import { type Platform, sleep, whenAborted } from "../client/platform/platform.ts";
import { AFTER_STALL_MS_MAX, GRACE_MS, STALL_MS } from "./limits.ts";

/** The status of a request whose caller has left before the response. */
export const CALLER_LEFT = 499;

const BEAT_MS = 50;
/** A close lies behind its request in the socket. The runtime reports it within these waits, each with a new turn. */
const CLOSE_WAITS_MS = [5, 5, 5, 5];

export class Stalls {
  readonly #platform: Platform;
  readonly #stallMs: number;
  #beatMs = Infinity;
  #afterStallUntilMs = -Infinity;
  #cancelBeat: (() => void) | undefined;

  constructor(platform: Platform, thresholdFactor = 1) {
    this.#stallMs = STALL_MS * thresholdFactor;
    this.#platform = platform;
  }

  start(): void {
    this.#check();
    this.#cancelBeat = this.#platform.alarm(BEAT_MS, () => this.start());
  }

  stop(): void {
    this.#cancelBeat?.();
  }

  /** Just after a stall, it returns a promise that rejects if the caller has left. */
  expectCaller(caller: AbortSignal): Promise<void> | undefined {
    return this.#check() && this.#cancelBeat ? this.#awaitClose(caller) : undefined;
  }

  async #awaitClose(caller: AbortSignal): Promise<void> {
    for (const ms of CLOSE_WAITS_MS) await sleep(this.#platform, ms, caller);
  }

  /** Returns whether a request may be as old as a stall. */
  #check(): boolean {
    const nowMs = this.#platform.nowMs();
    const gapMs = nowMs - this.#beatMs;
    const untilMs = gapMs > this.#stallMs ? nowMs + Math.min(gapMs, AFTER_STALL_MS_MAX) : -Infinity;
    this.#afterStallUntilMs = Math.max(this.#afterStallUntilMs, untilMs);
    this.#beatMs = nowMs;
    return nowMs < this.#afterStallUntilMs;
  }
}

/** Its signal follows that of the caller, but waits for the first attempt. */
export class Grace extends AbortController {
  readonly #platform: Platform;
  readonly #caller: AbortSignal;
  readonly #untilMs: number;
  #attemptCount = 0;

  constructor(platform: Platform, caller: AbortSignal) {
    super();
    this.#platform = platform;
    this.#caller = caller;
    this.#untilMs = platform.nowMs() + GRACE_MS;
    const onLeft = (): unknown => platform.alarm(Math.max(this.#leftMs, 0), () => this.abort());
    if (caller.aborted) onLeft();
    else whenAborted(caller, onLeft);
  }

  get #leftMs(): number {
    return this.#untilMs - this.#platform.nowMs();
  }

  /** Call it before each attempt. Throws if that must not begin. */
  admitAttempt(): void {
    const isRetry = this.#attemptCount++ > 0;
    if (this.#caller.aborted && (isRetry || this.#leftMs <= 0)) this.abort();
    this.signal.throwIfAborted();
  }
}
