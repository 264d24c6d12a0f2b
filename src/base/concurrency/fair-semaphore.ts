/**
 * The fair, weighted semaphore in which requests wait (docs/reference/limits.md#where-a-request-waits). Its `Permits`
 * count what is handed out: slots, milliseconds or bytes.
 *
 * Invariants:
 * - A claim is granted or refused exactly once.
 * - No claim is granted after its deadline or its abort, even if its timer is late.
 * - The claims of a lane are granted in their order of arrival, and lanes get equal weight (`fair-queue.ts`).
 *
 * Tokens get equal shares, and so do the lanes of a token. The table of routes declares what a route costs. The steps
 * of running imports and exports, and large Redis replies, wait here too, through `FairSlots`. The plain `Semaphore`
 * has no deadline. It bounds background jobs, the steps of watches, and the keys that one batch or import has in
 * flight. Memory for bodies and places for long responses are refused without a queue.
 */
import { assert } from "../assert.ts";
import { FairQueue, type Lane } from "./fair-queue.ts";

/** The part of the clock's port that it uses. */
export interface Clock {
  monoMs(): number;
  after(delayMs: number, callback: () => void): Timer;
}

interface Timer {
  cancel(): void;
}

/** What ends a wait. Both are required, so that a caller has to decide on them. */
export interface Patience {
  /** Monotonic; `Infinity` for a caller without a timeout. */
  readonly deadlineMs: number;
  /** `undefined` for a caller that cannot leave. */
  readonly signal: AbortSignal | undefined;
}

export interface Claim extends Patience {
  /** The memory that the request holds while it waits. */
  readonly bytes: number;
  /** Its deadline has passed, or its signal has aborted. Does not throw. */
  readonly refuse: () => void;
}

export interface Permits<Wanted> {
  /** A positive number, in the unit of the permits. */
  weightOf(claim: Wanted): number;
  hasRoomFor(claim: Wanted): boolean;
  /** Whether the first claim of a lane may go although the one whose turn it is has no room. */
  mayOvertake?(claim: Wanted): boolean;
  /** Takes the permits, and starts the work. Does not throw. */
  grant(claim: Wanted, waitedMs: number): void;
}

interface Waiter<Wanted> {
  readonly claim: Wanted;
  readonly sinceMs: number;
  /** `served` of its lane when it came. */
  servedBefore: number;
  timer: Timer | undefined;
  readonly giveUp: () => void;
}

export class FairSemaphore<Wanted extends Claim> {
  waitingBytes = 0;
  readonly #clock: Clock;
  readonly #permits: Permits<Wanted>;
  readonly #queue = new FairQueue<Waiter<Wanted>>();
  #isServing = false;

  constructor(clock: Clock, permits: Permits<Wanted>) {
    this.#clock = clock;
    this.#permits = permits;
  }

  get waitingCount(): number {
    return this.#queue.size;
  }

  /** Returns `undefined` if none of its claims waits. */
  lane(token: string, name: string): Lane<unknown> | undefined {
    return this.#queue.find(token, name);
  }

  /** Queues a claim that has found no room. The owner of the permits bounds the count and the bytes that wait. */
  wait(token: string, name: string, claim: Wanted): void {
    const { deadlineMs, signal } = claim;
    if (signal?.aborted === true) return claim.refuse();
    const giveUp = (): void => {
      this.#remove(lane, waiter);
      claim.refuse();
      this.serve();
    };
    const sinceMs = this.#clock.monoMs();
    const waiter: Waiter<Wanted> = { claim, sinceMs, servedBefore: 0, timer: undefined, giveUp };
    const lane = this.#queue.add(token, name, waiter, this.#permits.weightOf(claim));
    waiter.servedBefore = lane.served;
    this.waitingBytes += claim.bytes;
    signal?.addEventListener("abort", giveUp);
    if (deadlineMs < Infinity)
      waiter.timer = this.#clock.after(Math.max(0, deadlineMs - sinceMs), giveUp);
  }

  /** Grants the claims that have room. Call it whenever permits have returned, or their limit has risen. */
  serve(): void {
    if (this.#queue.size === 0 || this.#isServing) return;
    this.#isServing = true;
    try {
      for (let lane = this.#nextLane(); lane !== undefined; lane = this.#nextLane()) {
        const waiter = lane.first;
        const { claim } = waiter;
        // Claims may share a signal, whose listeners run one by one.
        if (claim.signal?.aborted === true || this.#clock.monoMs() > claim.deadlineMs) {
          waiter.giveUp();
          continue;
        }
        this.#queue.charge(lane, this.#permits.weightOf(claim));
        this.#permits.grant(claim, this.#remove(lane, waiter));
      }
    } finally {
      this.#isServing = false;
    }
  }

  #nextLane(): Lane<Waiter<Wanted>> | undefined {
    const permits = this.#permits;
    const lane = this.#queue.peek();
    if (lane === undefined || permits.hasRoomFor(lane.first.claim)) return lane;
    if (permits.mayOvertake === undefined) return undefined;
    return this.#queue.peek(({ first }) => permits.mayOvertake?.(first.claim) === true);
  }

  /** Returns how long it has waited. */
  #remove(lane: Lane<Waiter<Wanted>>, waiter: Waiter<Wanted>): number {
    assert(lane.waiters.has(waiter), "a claim is granted or refused once");
    waiter.timer?.cancel();
    waiter.claim.signal?.removeEventListener("abort", waiter.giveUp);
    this.waitingBytes -= waiter.claim.bytes;
    this.#queue.remove(lane, waiter);
    const waitedMs = this.#clock.monoMs() - waiter.sinceMs;
    lane.lastWaitMs = waitedMs;
    lane.servedPerMs = (lane.served - waiter.servedBefore) / Math.max(1, waitedMs);
    return waitedMs;
  }
}
