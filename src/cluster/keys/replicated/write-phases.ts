/**
 * The phases that prepare a write at its coordinator, in the order of `coordinate-put.ts`. Nearly always a phase has
 * nothing to do and returns `undefined`. Otherwise it returns what the write has to wait for.
 *
 * Invariant: no phase stores or sends the write, so a failure in one is certain.
 *
 * A context that names a single version cannot enter a version vector without covering its actor's earlier versions
 * too. A coordinator that lacks the version therefore reads a quorum first, and replaces the version if any replica has
 * it. Otherwise the response's context shows that it was not covered.
 *
 * A put with `ttl: keep` reads a quorum first, and so does an update of a CRDT that its coordinator holds as expired,
 * because that replica may have missed a touch.
 */
import { decodeChange, takesAway } from "../../../causality/change.ts";
import { expectSmallRewrite } from "../../../quorum/large-rewrite.ts";
import { dependsOnStored } from "../../../quorum/operation.ts";
import { hintKey } from "../../local/hints/hint-format.ts";
import { purposeOfRequest } from "../../local/node/disk-reserve.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import type { Claim } from "../../local/replica/claims.ts";
import { idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import { receiptKeyOf } from "../../local/replica/rival-writes.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { overloaded, unavailable } from "../request/errors.ts";
import { type PendingWrite, inTime, needsOneCoordinator } from "../request/pending-write.ts";
import type { FallbackActor } from "./fallback-actor.ts";
import type { ReadBeforeWrite } from "./read-before-write.ts";
import { isRemembered, isTakenAsNew, recallElsewhere } from "./recall-attempt.ts";

/** What all writes of one coordinator share. */
interface Coordinator {
  readonly node: LocalNode;
  readonly fallbackActor: FallbackActor;
  readonly readFirst: ReadBeforeWrite;
}

export type Wait = Promise<unknown> | undefined;
export type Phase = (
  here: Coordinator,
  write: PendingWrite,
  set: ReplicaSet,
  claim: Claim | undefined,
) => Wait;

/** A command that has not waited for a large value is turned back before anything reads that value. */
export function turnBackLarge({ node }: Coordinator, { request, place }: PendingWrite): Wait {
  if (request.isOnlyForSmall) expectSmallRewrite(node.store.sizeOf(place.internalKey));
  return undefined;
}

/** A write reads its key, its idempotency entry and receipt, and the hints that it adds to. */
export function fetchColdBlocks({ node }: Coordinator, write: PendingWrite, set: ReplicaSet): Wait {
  const { store, data } = node;
  if (!store.cold.shouldAsk()) return undefined;
  const { internalKey } = write.place;
  const { idempotencyKey } = write.request;
  const keys = set.hasSelf ? [internalKey] : [internalKey, ...data.hints.keysOf(internalKey)];
  if (idempotencyKey !== "") {
    const entryKey = idempotencyKeyOf(internalKey, idempotencyKey);
    keys.push(entryKey);
    if (dependsOnStored(write.request)) keys.push(receiptKeyOf(entryKey, node.id));
  }
  for (const replica of set.primaries)
    if (set.isReplicaDown(replica)) keys.push(hintKey(replica.node, internalKey));
  return bounded(node, store.cold.whenCached(keys), write);
}

/** Back-pressure of a store whose flushes or compactions are behind. */
export function awaitAdmission({ node }: Coordinator, write: PendingWrite): Wait {
  const pause = admitted(node.store, purposeOfRequest(write.request));
  return pause && pauseFor(node, pause, write);
}

async function pauseFor(
  { clock, work }: LocalNode,
  pause: Promise<void>,
  { request, deadlineMonoMs }: PendingWrite,
): Promise<void> {
  const startedMs = clock.monoMs();
  await work.deadlines.within(pause, deadlineMonoMs, overloaded);
  request.waits?.waited("admission", clock.monoMs() - startedMs, "");
}

/** A node that has started waits for the replica that has coordinated meanwhile (`node/restart-waits.ts`). */
export function awaitRestart({ node }: Coordinator, write: PendingWrite, set: ReplicaSet): Wait {
  const { returning } = node.work.restart;
  if (returning === undefined || set.holders.length === 1) return undefined;
  if (!needsOneCoordinator(write.request)) return undefined;
  if (dependsOnStored(write.request)) return inTime(node, returning, write);
  // A blind write may become a sibling rather than fail.
  const { clock } = node;
  return Promise.race([
    returning,
    clock.sleep(Math.max(0, write.mintByMonoMs - clock.monoMs()) / 2),
  ]);
}

/**
 * A node that has stood aside decides on a stored value only when it has returned
 * (docs/internals/decisions/failures.md).
 */
export function awaitReturn({ node }: Coordinator, write: PendingWrite): Wait {
  if (!dependsOnStored(write.request)) return undefined;
  return bounded(node, node.cluster.aside.untilReturned(node.id), write);
}

/** A fallback node cannot remove parts of a CRDT, because it does not know the state. */
export function refuseBlindRemoval(_: Coordinator, write: PendingWrite, set: ReplicaSet): Wait {
  const { kind, value, consistency } = write.request;
  if (kind === "patch" && !set.hasSelf && takesAway(decodeChange(value)))
    throw unavailable("write", 0, consistency.w);
  return undefined;
}

/** Other replicas may know an earlier attempt of the write, or a state on which it depends. */
export function askOtherReplicas(
  here: Coordinator,
  write: PendingWrite,
  set: ReplicaSet,
  claim: Claim | undefined,
): Wait {
  const { holders, hasSelf } = set;
  if (holders.length === 1) return undefined;
  const { request } = write;
  const mustRead = hasSelf && here.readFirst.isNeeded(write, set);
  const isNew = hasSelf && !mustRead && isTakenAsNew(here.node, request);
  const mustRecall = request.idempotencyKey !== "" && !isNew;
  const reading =
    mustRead && !here.readFirst.isDone(write) ? here.readFirst.read(write) : undefined;
  return mustRecall ? recallBeside(here, write, set, claim, reading) : reading;
}

/** The lookup and the read run together. A failed lookup is reported first. */
async function recallBeside(
  { node, readFirst }: Coordinator,
  write: PendingWrite,
  set: ReplicaSet,
  claim: Claim | undefined,
  reading: Wait,
): Promise<void> {
  for (const step of await Promise.allSettled([recallElsewhere(node, write, set, claim), reading]))
    if (step.status === "rejected") throw step.reason;
  if (set.hasSelf && isRetriedChange(node, write)) await readFirst.read(write);
}

/** The idempotency entry may have arrived without the PATCH itself, and the response has to include its effect. */
function isRetriedChange(node: LocalNode, { request, place }: PendingWrite): boolean {
  if (request.kind !== "patch") return false;
  return isRemembered(node, idempotencyKeyOf(place.internalKey, request.idempotencyKey));
}

/** Other writes may use up a fallback node's lease of actors, or the turn's time, so this phase repeats. */
export function awaitOwnTurn(
  { node, fallbackActor }: Coordinator,
  write: PendingWrite,
  set: ReplicaSet,
): Wait {
  const lease = set.hasSelf ? undefined : fallbackActor.prepare();
  if (lease !== undefined) return inTime(node, lease, write);
  return node.work.mustYield(write.request) ? node.work.turnWork.next(write) : undefined;
}

function bounded(node: LocalNode, wait: Wait, write: PendingWrite): Wait {
  return wait && inTime(node, wait, write);
}
