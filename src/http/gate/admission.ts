/**
 * Admission control for the requests of clients, on every interface (docs/decisions/load.md). Peers, gossip,
 * health checks and administration do not pass here, so they go first.
 *
 *   below the limit (`concurrency-limit.ts`)   the request runs
 *   above it                                   it waits for its turn (`fair-queue.ts`), which absorbs a burst
 *   its lane has `WAIT_MS` of work waiting     it is refused at once, unless it has a long timeout
 *
 * Expensive calls first wait in `heavy-calls.ts`, where they hold no slot.
 *
 * Invariant: a request that is refused has had no effect.
 */
import { LastMinute } from "../../base/telemetry/last-minute.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { ConcurrencyLimit } from "./concurrency-limit.ts";
import { FairQueue, type Lane } from "../../base/concurrency/fair-queue.ts";
import { CallTimes } from "./call-times.ts";
import { HeavyCalls } from "./heavy-calls.ts";
import { SharedSlots } from "./shared-slots.ts";

const WAIT_MS = 500;
/** The share of its timeout for which a request may wait. The rest of the default timeout is one `replica-timeout`. */
export const PATIENCE_SHARE = 0.75;
/**
 * The patience that the default timeout gives. A client with more has chosen waiting over failing, so an estimate of
 * its wait is no reason to refuse it.
 */
const USUAL_PATIENCE_MS = 2000 * PATIENCE_SHARE;
/**
 * The limit over all lanes. Beyond it only a lane with fewer than `QUIET_LANE` takes more, up to
 * twice as much.
 */
export const WAITING_MAX = 4096;
export const WAITING_BYTES_MAX = 32 * 1024 * 1024;
const QUIET_LANE = 16;
/**
 * A lane takes this many however slow the node is. A refused connection of a pool sends its next request at once, so a
 * short stall would otherwise fail hundreds of requests that could have waited.
 */
const ROOM_MIN = 128;
/** A queue that has not been empty for so long is no burst. */
const STANDING_MS = 100;

export interface Applicant {
  /** "" without tokens, and for a request that has no single bucket. */
  readonly token: string;
  readonly bucket: string;
  /** The bytes that the runtime may hold for it meanwhile. */
  readonly bytes: number;
  /** `Infinity` for a client that is held back instead of being refused. */
  readonly patienceMs: number;
  /**
   * Its turn has come. It calls `load.begin` before it returns, unless it responds at once. Does
   * not throw.
   */
  begin(waitedMs: number): void;
  /** It has waited for `patienceMs`. */
  refuse(): void;
}

interface Waiter {
  readonly applicant: Applicant;
  readonly sinceMs: number;
  lane: Lane<Waiter> | undefined;
  /** `lane.served` when it came. */
  servedBefore: number;
  timer: Timer | undefined;
}

export class Admission {
  readonly load: ConcurrencyLimit;
  readonly heavy: HeavyCalls;
  readonly imports = new SharedSlots();
  readonly #clock: Clock;
  readonly #queue = new FairQueue<Waiter>();
  readonly #refusals: LastMinute;
  #waitingBytes = 0;
  #refused = 0;
  #isServing = false;
  #standingSinceMs = 0;
  #overtaking = 0;

  constructor(clock: Clock, metrics?: Metrics, refusals = new LastMinute()) {
    this.#refusals = refusals;
    this.#clock = clock;
    this.load = new ConcurrencyLimit(clock, () => this.#serve());
    this.heavy = new HeavyCalls(clock, new CallTimes(clock, metrics));
    metrics?.count(
      "hutch_admission_refused",
      "Requests refused because the node is overloaded",
      () => this.#refused,
    );
    metrics?.gauge(
      "hutch_admission_waiting",
      "Requests and Redis connections that wait for admission",
      () => this.#queue.size + this.heavy.waitingCount,
    );
    metrics?.gauge(
      "hutch_admission_in_flight",
      "Admitted operations of clients that have not ended",
      () => this.load.inFlight,
    );
  }

  /** A request may run at once. */
  get isOpen(): boolean {
    return this.load.inFlight < this.load.limit && this.#queue.size === 0;
  }

  /** Call this when `isOpen` is false; counts the refusal. */
  refuses(token: string, bucket: string, patienceMs: number): boolean {
    const lane = this.#queue.find(token, bucket);
    const waiting = lane?.waiters.size ?? 0;
    const fullness = Math.max(
      this.#queue.size / WAITING_MAX,
      this.#waitingBytes / WAITING_BYTES_MAX,
    );
    const room = patienceMs > USUAL_PATIENCE_MS ? Infinity : (lane?.room ?? Infinity);
    const isRefused = waiting >= room || fullness >= (waiting < QUIET_LANE ? 2 : 1);
    if (isRefused) this.countRefusal();
    return isRefused;
  }

  /**
   * Runs a request that cannot wait ahead of the queue. A standing queue is overtaken by one request at a time, or it
   * would never move; `undefined` for a further one, which is counted as refused.
   */
  overtake<Result>(run: () => Result | Promise<Result>): Promise<Result> | undefined {
    const isStanding =
      this.#queue.size > 0 && this.#clock.monoMs() - this.#standingSinceMs >= STANDING_MS;
    if (isStanding && this.#overtaking > 0) return void this.countRefusal();
    this.#overtaking++;
    return Promise.try(run).finally(() => this.#overtaking--);
  }

  /** Calls `begin` or `refuse` of the applicant, once and later. */
  wait(applicant: Applicant): void {
    const sinceMs = this.#clock.monoMs();
    if (this.#queue.size === 0) this.#standingSinceMs = sinceMs;
    const waiter: Waiter = {
      applicant,
      sinceMs,
      lane: undefined,
      servedBefore: 0,
      timer: undefined,
    };
    waiter.lane = this.#queue.add(applicant.token, applicant.bucket, waiter);
    waiter.servedBefore = waiter.lane.served;
    this.#waitingBytes += applicant.bytes;
    if (applicant.patienceMs === Infinity) return;
    waiter.timer = this.#clock.after(applicant.patienceMs, () => {
      this.#remove(waiter);
      this.countRefusal();
      applicant.refuse();
    });
  }

  countRefusal(): void {
    this.#refused++;
    this.#refusals.add(this.#clock.monoMs());
  }

  #serve(): void {
    if (this.#queue.size === 0 || this.#isServing) return;
    this.#isServing = true;
    try {
      while (this.#queue.size > 0 && this.load.inFlight < this.load.limit) {
        const waiter = this.#queue.next()!; // the queue is not empty
        waiter.timer?.cancel();
        waiter.lane!.served++;
        waiter.applicant.begin(this.#remove(waiter));
      }
    } finally {
      this.#isServing = false;
    }
  }

  /** Returns how long it has waited. A long wait measures how many requests its lane gets through in `WAIT_MS`. */
  #remove(waiter: Waiter): number {
    const lane = waiter.lane!; // set by `wait`
    const waitedMs = this.#clock.monoMs() - waiter.sinceMs;
    const perMs = (lane.served - waiter.servedBefore) / waitedMs;
    lane.room = waitedMs < WAIT_MS / 2 ? Infinity : Math.max(ROOM_MIN, perMs * WAIT_MS);
    this.#waitingBytes -= waiter.applicant.bytes;
    this.#queue.remove(lane, waiter);
    return waitedMs;
  }
}
