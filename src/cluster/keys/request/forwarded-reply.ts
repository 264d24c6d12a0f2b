/**
 * The reply to a forwarded write, at both ends. It has the coordinator's record, from which the forwarding node builds
 * the response. If the record's only value is the one that was just written, the forwarding node has that value
 * already, and the reply omits it. The reply to a Redis command has only the value's size, for admission control.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import { decodeAbridged } from "../../../causality/abridged-record.ts";
import { type Record, decodeRecord, singleOf } from "../../../causality/record.ts";
import { valueCount } from "../../../causality/siblings.ts";
import { errorOfReply } from "../../peers/peer-failure.ts";
import type { CoordinatedReply, PeerReply } from "../../peers/peer-messages.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { KeyAnswers } from "../../local/replica/key-state.ts";
import { type CoordinatedWrite, type PendingWrite, coordinatedReply } from "./pending-write.ts";

/** A shorter value is sent back, because that costs less than encoding the record again. */
export const OMITTED_BYTES_MIN = 1024;

/** Waits for a forwarded write at its coordinator, and passes the reply on. */
export class ForwardedReply implements Waiter<CoordinatedWrite> {
  readonly #value: Uint8Array;
  readonly #waiter: Waiter<PeerReply>;

  /** @param value that of the request */
  constructor(value: Uint8Array, waiter: Waiter<PeerReply>) {
    this.#value = value;
    this.#waiter = waiter;
  }

  resolve(written: CoordinatedWrite): void {
    this.#waiter.resolve(replyOf(written, this.#value));
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }
}

/** @param value that of the request */
export function replyOf(written: CoordinatedWrite, value: Uint8Array): CoordinatedReply {
  const reply = coordinatedReply(written);
  if (reply.record.length === 0)
    return {
      ...reply,
      unsentBytes: written.unsentBytes ?? written.state.siblings[0]?.value.length,
    };
  return mayOmit(written, value) ? withoutValue(reply) : reply;
}

/** A PATCH or a command stores other bytes than those of its request. */
function mayOmit({ state, record }: CoordinatedWrite, value: Uint8Array): boolean {
  if (value.length < OMITTED_BYTES_MIN) return false;
  return record.length > 0 && state.siblings[0]?.value === value;
}

function withoutValue(reply: CoordinatedReply): CoordinatedReply {
  const record = decodeRecord(reply.record);
  if (valueCount(record) !== 1) return reply;
  return { ...reply, isValueOmitted: true, record: encodeState(withValue(record, EMPTY_BYTES)) };
}

/** The result of a write at the node that has forwarded it. Throws the error of its coordinator. */
export function writtenOf(
  reply: PeerReply,
  { place, request }: PendingWrite,
  answers: KeyAnswers,
): CoordinatedWrite {
  if (reply.kind === "failed") throw errorOfReply(reply);
  if (reply.kind !== "coordinated") throw new HutchError("internal", "Cannot use the peer's reply");
  const { context, acks, session, isReplay, result, nowMs, unsentBytes } = reply;
  const isStrong = place.bucket.kind.name === "strong";
  let { record } = reply;
  let minted = record.length === 0 ? [] : decodeAbridged(record);
  if (reply.isValueOmitted) {
    minted = withValue(minted, request.value);
    // The record leaves this node only for linked clusters, or in the reply of a replica that has asked its leader.
    const isSentOn = isStrong || place.bucket.properties.links.length > 0;
    record = isSentOn ? encodeState(minted) : EMPTY_BYTES;
  }
  const state = isStrong
    ? answers.strong(place, singleOf(minted), nowMs)
    : answers.record(place, minted, nowMs, reply.conflictDropped);
  return { context, state, acks, session, isReplay, result, record, nowMs, unsentBytes };
}

/** Replaces the bytes of a record's only value. */
function withValue(record: Record, value: Uint8Array): Record {
  return record.map((entry) => ({
    ...entry,
    values: entry.values.map(({ counter, payload }) => ({
      counter,
      payload: { ...payload, value },
    })),
  }));
}
