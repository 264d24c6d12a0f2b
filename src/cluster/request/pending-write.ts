/** A client's write on its way through the nodes, and what comes back. */
import type { Clock } from "../../ports/clock.ts";
import { type WriteRequest, type WriteResult, dependsOnStored } from "../../quorum/operation.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { CoordinatedReply } from "../peers/peer-messages.ts";
import type { KeyAnswer } from "../replica/key-state.ts";

/** A write on its way: what the client asked, where it lives, when it must be answered. */
export interface PendingWrite {
  readonly place: KeyPlace;
  readonly key: Uint8Array;
  readonly request: WriteRequest;
  /** The client is answered by then. */
  readonly deadlineMonoMs: number;
  /** Nothing is minted from then on: the node that sent it here may have given it to another one. */
  readonly mintByMonoMs: number;
  /** The same moment on the wall clock, which goes on while the machine sleeps. */
  readonly mintByWallMs: number;
  /** Of a restored strong key: the write keeps this time, and is refused unless the key holds an earlier one. */
  readonly savedHlc?: number;
  /** No other owner has taken it, so one that stands aside mints it all the same. */
  readonly isLastResort?: boolean;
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
  return { place, key, request, deadlineMonoMs, mintByMonoMs, mintByWallMs };
}

/** What the client gets, and what `CoordinatedReply` says besides. */
export interface CoordinatedWrite extends WriteResult {
  readonly state: KeyAnswer;
  readonly record: Uint8Array;
  readonly nowMs: number;
}

/** The same as another node is told it. */
export function coordinatedReply(write: CoordinatedWrite): CoordinatedReply {
  return { ...write, kind: "coordinated", conflictDropped: write.state.conflictDropped };
}

/** Two dots of one write hold equal values; a condition may fail on its own first attempt, and a count counts twice. */
export function mayBeMintedTwice(request: WriteRequest): boolean {
  return !dependsOnStored(request) && request.kind !== "patch";
}
