/**
 * The touch of a key in an ordinary bucket: its state is read, extended and merged back, without a new version.
 *
 * An update copies the expiry that the first replica holds. A touch therefore runs at that replica, and ends when a
 * read there finds nothing left to extend: every earlier update is then extended, and every later one copies that.
 */
import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Waiter, settle } from "../../../base/concurrency/waiter.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { isTouchDue, touchedRecord } from "../../../causality/touch.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, ttlOfTouch } from "../../../quorum/operation.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import { mayBeOvertaken } from "../../local/replica/second-offer.ts";
import { NO_NODES } from "../../peers/peer-messages.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  expectMintInTime,
  inTime,
} from "../request/pending-write.ts";
import { WriteRoute } from "../request/write-route.ts";
import { gatherQuorum } from "./coordinate-get.ts";
import type { Coordination } from "./coordination.ts";
import { spreadState } from "./import-state.ts";

const NO_CHANGE = utf8('{"delete":[]}');
const NO_ACKS = { n: 0, ok: 0, primary: 0, hinted: 0, durable: 0 };
/** A touch that updates overtake this often has an unknown outcome. */
const EXTENSIONS_MAX = 16;

/** The first replica has half of the time. Then this node runs the touch, because a second one changes no value. */
export class TouchRoute extends WriteRoute {
  readonly #touchHere: (write: PendingWrite) => Promise<CoordinatedWrite>;

  constructor(
    node: LocalNode,
    write: PendingWrite,
    touchHere: (write: PendingWrite) => Promise<CoordinatedWrite>,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    super(node, write, waiter);
    this.#touchHere = touchHere;
  }

  protected candidates(): readonly NodeId[] {
    const { node } = this;
    const [first = node.id] = node.cluster.health.coordinators(this.replicas);
    return first === node.id ? [first] : [first, node.id];
  }

  protected decideHere(): void {
    settle(this, this.#touchHere(this.write));
  }

  protected mayRepeat(): boolean {
    return true;
  }

  protected override goesOnAfter(_error: HutchError, candidate: NodeId): boolean {
    return candidate !== this.node.id;
  }

  protected override forward(first: NodeId, leftMs: number, waitMs: number): void {
    super.forward(first, leftMs / 2, Math.min(leftMs / 2, waitMs));
  }
}

/**
 * The result has a record only for linked clusters, because `clients/touches.ts` reads the key afterwards.
 *
 * @param update coordinates an ordinary write
 */
export async function touchState(
  shared: Coordination,
  write: PendingWrite,
  update: (write: PendingWrite) => Promise<CoordinatedWrite>,
): Promise<CoordinatedWrite> {
  const { node } = shared;
  const { place, request } = write;
  const pause = admitted(node.store, "put");
  if (pause !== undefined) {
    await inTime(node, pause, write);
    // The forwarding node may have run the touch itself, and the TTL must not begin after its response.
    expectMintInTime(node.clock, write);
  }
  const nowMs = node.time.trusted.nowMsForWrite();
  const record = await extended(shared, write, nowMs);
  const state = node.data.answers.record(place, record, nowMs);
  const crdt = state.siblings.find(({ isMerged, isDeleted }) => isMerged && !isDeleted);
  if (crdt !== undefined && isTouchDue(crdt.expiresAtMs, ttlOfTouch(request), nowMs))
    await update(asUpdate(write, record, state.context)).catch(unlessReplaced);
  // A state that only fallback nodes may hold is left to the check of the link.
  const isAtReplica = node.cluster.isOwner(place) || request.consistency.level === "EACH_QUORUM";
  const isSent = place.bucket.properties.links.length > 0 && isAtReplica && record.length > 0;
  const empty = { context: "", session: "", result: EMPTY_BYTES, acks: NO_ACKS, isReplay: false };
  return { ...empty, state, record: isSent ? encodeState(record) : EMPTY_BYTES, nowMs };
}

/** Returns the record of the first read in which no plain value is due. */
async function extended(
  shared: Coordination,
  write: PendingWrite,
  sinceMs: number,
): Promise<Record> {
  const { place, request, deadlineMonoMs } = write;
  const options = {
    consistency: request.consistency,
    deadlineMonoMs,
    timeoutMs: request.timeoutMs,
  };
  for (let count = 0; count < EXTENSIONS_MAX; count++) {
    const { value, readAtMs } = await gatherQuorum(shared, place, options);
    const before = value === undefined ? [] : decodeRecord(value.slice());
    const nowMs = shared.node.time.trusted.nowMsForWrite();
    // The TTL counts from the start, or a short one would be due again after each slow write.
    const ttlMs = ttlOfTouch(request) - (nowMs - sinceMs);
    const record = touchedRecord(before, ttlMs, nowMs);
    // A value that has expired during the read is read again, because another touch may have extended it.
    if (record === before && touchedRecord(before, ttlMs, readAtMs) !== before) continue;
    if (record === before) return record;
    expectUnchanged(write, before);
    await spreadState(shared, { place, record, write }, encodeState(record));
  }
  throw new HutchError(
    "write-indeterminate",
    `Cannot touch the key: it changed ${EXTENSIONS_MAX} times meanwhile`,
  );
}

/**
 * A concurrent update may replace any part of a CRDT, so only a new dot keeps the expiry. The context makes its
 * coordinator fetch the parts that it lacks, which a fallback node cannot do.
 */
function asUpdate(write: PendingWrite, record: Record, context: string): PendingWrite {
  expectUnchanged(write, record);
  const touch = write.request;
  const consistency = { ...touch.consistency, isSloppy: false, pw: touch.consistency.w };
  const request: WriteRequest = { ...touch, kind: "patch", value: NO_CHANGE, context, consistency };
  return { ...write, request, offeredHlc: 0, doubted: NO_NODES };
}

/** A second offer must not extend a write that has followed the first one, and has chosen its own expiry. */
function expectUnchanged({ doubted, offeredHlc }: PendingWrite, record: Record): void {
  if (doubted.length > 0 && record.some(({ counterMax }) => counterMax > offeredHlc))
    throw mayBeOvertaken();
}

/** A put since the read wins. */
function unlessReplaced(thrown: unknown): void {
  if (!(thrown instanceof HutchError && thrown.code === "wrong-type")) throw thrown;
}
