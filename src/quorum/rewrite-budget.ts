/**
 * Limits the bytes that a node's clients rewrite at once (docs/decisions/load.md#small-commands-on-large-values).
 * A rewrite waits here before its timeout begins, and holds nothing in the cluster meanwhile.
 *
 * Each waiter is a command or a request that admission control has let in, which bounds their number.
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
const OF_CLOCK = new WeakMap<Clock, RewriteBudget>();

export interface Rewrite extends Patience {
  readonly bucket: string;
  readonly valueBytes: number;
  /** Tokens get equal shares, and so do the lanes of a token. */
  readonly token: string;
  readonly lane: string;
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
      const begin = (waitedMs: number): void =>
        resolve(Promise.try(work, waitedMs).finally(() => this.#end(rewrite)));
      const refuse = (): void => resolve(Promise.try(giveUp));
      const claim = { rewrite, bytes: 0, deadlineMs, signal, begin, refuse };
      const isNext = this.#semaphore.waitingCount === 0 && this.hasRoomFor();
      if (isNext || this.mayOvertake(claim)) this.grant(claim, 0);
      else this.#semaphore.wait(token, lane, claim);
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
