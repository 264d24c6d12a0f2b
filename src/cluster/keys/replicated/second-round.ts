/**
 * A first replica that was cut off for a moment has missed a value without noticing. Its next blind put would leave
 * that value as a sibling, and a read before every blind put would cost a quarter of their rate. So the acknowledgement
 * of another replica reports the value, and only then does the coordinator run a second round before it responds.
 *
 * That round is a second offer of the write to the same node (`replica/second-offer.ts`): it reads a quorum, finds the
 * write's own version, drops the earlier values and replicates the result. The write has reached its quorum already, so
 * it succeeds whatever becomes of the round.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import { nodeOf } from "../../../causality/actor.ts";
import { newestFirst } from "../../../causality/lww.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { KeyAnswers } from "../../local/replica/key-state.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import { nameOf } from "./write-identity.ts";

/**
 * The second round of a blind put that has stored `record`; `undefined` if it must have none.
 *
 * @param self its coordinator
 */
export function secondRoundOf(
  write: PendingWrite,
  record: Record,
  writeId: number,
  self: NodeId,
): PendingWrite | undefined {
  const own = newestFirst(record).find(({ payload }) => payload.writeId === writeId);
  if (own === undefined || write.doubted.includes(self)) return undefined;
  // A value that has followed another version of the write must stay, so a repeat needs the time of the first offer.
  // That of a client's retry is not known.
  const isRepeat = write.mayBeStored === true;
  const isKeyed = write.request.idempotencyKey !== "";
  if (isRepeat && (isKeyed || write.doubted.length === 0)) return undefined;
  return {
    ...write,
    // With its key, the round would be taken for a retry.
    request: { ...write.request, idempotencyKey: "" },
    routeId: nameOf(write),
    offeredHlc: isRepeat ? write.offeredHlc : own.counter - 1,
    doubted: [nodeOf(own.actor), self],
    mayBeStored: true,
    forwarder: undefined,
  };
}

/** Waits for the second round, and responds with its result or with that of the first. */
export class SecondRound implements Waiter<CoordinatedWrite> {
  readonly #answers: KeyAnswers;
  readonly #place: KeyPlace;
  readonly #first: CoordinatedWrite;
  readonly #waiter: Waiter<CoordinatedWrite>;

  constructor(
    answers: KeyAnswers,
    place: KeyPlace,
    first: CoordinatedWrite,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    this.#answers = answers;
    this.#place = place;
    this.#first = first;
    this.#waiter = waiter;
  }

  resolve(second: CoordinatedWrite): void {
    const first = this.#first;
    const dropped = first.state.conflictDropped + second.state.conflictDropped;
    const record = decodeRecord(second.record);
    const state = this.#answers.record(this.#place, record, second.nowMs, dropped);
    this.#waiter.resolve({ ...second, state, isReplay: first.isReplay });
  }

  reject(thrown: unknown): void {
    if (thrown instanceof HutchError) this.#waiter.resolve(this.#first);
    else this.#waiter.reject(thrown);
  }
}
