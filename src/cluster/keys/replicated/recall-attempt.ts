/**
 * Looks for an earlier attempt of a write with an `Idempotency-Key`. Another node may have coordinated that attempt.
 * Its idempotency entry is replicated with it, so a quorum knows of an attempt that was acknowledged.
 *
 * The lookup costs a round trip, and is skipped for a write that its client marks as a first attempt
 * (docs/decisions/writes.md). Invariant: the mark changes nothing for a PATCH, a conditional write or a write
 * that reads a quorum first, and no node passes it to a second coordinator.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { isIdempotencyOver } from "../../../causality/retention.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { PAUSE_MS_MAX } from "../../local/node/steadiness.ts";
import { idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import { mayBeDoubted } from "../../peers/health/doubts.ts";
import { type AsideLease, RENEWED_MS } from "../../peers/health/stand-aside.ts";
import { unavailable } from "../request/errors.ts";
import { type PendingWrite, mayBeMintedTwice } from "../request/pending-write.ts";
import type { ActingReplica, ReplicaSet } from "../../local/view/replica-set.ts";

/** The replicas that know of no earlier attempt, this node included. */
interface Unaware {
  all: number;
  owners: number;
  /** The other nodes among them. */
  readonly others: NodeId[];
}

/** A client that gives up sooner may have retried during a pause that is too short to be noticed. */
export const FIRST_ATTEMPT_TIMEOUT_MS_MIN = 4 * PAUSE_MS_MAX;

/**
 * True if a replica may coordinate the write without the lookup. A first attempt can arrive after its own retry. A
 * replica that has kept up holds the retry's idempotency entry by then, and one that may have fallen behind has to ask.
 */
export function isTakenAsNew(node: LocalNode, request: WriteRequest): boolean {
  if (request.isFirstAttempt !== true || !mayBeMintedTwice(request)) return false;
  if (request.timeoutMs < FIRST_ATTEMPT_TIMEOUT_MS_MIN || node.cluster.aside.isFaulty(node.id))
    return false;
  return node.cluster.steadiness.isSteady(node.view);
}

/** The write as a second coordinator gets it. */
export function asRetry(write: PendingWrite): PendingWrite {
  return { ...write, request: { ...write.request, isFirstAttempt: false } };
}

/** Clients may reuse a key after its window, so an expired entry does not count. */
export function isRemembered(node: LocalNode, key: Uint8Array): boolean {
  const stored = node.store.get(key);
  return stored !== undefined && !isIdempotencyOver(stored.value, node.nowMs());
}

/**
 * Stores the idempotency entry of an earlier attempt here, if another replica has one. All replicas are asked, because
 * an attempt with an unknown outcome may exist at only one. A node that stands aside is skipped if it has coordinated
 * no such attempt. If the quorum needs such nodes, the quickest of them suffice.
 */
export async function recallElsewhere(
  node: LocalNode,
  write: PendingWrite,
  set: ReplicaSet,
): Promise<void> {
  const { place, request } = write;
  const key = idempotencyKeyOf(place.internalKey, request.idempotencyKey);
  if (isRemembered(node, key)) return;
  const others = set.acting(true).filter((replica) => replica.node !== node.id);
  const spared = others.filter((replica) => {
    const lease = node.cluster.aside.leaseOf(replica.node);
    return lease !== undefined && (mayBeMintedTwice(request) || rulesOutAttempts(node, lease, key));
  });
  const unaware: Unaware = { all: 1, owners: set.isOwner(node.id) ? 1 : 0, others: [] };
  const first =
    spared.length === 0 ? others : others.filter((replica) => !spared.includes(replica));
  let found = await askFor(node, write, key, first, unaware);
  const { n, w } = request.consistency;
  const needed = Math.max(quorumOf(n), w, n - w + 1);
  if (spared.length > 0 && unaware.owners < needed)
    found ??= await askFor(node, write, key, spared, unaware, needed);
  if (found === undefined) {
    expectUnaware(request, unaware);
    const cleared = [node.id, ...unaware.others, ...spared.map((replica) => replica.node)];
    if (request.isFirstAttempt !== true && set.owners.some((owner) => !cleared.includes(owner)))
      node.work.incompleteLookups++;
    return;
  }
  // The write itself follows it in the log, and reports a failure.
  if (!isRemembered(node, key))
    node.store.apply(new WriteBatch().put(key, found)).catch(() => undefined);
}

/** A node that was taken for down has got no revocation (`revoke-sparing.ts`), so it needs a recent lease. */
function rulesOutAttempts(
  node: LocalNode,
  { hasDoubts, doubted = EMPTY_BYTES, askedMs = -Infinity }: AsideLease,
  key: Uint8Array,
): boolean {
  if (hasDoubts) return false;
  if (mayBeDoubted(doubted, key)) return false;
  return node.clock.monoMs() - askedMs < RENEWED_MS || node.cluster.steadiness.isSteady(node.view);
}

const NOTHING = new Error("the replica does not know it");

/** The first idempotency entry that a replica returns; `undefined` if none does, or once `enough` owners have none. */
function askFor(
  node: LocalNode,
  { request, deadlineMonoMs }: PendingWrite,
  key: Uint8Array,
  replicas: readonly ActingReplica[],
  unaware: Unaware,
  enough = Infinity,
): Promise<Uint8Array | undefined> {
  const { cluster, config, clock } = node;
  const message = {
    kind: "read",
    internalKey: key,
    knownDigest: EMPTY_BYTES,
    trace: request.trace,
  } as const;
  const timeoutMs = Math.max(1, Math.min(config.replicaTimeoutMs, deadlineMonoMs - clock.monoMs()));
  const asking = replicas.map(async ({ node: replica, role }) => {
    const reply = await cluster.relay.call(replica, message, timeoutMs, "replica");
    if (reply.kind !== "record") throw NOTHING;
    if (reply.state === "present" && !isIdempotencyOver(reply.record, node.nowMs()))
      return reply.record;
    unaware.all++;
    unaware.others.push(replica);
    if (role === "primary") unaware.owners++;
    if (unaware.owners < enough) throw NOTHING;
    return undefined;
  });
  return Promise.any(asking).catch(() => undefined);
}

/**
 * Throws if too few replicas confirm that there was no first attempt. A condition could fail on that attempt, and an
 * increment would be applied twice. An acknowledged attempt is known to W replicas. Any other write is harmless to
 * apply again.
 */
function expectUnaware(request: WriteRequest, { all, owners }: Unaware): void {
  const { consistency, kind } = request;
  const quorum = quorumOf(consistency.n);
  if (dependsOnStored(request) && owners < quorum) throw unavailable("write", owners, quorum);
  const asked = consistency.isSloppy ? all : owners;
  if (kind === "patch" && asked < consistency.w) throw unavailable("write", asked, consistency.w);
}
