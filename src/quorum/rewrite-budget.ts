/**
 * Limits the bytes that a node's clients rewrite at once
 * (docs/internals/decisions/load.md#small-commands-on-large-values). A rewrite waits here before its timeout begins,
 * and holds nothing in the cluster meanwhile.
 *
 * A caller that has to wait gives back its slots of admission control, so that it keeps no other request out.
 *
 * Small values, a plain `SET`, `INCR` and `DECR` do not wait. Redis clients take turns, and a bucket with nothing in
 * flight need not wait for the others. When a Redis client leaves, all its waiting commands begin at once.
 *
 * A waiting caller's other commands may wait behind it, so their slots go back too. Above a limit on the waiters it
 * keeps all slots, so that admission control holds back further ones.
 */
import {
  type Claim,
  type Clock,
  FairSemaphore,
  type Patience,
  type Permits,
} from "../base/concurrency/fair-semaphore.ts";

/** No further rewrite begins from here on. Those in flight have to fit `replica-timeout`, which covers this size. */
export const REWRITING_BYTES_MAX = 1024 * 1024;
/** Up to so many buckets, one with nothing in flight does not wait for the others, whose replicas may hang. */
const RUNNING_BUCKETS_MAX = 4;
/** With more waiters, callers keep their slots, so that admission control holds back further ones. */
export const SLOTLESS_REWRITES_MAX = 16_384;
const OF_CLOCK = new WeakMap<Clock, RewriteBudget>();

/** The slots of admission control that a request or a connection holds. */
export interface Slots {
  giveBack(): void;
}

export interface Rewrite extends Patience {
  readonly bucket: string;
  readonly valueBytes: number;
  /** Tokens get equal shares, and so do the lanes of a token. */
  readonly token: string;
  readonly lane: string;
  readonly slots?: Slots | undefined;
}

interface RewriteClaim extends Claim {
  readonly rewrite: Rewrite;
  readonly begin: (waitedMs: number) => void;
}

export class RewriteBudget implements Permits<RewriteClaim> {
  readonly #semaphore: FairSemaphore<RewriteClaim>;
  /** Of the buckets with a rewrite in flight. */
  readonly #bytesByBucket = new Map<string, number>();
  #runningBytes = 0;

  private constructor(clock: Clock) {
    this.#semaphore = new FairSemaphore(clock, this);
  }

  /** A node has one clock. */
  static of(clock: Clock): RewriteBudget {
    return OF_CLOCK.getOrInsertComputed(clock, () => new RewriteBudget(clock));
  }

  /** Runs `work` in its turn, or `giveUp` when the caller's patience has ended. */
  run<Result>(
    rewrite: Rewrite,
    work: (waitedMs: number) => Promise<Result>,
    giveUp: () => Promise<Result>,
  ): Promise<Result> {
    return new Promise((resolve) => {
      const { deadlineMs, signal, token, lane } = rewrite;
      const begin = (waitedMs: number): void => {
        // Further commands on its key may have queued behind it.
        if (waitedMs > 0) this.#freeSlotsOf(rewrite);
        resolve(Promise.try(work, waitedMs).finally(() => this.#end(rewrite)));
      };
      const refuse = (): void => resolve(Promise.try(giveUp));
      const claim = { rewrite, bytes: 0, deadlineMs, signal, begin, refuse };
      const isNext = this.#semaphore.waitingCount === 0 && this.hasRoomFor();
      if (isNext || this.mayOvertake(claim)) return this.grant(claim, 0);
      this.#semaphore.wait(token, lane, claim);
      this.#freeSlotsOf(rewrite);
    });
  }

  /** It waits for the caller's synchronous part, because a request takes its slots when its handler has returned. */
  #freeSlotsOf({ slots }: Rewrite): void {
    void Promise.resolve().then(() => {
      if (this.#semaphore.waitingCount <= SLOTLESS_REWRITES_MAX) slots?.giveBack();
    });
  }

  weightOf({ rewrite }: RewriteClaim): number {
    return rewrite.valueBytes;
  }

  hasRoomFor(): boolean {
    return this.#runningBytes < REWRITING_BYTES_MAX;
  }

  mayOvertake({ rewrite }: RewriteClaim): boolean {
    const running = this.#bytesByBucket;
    return !running.has(rewrite.bucket) && running.size < RUNNING_BUCKETS_MAX;
  }

  grant({ rewrite, begin }: RewriteClaim, waitedMs: number): void {
    this.#add(rewrite.bucket, rewrite.valueBytes);
    begin(waitedMs);
  }

  #end({ bucket, valueBytes }: Rewrite): void {
    this.#add(bucket, -valueBytes);
    this.#semaphore.serve();
  }

  #add(bucket: string, bytes: number): void {
    const bucketBytes = (this.#bytesByBucket.get(bucket) ?? 0) + bytes;
    this.#runningBytes += bytes;
    if (bucketBytes === 0) this.#bytesByBucket.delete(bucket);
    else this.#bytesByBucket.set(bucket, bucketBytes);
  }
}
