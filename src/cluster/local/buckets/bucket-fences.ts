/**
 * The buckets that this node does not serve because their kind is changing
 * (docs/internals/decisions/buckets.md#changes-of-kind).
 *
 *   fenced   writes and other changes of properties are refused; in memory only
 *   voted    reads are refused too, since another node may already serve the new kind; on disk
 *
 *   key     system key `vote/<bucket>`       value   `STORED_VOTE`
 *           system key `vote/`                       u8 1 | Unix ms, u64: votes on earlier attempts may be lost
 *
 * Invariant: a bucket has at most one fence, and none while an ordinary change of its properties is in flight here.
 */
import { assert } from "../../../base/assert.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Timer } from "../../../ports/clock.ts";
import { type Store, WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { type Attempt, type Ballot, STORED_VOTE } from "./fence-messages.ts";

export const VOTES = new OwnTable("vote/", { afterDamage: "amended", afterRestore: "amended" });
/** Earlier versions skip this entry, because it is no ballot. */
const LOST_UNTIL: Message<number> = message(u64, 1);
/**
 * The maximum number of buckets that change their kind at the same time. A further change waits, and then fails with
 * `unavailable`.
 */
export const FENCES_MAX = 1024;

export interface Fence {
  readonly attempt: Attempt;
  /** `durable` rejects if the disk refuses the vote. */
  vote: { readonly ballot: Ballot; readonly durable: Promise<void> } | undefined;
  timer: Timer | undefined;
  /** The voters could not find out the outcome, so the fence lasts. */
  isInDoubt?: boolean;
}

export class BucketFences {
  readonly #store: Store;
  readonly #fences = new Map<string, Fence>();
  /** The number of ordinary changes in flight, by bucket. */
  readonly #holds = new Map<string, number>();
  #lostUntilMs = 0;

  constructor(store: Store) {
    this.#store = store;
    const isWhole = VOTES.read(store, (bucket, value) => {
      if (bucket.length === 0) {
        this.#lostUntilMs = attempt(DecodeError, () => LOST_UNTIL.decode(value)) ?? 0;
        return;
      }
      const ballot = attempt(DecodeError, () => STORED_VOTE.decode(value));
      if (ballot !== undefined) this.raise(ballot).vote = { ballot, durable: Promise.resolve() };
    });
    if (!isWhole) this.#lostUntilMs = Infinity;
  }

  /** Records that votes on attempts up to this time may be lost. Resolves when that is durable. */
  async loseVotes(untilMs: number): Promise<void> {
    this.#lostUntilMs = untilMs;
    await this.#store.apply(new WriteBatch().put(VOTES.start, LOST_UNTIL.encode(untilMs)));
  }

  mayHaveLostVote({ attempt: hlc }: Attempt): boolean {
    return wallMsOfHlc(hlc) <= this.#lostUntilMs;
  }

  get all(): readonly Fence[] {
    return [...this.#fences.values()];
  }

  has(bucket: string): boolean {
    return this.#fences.has(bucket);
  }

  on(bucket: string): Fence | undefined {
    return this.#fences.size === 0 ? undefined : this.#fences.get(bucket);
  }

  isInDoubt(bucket: string): boolean {
    return this.#fences.get(bucket)?.isInDoubt === true;
  }

  /** The fence of exactly this attempt. */
  of({ bucket, proposer, attempt }: Attempt): Fence | undefined {
    const fence = this.#fences.get(bucket);
    const isSame = fence?.attempt.proposer === proposer && fence.attempt.attempt === attempt;
    return isSame ? fence : undefined;
  }

  expectWritable(bucket: string): void {
    if (this.#fences.size > 0 && this.#fences.has(bucket)) throw kindIsChanging(bucket);
  }

  expectReadable(bucket: string): void {
    if (this.#fences.size > 0 && this.#fences.get(bucket)?.vote !== undefined)
      throw kindIsChanging(bucket);
  }

  /** Runs a change of properties that leaves the kind as it is. No fence is raised before it has ended. */
  async hold(bucket: string, work: () => Promise<void>): Promise<void> {
    this.expectWritable(bucket);
    this.#holds.set(bucket, (this.#holds.get(bucket) ?? 0) + 1);
    try {
      await work();
    } finally {
      const left = this.#holds.get(bucket)! - 1; // It was counted above.
      if (left === 0) this.#holds.delete(bucket);
      else this.#holds.set(bucket, left);
    }
  }

  canRaise(bucket: string): boolean {
    return !this.has(bucket) && !this.#holds.has(bucket) && this.#fences.size < FENCES_MAX;
  }

  raise({ bucket, proposer, attempt }: Attempt): Fence {
    assert(!this.has(bucket) && !this.#holds.has(bucket), "a bucket has one change at a time");
    const fence = { attempt: { bucket, proposer, attempt }, vote: undefined, timer: undefined };
    this.#fences.set(bucket, fence);
    return fence;
  }

  /** Settles when the vote is durable. */
  vote(fence: Fence, ballot: Ballot): Promise<void> {
    assert(this.of(ballot) === fence, "a node votes only behind the fence of the same attempt");
    const batch = new WriteBatch().put(VOTES.key(ballot.bucket), STORED_VOTE.encode(ballot));
    const durable = this.#store.apply(batch);
    fence.vote = { ballot, durable };
    return durable;
  }

  /** The fence is gone at once. A vote that stays on disk fences the bucket after a restart, until it is resolved. */
  async lift(fence: Fence): Promise<void> {
    if (this.of(fence.attempt) !== fence) return;
    const { bucket } = fence.attempt;
    fence.timer?.cancel();
    this.#fences.delete(bucket);
    if (fence.vote !== undefined)
      await this.#store.apply(new WriteBatch().delete(VOTES.key(bucket)));
  }
}

export function kindIsChanging(bucket: string): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot use bucket "${bucket}": its kind is being changed; retry the request`,
    { data: { kindIsChanging: true } },
  );
}

/** Also recognises the refusal of another node. */
export function isKindChanging(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.data["kindIsChanging"] === true;
}
