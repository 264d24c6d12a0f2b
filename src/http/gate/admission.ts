/**
 * Admission control for the requests of clients, on every interface (docs/internals/decisions/load.md). Peers, gossip,
 * health checks and administration do not pass here, so they go first.
 *
 *   below the limit (`concurrency-limit.ts`)   the request runs
 *   above it                                   it waits for its turn (`fair-semaphore.ts`), which absorbs a burst
 *   its lane has `WAIT_MS` of work waiting     it is refused (`held-refusals.ts`), unless it has a long timeout
 *
 * Expensive calls first wait in `heavy-calls.ts`, where they hold no slot.
 *
 * Invariant: a request that is refused has had no effect.
 *
 * - A batch or a pipeline counts as the number of its operations.
 * - Lanes are served round-robin by token and then by bucket. A short lane may use twice the bounds of the queue.
 * - Requests whose bodies are chunked or above 1 MiB bypass the queue, one at a time if it persists.
 * - A full lane refuses a request unread, unless its timeout is above two seconds, because its client has chosen to
 *   wait. Nor does it refuse a command of the Redis port before its deadline, because those clients do not retry.
 * - Refusals are delayed only in a flood, because in a milder overload clients would just open more connections.
 */
import { LastMinute } from "../../base/telemetry/last-minute.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Clock } from "../../ports/clock.ts";
import { ConcurrencyLimit } from "./concurrency-limit.ts";
import { type Claim, FairSemaphore, type Permits } from "../../base/concurrency/fair-semaphore.ts";
import { CallTimes } from "./call-times.ts";
import { HeavyCalls } from "./heavy-calls.ts";
import { HeldRefusals } from "./held-refusals.ts";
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

export interface Applicant extends Claim {
  /** "" without tokens, and for a request that has no single bucket. */
  readonly token: string;
  readonly bucket: string;
  /**
   * Its turn has come. It calls `load.begin` before it returns, unless it responds at once. Does
   * not throw.
   */
  begin(waitedMs: number): void;
}

export class Admission implements Permits<Applicant> {
  readonly load: ConcurrencyLimit;
  readonly heavy: HeavyCalls;
  readonly heldRefusals: HeldRefusals;
  readonly imports: SharedSlots;
  readonly #clock: Clock;
  readonly #slots: FairSemaphore<Applicant>;
  readonly #refusals: LastMinute;
  #refused = 0;
  #standingSinceMs = 0;
  #overtaking = 0;

  constructor(clock: Clock, metrics?: Metrics, refusals = new LastMinute()) {
    this.#refusals = refusals;
    this.#clock = clock;
    this.#slots = new FairSemaphore(clock, this);
    this.imports = new SharedSlots(clock);
    this.heldRefusals = new HeldRefusals(clock);
    this.load = new ConcurrencyLimit(clock, () => this.#slots.serve());
    this.heavy = new HeavyCalls(clock, new CallTimes(clock, metrics));
    metrics?.count(
      "hutch_admission_refused",
      "Requests refused because the node is overloaded",
      () => this.#refused,
    );
    metrics?.gauge(
      "hutch_admission_waiting",
      "Requests and Redis connections that wait for admission",
      () => this.#slots.waitingCount + this.heavy.waitingCount,
    );
    metrics?.gauge(
      "hutch_heavy_calls_waiting",
      "Expensive calls that wait for CPU time",
      () => this.heavy.waitingCount,
    );
    metrics?.gauge(
      "hutch_admission_refusals_held",
      "Refusals that are delayed during a flood",
      () => this.heldRefusals.count,
    );
    metrics?.gauge(
      "hutch_admission_in_flight",
      "Admitted operations of clients that have not ended",
      () => this.load.inFlight,
    );
  }

  /** A request may run at once. */
  get isOpen(): boolean {
    return this.load.inFlight < this.load.limit && this.#slots.waitingCount === 0;
  }

  /** Call this when `isOpen` is false. */
  refuses(token: string, bucket: string, patienceMs: number): boolean {
    const lane = this.#slots.lane(token, bucket);
    const waiting = lane?.waiters.size ?? 0;
    const fullness = Math.max(
      this.#slots.waitingCount / WAITING_MAX,
      this.#slots.waitingBytes / WAITING_BYTES_MAX,
    );
    // A long wait has measured how many requests the lane gets through in `WAIT_MS`.
    const isSlow = lane !== undefined && lane.lastWaitMs >= WAIT_MS / 2;
    const room =
      isSlow && patienceMs <= USUAL_PATIENCE_MS
        ? Math.max(ROOM_MIN, lane.servedPerMs * WAIT_MS)
        : Infinity;
    return waiting >= room || fullness >= (waiting < QUIET_LANE ? 2 : 1);
  }

  /**
   * Runs a request that cannot wait ahead of the queue. A standing queue is overtaken by one request at a time, or it
   * would never move; `undefined` for a further one.
   */
  overtake<Result>(run: () => Result | Promise<Result>): Promise<Result> | undefined {
    const isStanding =
      this.#slots.waitingCount > 0 && this.#clock.monoMs() - this.#standingSinceMs >= STANDING_MS;
    if (isStanding && this.#overtaking > 0) return undefined;
    this.#overtaking++;
    return Promise.try(run).finally(() => this.#overtaking--);
  }

  /** Calls `begin` of the applicant later, or `refuse`. */
  wait(applicant: Applicant): void {
    if (this.#slots.waitingCount === 0) this.#standingSinceMs = this.#clock.monoMs();
    this.#slots.wait(applicant.token, applicant.bucket, applicant);
  }

  countRefusal(): void {
    this.#refused++;
    this.#refusals.add(this.#clock.monoMs());
  }

  weightOf(): number {
    return 1;
  }

  hasRoomFor(): boolean {
    return this.load.inFlight < this.load.limit;
  }

  grant(applicant: Applicant, waitedMs: number): void {
    this.heldRefusals.admittedCount++;
    applicant.begin(waitedMs);
  }
}
