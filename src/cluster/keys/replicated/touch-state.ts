/** The touch of a key in an ordinary bucket: its state is read, extended and merged back, without a new version. */
import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import { isTouchDue, touchedRecord } from "../../../causality/touch.ts";
import { type WriteRequest, ttlOfTouch } from "../../../quorum/operation.ts";
import { admitted } from "../../local/node/take-state.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import { type CoordinatedWrite, type PendingWrite, inTime } from "../request/pending-write.ts";
import { gatherQuorum } from "./coordinate-get.ts";
import type { Coordination } from "./coordination.ts";
import { spreadState } from "./import-state.ts";

const NO_CHANGE = utf8('{"delete":[]}');
const NO_ACKS = { n: 0, ok: 0, primary: 0, hinted: 0, durable: 0 };

/**
 * The result says only that the touch has ended, because `clients/touches.ts` reads the key afterwards.
 *
 * @param update coordinates an ordinary write
 */
export async function touchState(
  shared: Coordination,
  write: PendingWrite,
  update: (write: PendingWrite) => Promise<CoordinatedWrite>,
): Promise<CoordinatedWrite> {
  const { node } = shared;
  const { place, request, deadlineMonoMs } = write;
  const pause = admitted(node.store, "put");
  if (pause !== undefined) await inTime(node, pause, write);
  const { consistency, timeoutMs } = request;
  const { value } = await gatherQuorum(shared, place, { consistency, deadlineMonoMs, timeoutMs });
  const before = value === undefined ? [] : decodeRecord(value.slice());
  const nowMs = node.time.trusted.nowMsForWrite();
  const record = touchedRecord(before, ttlOfTouch(request), nowMs);
  if (record !== before) await spreadState(shared, { place, record, write }, encodeState(record));
  const state = node.data.answers.record(place, record, nowMs);
  const crdt = state.siblings.find(({ isMerged, isDeleted }) => isMerged && !isDeleted);
  if (crdt !== undefined && isTouchDue(crdt.expiresAtMs, ttlOfTouch(request), nowMs))
    await update({ ...write, request: asUpdate(request, state.context) }).catch(unlessReplaced);
  const empty = { context: "", session: "", result: EMPTY_BYTES, record: EMPTY_BYTES };
  return { ...empty, state, acks: NO_ACKS, isReplay: false, nowMs };
}

/**
 * A concurrent update may replace any part of a CRDT, so only a new dot keeps the expiry. The context makes its
 * coordinator fetch the parts that it lacks, which a fallback node cannot do.
 */
function asUpdate(touch: WriteRequest, context: string): WriteRequest {
  const consistency = { ...touch.consistency, isSloppy: false, pw: touch.consistency.w };
  return { ...touch, kind: "patch", value: NO_CHANGE, context, consistency };
}

/** A put since the read wins. */
function unlessReplaced(thrown: unknown): void {
  if (!(thrown instanceof HutchError && thrown.code === "wrong-type")) throw thrown;
}
