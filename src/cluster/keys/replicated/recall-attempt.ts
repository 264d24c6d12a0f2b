/**
 * Looks for an earlier attempt of a write with an `Idempotency-Key`. Another node may have coordinated that attempt.
 * Its idempotency entry is replicated with it, so a quorum knows of an attempt that was acknowledged.
 *
 * A PATCH or a conditional write also has to find an attempt that only its silent coordinator knows, so its lookup is a
 * claim (`replica/claims.ts`). Two majorities share a node, which tells the later coordinator of the earlier one. That
 * one has to respond: it returns its entry, or never applies its attempt.
 *
 * The lookup costs a round trip, and is skipped for a write that its client marks as a first attempt
 * (docs/internals/decisions/writes.md). Invariant: a PATCH, a conditional write and a write that reads a quorum first
 * are always looked up. For the first two, the mark only waives the presumed claimants (`replica/missed-claims.ts`).
 *
 * A proxy may repeat or delay a request, so a marked write is also looked up in these cases:
 * - The coordinator may be behind: it is a fallback node or stands aside, or within five seconds it has started, paused
 *   for more than 250 ms, or seen the members change.
 * - The request has less than a second left, so its client may have retried during an unnoticed pause.
 */
import { HutchError } from "../../../base/errors.ts";
import { isIdempotencyOver } from "../../../causality/retention.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { neededOf, quorumOf } from "../../../quorum/parse-consistency.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { PAUSE_MS_MAX } from "../../local/node/steadiness.ts";
import type { Claim } from "../../local/replica/claims.ts";
import { idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { unavailable } from "../request/errors.ts";
import { type PendingWrite, mayBeMintedTwice } from "../request/pending-write.ts";
import { AttemptLookup } from "./attempt-lookup.ts";

/** A client that gives up sooner may have retried during a pause that is too short to be noticed. */
export const FIRST_ATTEMPT_TIMEOUT_MS_MIN = 4 * PAUSE_MS_MAX;

/**
 * True if a replica may coordinate the write without the lookup. A first attempt can arrive after its own retry. A
 * replica that has kept up holds the retry's idempotency entry by then, and one that may have fallen behind has to ask.
 */
export function isTakenAsNew(node: LocalNode, request: WriteRequest): boolean {
  if (request.isFirstAttempt !== true || !mayBeMintedTwice(request)) return false;
  if (request.timeoutMs < FIRST_ATTEMPT_TIMEOUT_MS_MIN || node.cluster.aside.has(node.id))
    return false;
  return node.cluster.steadiness.isSteady(node.view);
}

/** Clients may reuse a key after its window, so an expired entry does not count. */
export function isRemembered(node: LocalNode, key: Uint8Array): boolean {
  const stored = node.store.get(key);
  return stored !== undefined && !isIdempotencyOver(stored.value, node.nowMs());
}

/**
 * Stores the idempotency entry of an earlier attempt here, if another node has one. Throws if there may be an attempt
 * that it has not found, and the write must not be applied twice.
 */
export async function recallElsewhere(
  node: LocalNode,
  write: PendingWrite,
  set: ReplicaSet,
  claim: Claim | undefined,
): Promise<void> {
  const { place, request } = write;
  const key = claim?.entryKey ?? idempotencyKeyOf(place.internalKey, request.idempotencyKey);
  if (isRemembered(node, key)) return claim?.cancel();
  const lookup = new AttemptLookup(node, write, set, key, claim);
  const found = await lookup.run();
  if (found !== undefined) {
    claim?.cancel();
    // The write itself follows it in the log, and reports a failure.
    if (!isRemembered(node, key))
      node.store.apply(new WriteBatch().put(key, found)).catch(() => undefined);
    return;
  }
  // The replication of the earlier attempt may have arrived meanwhile.
  const { silentClaimant, silentPresumed } = lookup;
  if ((silentClaimant ?? silentPresumed) !== undefined && isRemembered(node, key))
    return claim?.cancel();
  expectUnaware(request, set, lookup);
  if (silentClaimant !== undefined) throw claimantSilent(node.view.nameOf(silentClaimant));
  if (silentPresumed !== undefined) throw presumedSilent(node.view.nameOf(silentPresumed));
  // A node that stands aside may have gone on without a majority, and then has the only claim.
  const isCleared = (owner: NodeId): boolean =>
    lookup.unaware.includes(owner) || (claim === undefined && lookup.spared.includes(owner));
  if (request.isFirstAttempt !== true && !set.owners.every(isCleared))
    node.work.incompleteLookups++;
  if (lookup.countUnaware(set.owners) < set.owners.length) write.mayBeStored = true;
}

/** The last check before the version is assigned, with no wait in between. A cancelled attempt can still replay. */
export function expectClaimHeld(node: LocalNode, claim: Claim): void {
  if (!claim.isCancelled || isRemembered(node, claim.entryKey)) return;
  throw new HutchError(
    "write-indeterminate",
    "Cannot tell whether the write is applied: another attempt with its Idempotency-Key is under way; " +
      "retry it only with that Idempotency-Key",
  );
}

/**
 * Throws if too few replicas confirm that there was no first attempt. A condition could fail on that attempt, and an
 * increment would be applied twice. An acknowledged attempt is known to W replicas. Any other write is harmless to
 * apply again.
 */
function expectUnaware(request: WriteRequest, set: ReplicaSet, lookup: AttemptLookup): void {
  if (mayBeMintedTwice(request)) return;
  const { consistency } = request;
  lookup.ownerSets.forEach((owners, at) => {
    const count = lookup.countUnaware(owners);
    const quorum = quorumOf(at === 0 ? consistency.n : owners.length);
    if (dependsOnStored(request) && count < quorum) throw unavailable("write", count, quorum);
    const { w } = neededOf(consistency, owners.length, at === 0);
    if (request.kind !== "patch" || count >= w) return;
    // Only the read layout's fallback nodes are asked, so a later layout's replica that is down counts as replaced.
    const standIns =
      at === 0 ? lookup.standInCount : owners.filter((owner) => set.isDown(owner)).length;
    const asked = consistency.isSloppy ? count + standIns : count;
    if (asked < w) throw unavailable("write", asked, w);
  });
}

/** HTTP 503 would promise that the write was not applied. */
function claimantSilent(name: string): HutchError {
  return new HutchError(
    "write-indeterminate",
    `Cannot tell whether the write is applied: node "${name}" has begun an attempt with its Idempotency-Key, ` +
      "and does not respond; retry it when that node is back, and only with that Idempotency-Key",
  );
}

function presumedSilent(name: string): HutchError {
  return new HutchError(
    "write-indeterminate",
    `Cannot tell whether the write is applied: node "${name}" does not respond, and the others may have forgotten ` +
      "its attempt, as after a crash; retry with the same Idempotency-Key when that node is back, " +
      'and send "X-Attempt: first" with the first request of each new Idempotency-Key',
  );
}
