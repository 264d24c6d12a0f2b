/**
 * A write at its coordinator, which `choose-coordinator.ts` has chosen. `LocalWrite` has its steps in their order:
 *
 *   decide    prepare, plan the recipients, assign the version, and apply it to the log and the memtable
 *   send      write the frames for the other replicas, after all writes of the turn are applied
 *   resolve   respond, when W replicas have it on disk
 *
 * A rare wait before the decision is a detour: the write leaves its stage, and continues alone when the wait is over.
 *
 * Invariant: nothing is sent before the version is assigned, so every failure until then is certain and is HTTP 503.
 * Afterwards it is HTTP 504, as it is if another attempt may apply the write (`recall-attempt.ts`).
 *
 * A write continues alone after a quorum read, so nothing comes between that read and its decision. A blind put depends
 * on nothing that it has read, so it joins the next turn's batch instead.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { type Waiter, detour, promised, settle } from "../../../base/concurrency/waiter.ts";
import { dependsOnStored } from "../../../quorum/operation.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Claim } from "../../local/replica/claims.ts";
import { idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import { REWRITE_COPIES } from "../../local/replica/record-room.ts";
import type { MintOutcome } from "../../local/replica/replica.ts";
import type { SecondOffer } from "../../local/replica/second-offer.ts";
import type { Decision, SharedBatch, SharedBatches } from "../../local/replica/shared-batch.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { EarlyResponses } from "../request/early-responses.ts";
import { replyOf } from "../request/forwarded-reply.ts";
import { countedForwarder, ageOfRead } from "./forwarding-replica.ts";
import { shuttingDown } from "../request/errors.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  expectMintInTime,
  followFastestClock,
  inTime,
  mayBeMintedTwice,
  needsClaim,
  needsOneCoordinator,
} from "../request/pending-write.ts";
import { ValueMemory } from "../request/value-memory.ts";
import type { Coordination } from "./coordination.ts";
import type { FallbackActor } from "./fallback-actor.ts";
import type { LinkedClusters } from "./linked-clusters.ts";
import { ReadBeforeWrite, replacesBlindly } from "./read-before-write.ts";
import { expectClaimHeld } from "./recall-attempt.ts";
import { ReplicationPlan, type StandIn } from "./replication-plan.ts";
import { Replication, type TicketHolder, type Version } from "./replication.ts";
import { SecondRound, secondRoundOf } from "./second-round.ts";
import { attemptOf } from "./write-identity.ts";
import {
  type Phase,
  type Wait,
  askOtherReplicas,
  awaitAdmission,
  awaitOwnTurn,
  awaitRestart,
  awaitReturn,
  fetchColdBlocks,
  refuseBlindRemoval,
  turnBackLarge,
} from "./write-phases.ts";

/** Each runs once for a write. */
const PHASES: readonly Phase[] = [
  turnBackLarge,
  fetchColdBlocks,
  awaitAdmission,
  awaitRestart,
  awaitReturn,
  refuseBlindRemoval,
  askOtherReplicas,
];

/** A value of the default size passes, with a sibling. */
const UNPACED_BYTES_MAX = 2 * 1024 * 1024;

export class WriteCoordination {
  readonly node: LocalNode;
  readonly shared: Coordination;
  readonly fallbackActor: FallbackActor;
  readonly readFirst: ReadBeforeWrite;
  readonly early: EarlyResponses;
  /** `undefined` if the node cannot link buckets. */
  linked: LinkedClusters | undefined = undefined;
  readonly #memory: ValueMemory;

  constructor(shared: Coordination, fallbackActor: FallbackActor) {
    this.node = shared.node;
    this.shared = shared;
    this.fallbackActor = fallbackActor;
    this.readFirst = new ReadBeforeWrite(shared);
    this.early = new EarlyResponses(shared.node);
    this.#memory = new ValueMemory(shared.node);
  }

  coordinate(write: PendingWrite, set: ReplicaSet, waiter: Waiter<CoordinatedWrite>): void {
    const bytes = this.#memory.largeBytesOf(write.place);
    if (bytes === "unknown") this.node.data.answers.sizes.note(write.place.bucket.name, 0);
    else if (bytes > UNPACED_BYTES_MAX) return this.#coordinateLarge(bytes, write, set, waiter);
    this.node.work.deciding.add(new LocalWrite(this, write, set, waiter));
  }

  /**
   * However small the write is, every replica gets all siblings of its key, and has to take them. So few such records
   * are on their way at once. A shortage does not hold the write back, because it may be the one that shrinks the key.
   */
  #coordinateLarge(
    storedBytes: number,
    write: PendingWrite,
    set: ReplicaSet,
    waiter: Waiter<CoordinatedWrite>,
  ): void {
    const need = { bytes: REWRITE_COPIES * storedBytes, isGuarded: false };
    const begin = (): void => {
      const writing = promised<CoordinatedWrite>((holder) =>
        this.node.work.deciding.add(new LocalWrite(this, write, set, holder)),
      );
      settle(
        waiter,
        writing.finally(() => this.#memory.release(need)),
      );
    };
    const waiting = this.#memory.take(write.place.bucket.name, need, write.mintByMonoMs);
    if (waiting === undefined) begin();
    else detour(waiting, waiter, begin);
  }
}

class LocalWrite implements Decision, Waiter<void> {
  readonly #here: WriteCoordination;
  readonly #node: LocalNode;
  readonly #write: PendingWrite;
  readonly #set: ReplicaSet;
  readonly #waiter: Waiter<CoordinatedWrite>;
  readonly #wasAside: boolean;
  readonly #claim: Claim | undefined;
  #nextPhase = 0;
  /** These three are set by the decision. */
  #plan: ReplicationPlan | undefined = undefined;
  #outcome: MintOutcome | undefined = undefined;
  #nowMs = 0;
  /** The record that was sent. */
  #sent: Uint8Array = EMPTY_BYTES;

  constructor(
    here: WriteCoordination,
    write: PendingWrite,
    set: ReplicaSet,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    this.#here = here;
    this.#node = here.node;
    this.#write = write;
    this.#set = set;
    this.#waiter = waiter;
    this.#wasAside = this.#node.cluster.aside.has(set.view.self);
    const { place, request } = write;
    const { claims } = this.#node.cluster;
    this.#claim =
      needsClaim(request) && set.holders.length > 1
        ? claims.begin(idempotencyKeyOf(place.internalKey, request.idempotencyKey))
        : undefined;
  }

  /** A refusal ends only this write, and leaves the others of its turn alone. */
  decide(batches: SharedBatches): void {
    const { place, request } = this.#write;
    try {
      const shared = batches.before(place, request.value.length);
      const wait = this.#prepare();
      if (wait !== undefined) return this.#resumeAfter(wait);
      if (this.#claim !== undefined) expectClaimHeld(this.#node, this.#claim);
      this.#expectStillCoordinator();
      this.#plan = this.#planRecipients(shared);
      this.#outcome = this.#assignVersion(this.#plan);
    } catch (thrown) {
      this.#waiter.reject(thrown);
    }
  }

  /** Starts the replication, which then continues independently. It does nothing for a write without a decision. */
  send(): void {
    const outcome = this.#outcome;
    if (outcome === undefined) return;
    if (!hasVersion(outcome)) return this.#respondWhen(outcome.durable);
    const plan = this.#plan!;
    const refusal = outcome.kind === "replayed" ? undefined : plan.shared?.refusal;
    if (refusal !== undefined) return this.#waiter.reject(refusal);
    if (this.#claim !== undefined)
      this.#node.cluster.claims.settle(this.#claim.entryKey, outcome.durable);
    const replication = new Replication(this.#node, plan, outcome, this);
    this.#sent = replication.record;
    if (outcome.kind === "minted") replication.holder = this.#ticketHolder(outcome, plan);
    replication.start();
  }

  /** The forwarder gets a notice only if its disk and the local one satisfy the level, and no hint is involved. */
  #ticketHolder(outcome: MintOutcome, plan: ReplicationPlan): TicketHolder | undefined {
    const forwarder = countedForwarder(this.#write, this.#set);
    if (forwarder === undefined || forwarder.ticket === 0) return undefined;
    const { n, w } = plan.quorums.reported.needed;
    const hasHints =
      plan.ownHints.length > 0 || plan.recipients.some(({ role }) => role !== "primary");
    if (w !== 2 || hasHints || !this.#node.config.isDurable) return undefined;
    const { node, ticket } = forwarder;
    const notify = (): void => {
      // The ordinary reply reports a result that cannot be built.
      const written = attempt(HutchError, () => this.#result(outcome, plan));
      if (written === undefined) return;
      const acks = { n, ok: 2, primary: 2, hinted: 0, durable: 2 };
      const reply = replyOf({ ...written, acks }, this.#write.request.value);
      this.#here.early.notify(node, ticket, reply);
    };
    return { node, ticket, notify };
  }

  resolve(): void {
    this.#respond();
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }

  /** Returns the next thing to wait for, or `undefined` if the version can be assigned now. */
  #prepare(): Wait {
    while (this.#nextPhase < PHASES.length) {
      const wait = PHASES[this.#nextPhase++]!(this.#here, this.#write, this.#set, this.#claim);
      if (wait !== undefined) return wait;
    }
    return awaitOwnTurn(this.#here, this.#write, this.#set);
  }

  #resumeAfter(wait: Promise<unknown>): void {
    const { deciding } = this.#node.work;
    const mayShare = replacesBlindly(this.#write);
    detour(wait, this.#waiter, () => (mayShare ? deciding.add(this) : deciding.runNow(this)));
  }

  /** Nothing has been sent yet, and another coordinator may have the write by now. */
  #expectStillCoordinator(): void {
    const { clock, cluster } = this.#node;
    const { request } = this.#write;
    const set = this.#set;
    expectMintInTime(clock, this.#write);
    const { hasStopped } = this.#node.work.restart;
    if (hasStopped && set.holders.length > 1 && needsOneCoordinator(request)) throw shuttingDown();
    if (set.holders.length > 1 && !mayBeMintedTwice(request))
      cluster.aside.expectLeaseKept(set.view.self, request, this.#wasAside);
  }

  #planRecipients(shared: SharedBatch | undefined): ReplicationPlan {
    const standIn = this.#set.hasSelf ? undefined : this.#standIn();
    return new ReplicationPlan(this.#node.data.hints, this.#write, this.#set, shared, standIn);
  }

  #standIn(): StandIn {
    const { place, request } = this.#write;
    assert(request.consistency.isSloppy, "only a sloppy write has a fallback coordinator");
    const held = this.#node.data.hints.read(place.internalKey);
    return {
      actor: this.#here.fallbackActor.take(),
      before: held === undefined ? [] : held.record,
    };
  }

  #assignVersion(plan: ReplicationPlan): MintOutcome {
    const { time, data } = this.#node;
    const { place, request } = this.#write;
    this.#nowMs = time.trusted.nowMsForWrite();
    plan.attempt = attemptOf(this.#write, this.#set);
    if (this.#write.doubted.length > 0) plan.secondOffer = this.#secondOffer();
    if (dependsOnStored(request)) plan.readAgeMs = ageOfRead(this.#node, this.#write);
    // This replica may have missed a write with a timestamp from its future: a delete would hide the value from Redis,
    // and a replacement of a CRDT would win against this one.
    if (request.kind !== "delete" && request.condition.kind !== "command")
      followFastestClock(this.#node, place.bucket, this.#nowMs);
    try {
      return data.replica.mint(place, request, this.#nowMs, plan);
    } catch (thrown) {
      plan.takenBack();
      throw thrown;
    }
  }

  #secondOffer(): SecondOffer {
    const { offeredHlc, doubted } = this.#write;
    return { offeredHlc, doubted, dropsEarlier: replacesBlindly(this.#write) };
  }

  /** A write that has changed nothing responds when the state that it has read is durable. */
  #respondWhen(durable: Promise<void> | undefined): void {
    if (durable === undefined) this.#respond();
    else detour(inTime(this.#node, durable, this.#write), this.#waiter, () => this.#respond());
  }

  #respond(): void {
    let written: CoordinatedWrite;
    try {
      written = this.#result(this.#outcome!, this.#plan!);
    } catch (thrown) {
      return this.#waiter.reject(thrown);
    }
    const round = this.#secondRound(this.#outcome!, this.#plan!);
    if (round === undefined) return this.#waiter.resolve(written);
    const waiter = new SecondRound(this.#node.data.answers, round.place, written, this.#waiter);
    // The write still holds the memory for its record.
    this.#node.work.deciding.add(new LocalWrite(this.#here, round, this.#set, waiter));
  }

  #secondRound(outcome: MintOutcome, plan: ReplicationPlan): PendingWrite | undefined {
    if (!plan.hasMissedValue || !hasVersion(outcome) || !replacesBlindly(this.#write))
      return undefined;
    return secondRoundOf(this.#write, outcome.record, plan.attempt.writeId, this.#node.id);
  }

  #result(outcome: MintOutcome, plan: ReplicationPlan): CoordinatedWrite {
    if (outcome.kind === "refused") throw outcome.error;
    const { place, request } = this.#write;
    // The sender of a command needs its result, and not the whole value. Linked clusters do need the value.
    const isCommand =
      request.condition.kind === "command" && place.bucket.properties.links.length === 0;
    return {
      context: outcome.context,
      state: outcome.answer,
      acks: plan.quorums.counts(),
      session: this.#here.shared.sessions.afterWrite(request.session, place, outcome.record),
      isReplay: outcome.kind === "replayed",
      result: outcome.result,
      record: isCommand ? EMPTY_BYTES : this.#sent,
      nowMs: this.#nowMs,
    };
  }
}

function hasVersion(outcome: MintOutcome): outcome is MintOutcome & Version {
  return outcome.kind === "minted" || outcome.kind === "replayed";
}
