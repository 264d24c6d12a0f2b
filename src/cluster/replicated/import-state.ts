/** A state from an export on its way to the owners of its key: merged, never minted, acknowledged by a quorum. */
import { HutchError } from "../../base/errors.ts";
import type { Record } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type WriteRequest, emptyWrite } from "../../quorum/operation.ts";
import { levelConsistency } from "../../quorum/parse-consistency.ts";
import { unavailable } from "../request/errors.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { Coordination } from "./coordination.ts";
import { encodeState } from "../replica/join-states.ts";
import { untilStorable } from "../replica/merging-format.ts";
import { ReplicaSet } from "../view/replica-set.ts";
import { admitted } from "../node/take-state.ts";
import type { LocalNode } from "../node/local-node.ts";
import { LINK_VERSION } from "../peers/peer-protocol.ts";
import { Replication } from "./replication.ts";
import { IMPORT_MS_MAX } from "../request/imported-write.ts";

/** Of values. To read, to encode and to store a state that is longer are three long things: others come in between. */
const LONG_STATE_BYTES = 1024 * 1024;

export interface ImportedState {
  readonly place: KeyPlace;
  readonly record: Record;
  /**
   * Another cluster sends it: only owners count, and no deletion of this cluster speaks against it. Monotonic ms at
   * which it is too old for that; left out for a state from anywhere else.
   */
  readonly linkedUntilMs?: number;
  /** The floors of the bucket prove that it undoes no deletion, or an operator has asked for that. */
  readonly isVerified?: boolean;
  /** Nobody stands in for an owner; so it is with what is linked. */
  readonly isStrict?: boolean;
}

/**
 * Settles when our clock has come to the state by itself, and only then may it be imported: merged earlier it would
 * take the clock along, and with it those of all nodes and the order of all writes, which is not for the writer of one
 * key to move. It waits, rather than being refused, because states from a cluster whose clocks are a little fast are
 * honest, and their sender could do nothing but try again. Throws `clock-skew` beyond `drift-max`.
 */
export async function untilReached({ clock, replica }: LocalNode, record: Record): Promise<void> {
  for (;;) {
    const ms = replica.msUntil(record);
    if (ms === 0) return;
    await clock.sleep(ms);
  }
}

/** Settles when a quorum has it; with the number of concurrent values that our copy of a lww bucket gave up for it. */
export async function importState(shared: Coordination, imported: ImportedState): Promise<number> {
  const { clock, store } = shared.node;
  const { record } = imported;
  await admitted(store);
  const preparing = untilStorable(store, record);
  if (preparing !== undefined) await preparing;
  const isLong = valueBytesOf(record) > LONG_STATE_BYTES;
  if (isLong) await clock.sleep(0);
  const encoded = encodeState(record);
  if (isLong) await clock.sleep(0);
  try {
    return await spreadState(shared, imported, encoded);
  } catch (thrown) {
    if (!(thrown instanceof HutchError) || thrown.code !== "suspect-state") throw thrown;
    throw mayBeDeleted(thrown);
  }
}

export function mayBeDeleted(cause?: unknown): HutchError {
  return new HutchError(
    "precondition-failed",
    "Cannot import the state: it is older than deletions that were collected in this bucket, " +
      "and may be one of them; import with mode=write, or see /v1/admin/suspects to accept it",
    { cause },
  );
}

/**
 * Merges a state at the owners of its key, this node among them if it is one; settles when a quorum has it.
 *
 * @param encoded the same record
 */
export async function spreadState(
  shared: Coordination,
  imported: ImportedState,
  encoded: Uint8Array,
): Promise<number> {
  const fetching = shared.node.store.whenCached(imported.place.internalKey);
  if (fetching !== undefined) await fetching;
  const { clock, replica, trusted, peers, view } = shared.node;
  const { place, record, linkedUntilMs = Infinity } = imported;
  const { isVerified = linkedUntilMs < Infinity, isStrict = isVerified } = imported;
  const set = new ReplicaSet(view, peers, place);
  const request = requestFor(set.owners.length, isStrict);
  // A hint of our own is no acknowledgement here: only what others store is.
  const standing = set.fallbacks().filter((node) => node !== view.self).length;
  const { primary } = set.countPossible(true);
  const possible = Math.min(set.owners.length, isStrict ? primary : primary + standing);
  if (possible < request.consistency.w) throw unavailable("write", possible, request.consistency.w);
  const isOwner = set.isOwner(view.self);
  const deadline = Math.min(clock.monoMs() + IMPORT_MS_MAX, linkedUntilMs);
  if (clock.monoMs() >= deadline) throw unavailable("write", 0, request.consistency.w);
  const tally = { conflictDropped: 0 };
  const options = { tally, encoded, isVerified };
  // What the other owners have to be asked about first is refused here, if at all, before anybody is sent anything.
  // Neither is anything stamped here while the wall clock is not believed.
  if (isOwner) trusted.nowMsForWrite();
  const merged = isOwner ? await replica.mergeAhead(place, record, options) : undefined;
  const replication = new Replication(shared, set, place, request, deadline, isOwner);
  if (merged !== undefined) replication.storing(merged.durable);
  replication.record = encoded;
  if (isVerified && knowLinks(shared.node, set.holders)) replication.purpose = "link";
  replication.start(undefined);
  void replication.keepOwnHints();
  replication.arm();
  await replication.done;
  return tally.conflictDropped;
}

/** An older program would end the connection; one may have come back since the bucket was linked. */
function knowLinks({ peers, view }: LocalNode, owners: readonly NodeId[]): boolean {
  return owners.every(
    (owner) =>
      owner === view.self ||
      !view.isUp(owner) ||
      (peers.versionsOf(owner)?.max ?? 0) >= LINK_VERSION,
  );
}

function valueBytesOf(record: Record): number {
  let bytes = 0;
  for (const { values } of record) for (const { payload } of values) bytes += payload.value.length;
  return bytes;
}

/** Of a state that is merged it says how many must answer; nothing of it is minted. */
function requestFor(n: number, isStrict: boolean): WriteRequest {
  return emptyWrite("put", levelConsistency("QUORUM", n, isStrict), IMPORT_MS_MAX);
}
