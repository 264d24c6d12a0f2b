/** The types of a client's write in flight, and of its result. */
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type WriteRequest, type WriteResult, dependsOnStored } from "../../../quorum/operation.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type CoordinatedReply, type Forwarder, NO_NODES } from "../../peers/peer-messages.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { unavailable } from "./errors.ts";

/** A write in flight: the client's request, the location of its key, and its deadlines. */
export interface PendingWrite {
  readonly place: KeyPlace;
  readonly key: Uint8Array;
  readonly request: WriteRequest;
  /** The deadline for the response to the client. */
  readonly deadlineMonoMs: number;
  /** No version is assigned from then on, because the forwarding node may have offered the write to another node. */
  readonly mintByMonoMs: number;
  /** The same moment on the wall clock, which keeps running while the machine is suspended. */
  readonly mintByWallMs: number;
  /** For a restored strong key: the write keeps this timestamp, and is rejected unless the key holds an earlier one. */
  savedHlc?: number | undefined;
  /** The write may not be passed on: a replica that stands aside coordinates it anyway, and a strong one leads. */
  isLastResort?: boolean;
  /** An earlier candidate of its route may have stored the write. */
  mayBeStored?: boolean;
  /** The same at every coordinator that the route reaches (`replicated/write-identity.ts`); 0 for none. */
  routeId: number;
  /** The forwarder's hybrid time at its first offer (`replica/second-offer.ts`); 0 for none. */
  offeredHlc: number;
  /** The candidates that may have stored the write since then. */
  doubted: readonly NodeId[];
  forwarder?: Forwarder | undefined;
}

export function pendingWrite(
  clock: Clock,
  place: KeyPlace,
  key: Uint8Array,
  request: WriteRequest,
  mintWithinMs: number,
): PendingWrite {
  const nowMs = clock.monoMs();
  const deadlineMonoMs = nowMs + request.timeoutMs;
  const mintByMonoMs = nowMs + mintWithinMs;
  const mintByWallMs = clock.wallMs() + mintWithinMs;
  // With all its fields, every write has the same shape for the compiler.
  return {
    place,
    key,
    request,
    deadlineMonoMs,
    mintByMonoMs,
    mintByWallMs,
    savedHlc: undefined,
    isLastResort: false,
    mayBeStored: false,
    routeId: 0,
    offeredHlc: 0,
    doubted: NO_NODES,
    forwarder: undefined,
  };
}

/** Also true if the time has passed while this machine was suspended. */
export function isTooLateToMint(clock: Clock, write: PendingWrite): boolean {
  return clock.monoMs() >= write.mintByMonoMs || clock.wallMs() > write.mintByWallMs;
}

/** Throws if the forwarding node may have offered the write to another node by now. */
export function expectMintInTime(clock: Clock, write: PendingWrite): void {
  if (isTooLateToMint(clock, write)) throw unavailable("write", 0, write.request.consistency.w);
}

/** Moves the hybrid clock up to the members' fastest wall clock, except in an `lww` or a linked bucket. */
export function followFastestClock(
  { clock, data, time }: NodeWith<"clock" | "data" | "time">,
  { properties }: Bucket,
  nowMs: number,
): void {
  if (properties.conflicts === "lww" || properties.links.length > 0) return;
  const wallMs = time.fastest.wallMsAt(clock.monoMs());
  if (wallMs >= nowMs + 1) data.replica.observe(hlcOfWallMs(wallMs));
}

/** Bounds a wait before anything is written, so that a slow disk does not hold the client past its deadline. */
export function inTime<T>(
  { work }: NodeWith<"work">,
  wait: Promise<T>,
  { request, deadlineMonoMs }: PendingWrite,
): Promise<T> {
  return work.deadlines.within(wait, deadlineMonoMs, () =>
    unavailable("write", 0, request.consistency.w),
  );
}

/** The result for the client, with the additional fields of `CoordinatedReply`. */
export interface CoordinatedWrite extends WriteResult {
  readonly state: KeyAnswer;
  readonly record: Uint8Array;
  readonly nowMs: number;
}

/** The result as a reply to the forwarding node. */
export function coordinatedReply(write: CoordinatedWrite): CoordinatedReply {
  return {
    kind: "coordinated",
    isReplay: write.isReplay,
    isValueOmitted: false,
    context: write.context,
    record: write.record,
    nowMs: write.nowMs,
    conflictDropped: write.state.conflictDropped,
    acks: write.acks,
    session: write.session,
    result: write.result,
  };
}

/** Such a write replaces what its coordinator holds, so two coordinators at once would make siblings. */
export function needsOneCoordinator(request: WriteRequest): boolean {
  if (dependsOnStored(request)) return true;
  return request.context === "" && (request.kind === "put" || request.kind === "delete");
}

/**
 * Two versions of a plain write hold equal values. A condition could fail on its own first attempt, and an increment
 * would be applied twice.
 */
export function mayBeMintedTwice(request: WriteRequest): boolean {
  return !dependsOnStored(request) && request.kind !== "patch";
}

/**
 * The write as a later candidate gets it. A PATCH or a condition is still a first attempt after a certain refusal.
 *
 * @param doubted the last candidate, if it may have stored the write
 */
export function asRetry(write: PendingWrite, doubted: NodeId | undefined): PendingWrite {
  const { request } = write;
  const isListed = doubted !== undefined && write.offeredHlc !== 0;
  return {
    ...write,
    request: mayBeMintedTwice(request) ? { ...request, isFirstAttempt: false } : request,
    mayBeStored: doubted !== undefined || write.mayBeStored === true,
    doubted: isListed ? [...new Set(write.doubted).add(doubted)] : write.doubted,
  };
}

/** The retry of such a write has to find its first attempt, even if only one node knows it (`replica/claims.ts`). */
export function needsClaim(request: WriteRequest): boolean {
  return request.idempotencyKey !== "" && !mayBeMintedTwice(request);
}
