/**
 * Imports an exported state. It is merged at the replicas of its key without a new version, and a quorum acknowledges
 * it.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Record } from "../../../causality/record.ts";
import { type WriteRequest, emptyWrite } from "../../../quorum/operation.ts";
import { levelConsistency } from "../../../quorum/parse-consistency.ts";
import { unavailable } from "../request/errors.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { Coordination } from "./coordination.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { MergeTally } from "../../local/replica/merge-gate.ts";
import { admitted } from "../../local/node/take-state.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { ReplicationPlan } from "./replication-plan.ts";
import { Replication } from "./replication.ts";
import { IMPORT_MS_MAX } from "../request/imported-write.ts";
import type { PendingWrite } from "../request/pending-write.ts";
import { isDeletion } from "../../local/node/disk-reserve.ts";
import { valueBytesOf } from "../../local/replica/record-room.ts";
import { isHealing } from "../../local/replica/replica-rules.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";

type NodeParts = NodeWith<"clock" | "cluster" | "data" | "view">;

/**
 * Above this size of its values, reading, encoding and storing a state each take long, so other work runs in between.
 */
const LONG_STATE_BYTES = 1024 * 1024;

export interface ImportedState {
  readonly place: KeyPlace;
  readonly record: Record;
  /**
   * Set for a state from a linked cluster, for which only primary replicas count and local floors do not apply. It is
   * the monotonic time in ms at which the state is too old for that.
   */
  readonly linkedUntilMs?: number;
  /**
   * The floors of the bucket prove that the state resurrects no deleted key, or an operator has asked for it anyway.
   */
  readonly isVerified?: boolean;
  /** No fallback nodes are used, as is always the case for a linked state. */
  readonly isStrict?: boolean;
  /** The touch that has made the state. Its level and deadline apply instead of those of an import. */
  readonly write?: PendingWrite;
  /** For one of many states, which are offered to a page first. */
  readonly isPaged?: boolean;
  /** For a chunk, which has no hints: called at most once, when nothing reads the encoded state any more. */
  readonly onReleased?: (() => void) | undefined;
}

/**
 * Waits until the local clock has reached the timestamps of the state. An earlier merge would advance this clock, and
 * with it the clocks of all nodes and the order of all writes, which the writer of one key must not be able to do. The
 * import waits instead of failing, because states from a cluster with slightly fast clocks are legitimate, and their
 * sender could only retry. Throws `clock-skew` beyond `drift-max`.
 */
export async function untilReached({ clock, data }: NodeParts, record: Record): Promise<void> {
  for (;;) {
    const ms = data.replica.msUntil(record);
    if (ms === 0) return;
    await clock.sleep(ms);
  }
}

/**
 * Settles when a quorum has the state, with the number of concurrent values that the local replica of an `lww` bucket
 * dropped for it.
 */
export async function importState(shared: Coordination, imported: ImportedState): Promise<number> {
  const { clock, store } = shared.node;
  const { record } = imported;
  await admitted(store, isDeletion(record) ? "delete" : "put");
  const isLong = valueBytesOf(record) > LONG_STATE_BYTES;
  if (isLong) await clock.sleep(0);
  const encoded = encodeState(record);
  if (isLong) await clock.sleep(0);
  const tally = { conflictDropped: 0 };
  const paging = mergeInPage(shared, imported, encoded, tally);
  if (paging !== undefined && (await paging)) return tally.conflictDropped;
  try {
    return (await spreadState(shared, imported, encoded)) + tally.conflictDropped;
  } catch (thrown) {
    if (!(thrown instanceof HutchError) || thrown.code !== "suspect-state") throw thrown;
    throw mayBeDeleted(thrown);
  }
}

/**
 * Settles with true if each replica has the state, or is down. This node then keeps the hint, as for a strict write. A
 * verified state gets none (`replication.ts`). A state that may be suspect is judged before anything is sent.
 */
function mergeInPage(
  { node, pages }: Coordination,
  { place, record, isPaged = false, isVerified = false }: ImportedState,
  encoded: Uint8Array,
  tally: MergeTally,
): Promise<boolean> | undefined {
  const { replica } = node.data;
  const replicas = isPaged ? pages.replicasOf(place) : undefined;
  if (replicas === undefined) return undefined;
  if (!isVerified && replica.gate?.isSuspect(place.partition, [], record) === true)
    return undefined;
  if (replicas.up.includes(node.id)) {
    node.time.trusted.nowMsForWrite();
    replica.witness(record, false);
  }
  const { internalKey } = place;
  const merge = { internalKey, record: encoded, isVerified, isConditional: false, tally };
  const merging = pages.merge(replicas.up, merge);
  if (isVerified || replicas.down.length === 0) return merging;
  const hinting = replicas.down.map((owner) =>
    node.data.hints.add(owner, internalKey, encoded, undefined).catch((thrown: unknown) => {
      // As after `hint-window`. A majority has the state without the hint.
      if (!(thrown instanceof HutchError)) throw thrown;
      node.events.unacknowledged.tell({ owner, internalKey });
    }),
  );
  return Promise.all([merging, ...hinting]).then(([isStored]) => isStored);
}

export function mayBeDeleted(cause?: unknown): HutchError {
  return new HutchError(
    "precondition-failed",
    "Cannot import the state: it is older than tombstones that were collected in this bucket, " +
      "and may be one of them; import with mode=write, or see /v1/admin/suspects to accept it",
    { cause },
  );
}

/**
 * Merges a state at the replicas of its key, including this node if it is one. Settles when a quorum has it.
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
  const { clock, view } = shared.node;
  const { replica } = shared.node.data;
  const { trusted } = shared.node.time;
  const { place, record, linkedUntilMs = Infinity } = imported;
  const { isVerified = linkedUntilMs < Infinity } = imported;
  // A hint whose version precedes the horizon cannot be told from a hint with a deleted value.
  const { isStrict = isVerified || shared.node.time.horizon.mayHavePassed(record) } = imported;
  const set = shared.node.cluster.replicaSets.of(place);
  const request = requestFor(set.owners.length, isStrict, imported.write?.request);
  // A local hint is not an acknowledgement here. Only hints on other nodes are.
  const standing = set.fallbacks(set.owners.length + 1).filter((node) => node !== view.self).length;
  const { primary } = set.countPossible(true);
  const possible = Math.min(set.owners.length, isStrict ? primary : primary + standing);
  if (possible < request.consistency.w) throw unavailable("write", possible, request.consistency.w);
  const isOwner = set.isOwner(view.self);
  const deadline =
    imported.write?.deadlineMonoMs ?? Math.min(clock.monoMs() + IMPORT_MS_MAX, linkedUntilMs);
  if (clock.monoMs() >= deadline) throw unavailable("write", 0, request.consistency.w);
  const tally = { conflictDropped: 0 };
  const options = { tally, encoded, isVerified };
  // A suspect state is rejected here, if at all, before anything is sent. Nothing is stamped here either while the wall
  // clock is not trusted.
  if (isOwner) trusted.nowMsForWrite();
  const merged = isOwner
    ? await replica
        .mergeAhead(place, record, options)
        .catch((thrown) => withoutOwnCopy(thrown, set))
    : undefined;
  const replicated = Promise.withResolvers<void>();
  const write = { place, request, deadlineMonoMs: deadline };
  const plan = new ReplicationPlan(shared.node.data.hints, write, set);
  const kind = isVerified ? "linked" : "imported";
  const version = { kind, record, encoded, side: undefined, durable: merged?.durable } as const;
  const replication = new Replication(shared.node, plan, version, replicated);
  replication.start();
  await replicated.promise;
  if (imported.onReleased !== undefined) replication.whenAllReplied(imported.onReleased);
  return tally.conflictDropped;
}

/** A corrupt local copy counts as one failed replica, and the others can still form the quorum. */
function withoutOwnCopy(thrown: unknown, { owners }: ReplicaSet): { durable: Promise<void> } {
  if (!(thrown instanceof HutchError) || !isHealing(thrown, owners.length)) throw thrown;
  return { durable: Promise.reject(unavailable("write", 0, 1)) };
}

/** A request that only carries the consistency level of an import. No version is assigned for it. */
function requestFor(n: number, isStrict: boolean, touch: WriteRequest | undefined): WriteRequest {
  if (touch === undefined)
    return emptyWrite("put", levelConsistency("QUORUM", n, isStrict), IMPORT_MS_MAX);
  const { consistency, timeoutMs } = touch;
  const strict = { ...consistency, isSloppy: false, pw: consistency.w };
  return emptyWrite("put", isStrict ? strict : consistency, timeoutMs);
}
