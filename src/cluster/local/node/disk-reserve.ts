/**
 * Decides which writes may use the disk's reserve (docs/internals/decisions/storage.md). Space comes back only through
 * deletes and garbage collection, so a node that is short of it still takes what those two depend on.
 *
 * Invariant: a replica admits as a delete every state that a coordinator has admitted as one.
 *
 * A tombstone, an expired value or a chunk counts as delivered to a full replica that has no record of the key. The
 * trees differ until there is room, and the collector still asks every replica before it drops a record. The exception
 * does not apply to the memo of a counter, during a layout change, or on a node that recovers lost data.
 *
 * A write is taken down to this share of the reserve:
 * - half: a delete, whether from a client, a Redis command, a hint, a repair or a linked cluster; the promises and
 *   confirmations of strong keys; the tickets of large values
 * - five eighths: a missed value that outlives `gc-delay`
 * - three quarters: a missed value that expires sooner, once collection waits for it
 * - the whole: any other, including a PATCH or a Redis command that removes only a part of a value
 *
 * A node that refuses puts does not stay `syncing` for hints, and compacts for any collected key.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { CorruptionError, attempt } from "../../../base/errors.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { newestFirst } from "../../../causality/lww.ts";
import { newestDot } from "../../../causality/provenance.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { deathOf } from "../../../causality/retention.ts";
import { knowsAll } from "../../../causality/siblings.ts";
import { markOf } from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import type { WritePurpose } from "../../../storage/store.ts";
import { isChunkKey, isTicketKey } from "../buckets/chunk-bucket.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"config" | "store" | "time" | "buckets" | "data" | "view" | "nowMs">;

/** A Redis command may turn out to be a delete, so the code that runs it checks the room for any other effect. */
export function purposeOfRequest({ kind, condition }: WriteRequest): WritePurpose {
  return kind === "delete" || condition.kind === "command" ? "delete" : "put";
}

/** True if the latest write of the state is a delete. Concurrent siblings may have survived it. */
export function isDeletion(record: Record): boolean {
  return newestFirst(record)[0]?.payload.isTombstone === true;
}

/** For a state that a coordinator has just made. The chunks of a large value are freed by way of its ticket. */
export function purposeOfWrite(
  { store }: NodeParts,
  internalKey: Uint8Array,
  encoded: Uint8Array,
): WritePurpose {
  if (store.hasRoomFor("put")) return "put";
  return isDeletion(decoded(encoded)) || isTicketKey(internalKey) ? "delete" : "put";
}

/** For a version of a strong key. After a delete has begun a new term, reads of other keys need confirmations. */
export function purposeOfVersion(
  node: NodeParts,
  internalKey: Uint8Array,
  encoded: Uint8Array,
): WritePurpose {
  if (node.store.hasRoomFor("put")) return "put";
  const [version] = newestFirst(decoded(encoded));
  if (version === undefined) return "put";
  const [held] = newestFirst(storedAt(node, internalKey) ?? []);
  const { edition } = markOf(version);
  const isHeld = held !== undefined && markOf(held).edition === edition;
  if (version.payload.isTombstone || isHeld) return "delete";
  const isConfirmation = edition < version.counter;
  return isConfirmation ? purposeOfMissed(node, internalKey, encoded) : "put";
}

/**
 * For a state that this replica may have missed. The horizon waits for it, but a value that expires soon is needed only
 * once collection waits too, and would take the room of the others until then.
 */
export function purposeOfMissed(
  node: NodeParts,
  internalKey: Uint8Array,
  encoded: Uint8Array,
): WritePurpose {
  const { store, config } = node;
  const { horizon } = node.time;
  if (store.hasRoomFor("put")) return "put";
  if (purposeOfWrite(node, internalKey, encoded) === "delete") return "delete";
  const record = decoded(encoded);
  if (knowsAll(storedAt(node, internalKey) ?? [], record)) return "delete";
  if (isChunkKey(internalKey)) return "put";
  const lifeMs = deathOf(encoded) - node.nowMs();
  if (lifeMs > config.gcDelayMs) return "repair";
  const isCollectable =
    lifeMs < -config.gcDelayMs && wallMsOfHlc(newestDot(record)) < horizon.reachedMs;
  const isAwaited = horizon.isOverdue && !isDispensable(node, internalKey, encoded);
  return isCollectable || isAwaited ? "expiring-repair" : "put";
}

/**
 * True if an exchange is complete although this replica has no room for the state. The sender must stay a replica, and
 * this node must not be recovering data that it may have acknowledged.
 */
export function mayGoWithout(
  node: NodeParts,
  from: NodeId,
  internalKey: Uint8Array,
  encoded: Uint8Array,
): boolean {
  const { view } = node;
  const { state } = node.data;
  const { trusted } = node.time;
  if (view.isChanging || view.state.absences.size > 0) return false;
  if (state.phase === "rebuilding" || trusted.isWrong) return false;
  const isKept = view.ownersOf(node.buckets.locate(internalKey)).includes(from);
  return isKept && isDispensable(node, internalKey, encoded);
}

/**
 * The state would replace nothing here, and no read needs it: it is dead by every clock, or it is a chunk, which a
 * reader fetches from another replica. A memo is forgotten behind the horizon, so it has to arrive.
 */
function isDispensable(node: NodeParts, internalKey: Uint8Array, encoded: Uint8Array): boolean {
  if (storedAt(node, internalKey)?.length !== 0) return false;
  if (isChunkKey(internalKey)) return !isTicketKey(internalKey);
  if (deathOf(encoded) >= node.nowMs() - node.config.driftMaxMs) return false;
  return !newestFirst(decoded(encoded)).some(({ payload }) => payload.piece === "memo");
}

/** Empty for an absent key, and `undefined` for a damaged one. */
function storedAt(node: NodeParts, internalKey: Uint8Array): Record | undefined {
  return attempt(CorruptionError, () => {
    const stored = node.data.replica.read(node.buckets.locate(internalKey));
    return stored === undefined ? [] : decodeStored(stored.value);
  });
}

/** The merge itself rejects a malformed state. */
const decoded = (encoded: Uint8Array): Record =>
  attempt(DecodeError, () => decodeRecord(encoded)) ?? [];
