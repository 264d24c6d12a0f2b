/**
 * A forwarder that is a replica of the key can be the second read of a write, and its second acknowledgement
 * (`request/early-responses.ts`). Each saves a round trip (docs/internals/decisions/writes.md#one-round-trip).
 *
 * Invariant: it counts only where its ordinary reply would: it serves, both nodes have the same single layout, and it
 * has read its durable state after the client's request arrived. The states are compared by digest, because a touch
 * changes no version vector.
 *
 * The coordinator skips its quorum read if its own durable state is equal, two replicas are a quorum, and it holds the
 * dots of the session and the context. The lookup of an earlier attempt runs together with the read. A forwarder does
 * not count for a key that it has lost.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { RESTART_WAIT_MS_MAX } from "../../local/node/restart-waits.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import type { Forwarder } from "../../peers/peer-messages.ts";
import { MINT_MARGIN_MS } from "../request/forward-write.ts";
import type { PendingWrite } from "../request/pending-write.ts";

/** The forwarder's side: whether it may offer itself to the coordinator. */
export function mayCount({ id, view }: LocalNode, set: ReplicaSet): boolean {
  return set.hasSelf && set.view === view && !view.isChanging && view.isServing(id);
}

/** The coordinator's side: the forwarder, if it counts. */
export function countedForwarder(
  { forwarder }: Pick<PendingWrite, "forwarder">,
  { view, owners, hasSelf }: ReplicaSet,
): Forwarder | undefined {
  if (forwarder === undefined || !hasSelf || !owners.includes(forwarder.node)) return undefined;
  return !view.isChanging && view.layout.version === forwarder.layoutVersion
    ? forwarder
    : undefined;
}

/** Empty unless the state can be read without a wait, and is durable. An absent key has a digest too. */
export function durableDigestOf(node: LocalNode, place: KeyPlace): Uint8Array {
  const { data, cluster } = node;
  if (!cluster.isOwner(place) || data.whenCached(place.internalKey, false) !== undefined)
    return EMPTY_BYTES;
  // The quorum read reports a key that is lost or corrupt.
  const state = attempt(HutchError, () => data.readHere(place, false, true));
  if (state === undefined) return EMPTY_BYTES;
  // A failed sync is reported to its writers.
  state.durable?.catch(() => undefined);
  return state.durable === undefined ? stateDigest(state.value ?? EMPTY_BYTES) : EMPTY_BYTES;
}

/** True if the forwarder and the coordinator are a quorum with equal states, so that a read would add nothing. */
export function isReadAlready(node: LocalNode, write: PendingWrite): boolean {
  if (write.forwarder === undefined || write.forwarder.digest.length === 0) return false;
  const set = node.cluster.replicaSets.of(write.place);
  const n = Math.max(set.owners.length, write.request.consistency.n);
  if (countedForwarder(write, set) === undefined || quorumOf(n) > 2) return false;
  if (!set.view.isServing(node.id)) return false;
  // The age is a lower bound, and the new links of a restart know least about their delay.
  const earliestMs = node.clock.monoMs() - ageOfRead(node, write) - RESTART_WAIT_MS_MAX;
  if (earliestMs < node.work.restart.returnedMs) return false;
  return equalBytes(write.forwarder.digest, durableDigestOf(node, write.place));
}

/** How long ago the read before a command began, which is at its forwarder if that has offered one. */
export function ageOfRead({ clock, peers }: LocalNode, write: PendingWrite): number {
  const { forwarder, request, deadlineMonoMs, mintByMonoMs } = write;
  if (forwarder === undefined || forwarder.digest.length === 0)
    return clock.monoMs() - (deadlineMonoMs - request.timeoutMs);
  // A command is sent with its whole timeout as its budget, from which the link subtracts all but its distance.
  const wayMs = (peers.delayOf(forwarder.node)?.proven.distanceMs ?? 0) / 2;
  return clock.monoMs() - (mintByMonoMs + MINT_MARGIN_MS - request.timeoutMs) + wayMs;
}
