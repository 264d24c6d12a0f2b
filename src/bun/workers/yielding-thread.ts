/**
 * Lets a worker's job run only on cores that nothing else wants, for as long as that is harmless
 * (docs/internals/decisions/load.md#yielding). The event loop does the checks, because a starved worker cannot.
 *
 * Invariant: the thread has normal priority between jobs, one check after its job has become urgent, and four checks
 * after it has begun to starve. It does not begin to yield on a busy host: a starved thread may hold a lock that the
 * event loop needs, and the event loop could not end that.
 */
import type { Clock, Timer } from "../../ports/clock.ts";
import type { IsHostBusy, ThreadPriority, ThreadUse } from "./thread-priority.ts";

export const CHECK_MS = 100;
/** A runnable thread starves if it has had less than this share of a core at so many checks in a row. */
const CORE_SHARE_MIN = 1 / 4;
export const STARVED_CHECKS_MAX = 3;
export const NORMAL_AFTER_STARVING_MS = 30_000;

export class YieldingThread {
  readonly #thread: Pick<ThreadPriority, "setIdle" | "use">;
  readonly #clock: Clock;
  readonly #isHostBusy: IsHostBusy;
  #timer: Timer | undefined;
  #isIdle = false;
  #wasCalm = false;
  /** Monotonic. */
  #normalUntilMs = 0;
  #starvedChecks = 0;
  #checkedMs = 0;
  #ranMs = 0;

  constructor(
    thread: Pick<ThreadPriority, "setIdle" | "use">,
    clock: Clock,
    isHostBusy: IsHostBusy,
  ) {
    this.#isHostBusy = isHostBusy;
    this.#thread = thread;
    this.#clock = clock;
  }

  /** Begins the checks of a job. */
  watch(isUrgent: () => boolean): void {
    const nowMs = this.#clock.monoMs();
    const use = this.#thread.use();
    if (this.#isStarving(use, nowMs)) this.#normalUntilMs = nowMs + NORMAL_AFTER_STARVING_MS;
    const mayYield = nowMs >= this.#normalUntilMs && !isUrgent();
    const isCalm = mayYield && (this.#isIdle || !this.#isHostBusy(use?.isRunnable === true));
    // One look at the host can mislead, and a job that ends before the second one has little to yield.
    this.#setIdle(isCalm && this.#wasCalm);
    this.#wasCalm = isCalm;
    this.#timer = this.#clock.after(CHECK_MS, () => this.watch(isUrgent));
  }

  endJob(): void {
    this.stopWatching();
    this.#setIdle(false);
    this.#wasCalm = false;
  }

  /** For a thread that has ended, whose id may be another one's soon. */
  stopWatching(): void {
    this.#timer?.cancel();
  }

  /** A thread that cannot be observed counts as starving. */
  #isStarving(use: ThreadUse | undefined, nowMs: number): boolean {
    if (use === undefined) return true;
    const share = (use.ranMs - this.#ranMs) / (nowMs - this.#checkedMs);
    this.#ranMs = use.ranMs;
    this.#checkedMs = nowMs;
    const isStarved = this.#isIdle && use.isRunnable && share < CORE_SHARE_MIN;
    this.#starvedChecks = isStarved ? this.#starvedChecks + 1 : 0;
    return this.#starvedChecks >= STARVED_CHECKS_MAX;
  }

  /** A change that the system refuses is tried again at the next check. */
  #setIdle(isIdle: boolean): void {
    if (isIdle !== this.#isIdle && this.#thread.setIdle(isIdle)) this.#isIdle = isIdle;
  }
}
