/**
 * Coordinates one client write on this node, which `choose-coordinator.ts` has chosen for it:
 *
 *   decide   assign the version, and apply it to the log and the memtable
 *   send     write the frames for the other replicas, after all writes of the turn are applied
 *   count    respond at W (`replication.ts`)
 *
 * A rare wait before the decision is a detour: the write leaves its stage, and continues alone when the wait is over.
 *
 * Invariant: nothing is sent before the version is assigned, so every failure until then is certain and is HTTP 503.
 * Afterwards, it is HTTP 504.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { HutchError } from "../../../base/errors.ts";
import { type Waiter, detour } from "../../../base/waiter.ts";
import { decodeChange, takesAway } from "../../../causality/change.ts";
import { dependsOnStored } from "../../../quorum/operation.ts";
import type { Decision, SharedBatch, SharedBatches } from "../../local/replica/shared-batch.ts";
import { overloaded, unavailable } from "../request/errors.ts";
import type { Coordination } from "./coordination.ts";
import type { FallbackActor } from "./fallback-actor.ts";
import { idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
  inTime,
} from "../request/pending-write.ts";
import { MERGING_FORMAT } from "../../local/replica/merging-format.ts";
import type { MintOutcome } from "../../local/replica/replica.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { ReadBeforeWrite } from "./read-before-write.ts";
import { Replication } from "./replication.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import { isRemembered, isTakenAsNew, recallElsewhere } from "./recall-attempt.ts";
import { hintKey } from "../../local/hints/hint-format.ts";
import { purposeOfRequest } from "../../local/node/disk-reserve.ts";

type NotRefused = Exclude<MintOutcome, { readonly kind: "refused" }>;

export class WriteCoordination {
  readonly shared: Coordination;
  readonly fallbackActor: FallbackActor;
  readonly readFirst: ReadBeforeWrite;

  constructor(shared: Coordination, fallbackActor: FallbackActor) {
    this.shared = shared;
    this.fallbackActor = fallbackActor;
    this.readFirst = new ReadBeforeWrite(shared);
  }

  coordinate(write: PendingWrite, set: ReplicaSet, waiter: Waiter<CoordinatedWrite>): void {
    this.shared.node.deciding.add(new LocalWrite(this, write, set, waiter));
  }
}

/** A write at its coordinator. It waits for its own replication. */
class LocalWrite implements Decision, Waiter<void> {
  readonly #here: WriteCoordination;
  readonly #node: LocalNode;
  readonly #write: PendingWrite;
  readonly #set: ReplicaSet;
  readonly #waiter: Waiter<CoordinatedWrite>;
  readonly #wasAside: boolean;
  /** The number of checks of `#nextWait` that are done. */
  #checked = 0;
  /** The last three are set by the decision. */
  #replication: Replication | undefined = undefined;
  #outcome: MintOutcome | undefined = undefined;
  #nowMs = 0;

  constructor(
    here: WriteCoordination,
    write: PendingWrite,
    set: ReplicaSet,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    this.#here = here;
    this.#node = here.shared.node;
    this.#write = write;
    this.#set = set;
    this.#waiter = waiter;
    this.#wasAside = this.#node.aside.has(set.view.self);
  }

  /** A refusal ends only this write, and leaves the others of its turn alone. */
  decide(batches: SharedBatches): void {
    const { place, request } = this.#write;
    try {
      const shared = batches.before(place, request.value.length);
      const wait = this.#nextWait();
      if (wait === undefined) this.#mint(shared);
      else this.#resumeAfter(wait);
    } catch (thrown) {
      this.#waiter.reject(thrown);
    }
  }

  #resumeAfter(wait: Promise<unknown>): void {
    detour(wait, this.#waiter, () => this.#node.deciding.runNow(this));
  }

  /** The next thing to wait for; `undefined` if the version can be assigned now. */
  #nextWait(): Promise<unknown> | undefined {
    for (;;) {
      let wait: Promise<unknown> | undefined;
      switch (this.#checked++) {
        case 0:
          wait = this.#inTime(this.#whenCached());
          break;
        case 1:
          wait = this.#whenAdmitted();
          break;
        case 2:
          wait = this.#inTime(this.#whenReturned());
          break;
        case 3:
          wait = this.#inTime(this.#whenChangeable());
          break;
        case 4:
          wait = this.#whenOthersAsked();
          break;
        default:
          return this.#whenNext();
      }
      if (wait !== undefined) return wait;
    }
  }

  #inTime(wait: Promise<void> | undefined): Promise<void> | undefined {
    return wait && inTime(this.#node, wait, this.#write);
  }

  /** A write reads its key, its idempotency entry, and the hints that it adds to. */
  #whenCached(): Promise<void> | undefined {
    const { store, hints } = this.#node;
    if (!store.cold.shouldAsk()) return undefined;
    const { internalKey } = this.#write.place;
    const { idempotencyKey } = this.#write.request;
    const set = this.#set;
    const keys = set.hasSelf ? [internalKey] : [internalKey, ...hints.keysOf(internalKey)];
    if (idempotencyKey !== "") keys.push(idempotencyKeyOf(internalKey, idempotencyKey));
    for (const replica of set.primaries)
      if (set.isReplicaDown(replica)) keys.push(hintKey(replica.node, internalKey));
    return store.cold.whenCached(keys);
  }

  /** Back-pressure; nothing has been written when it fails. */
  #whenAdmitted(): Promise<void> | undefined {
    const pause = admitted(this.#node.store, purposeOfRequest(this.#write.request));
    return pause && this.#pauseFor(pause);
  }

  async #pauseFor(pause: Promise<void>): Promise<void> {
    const { clock, deadlines } = this.#node;
    const { request, deadlineMonoMs } = this.#write;
    const startedMs = clock.monoMs();
    await deadlines.within(pause, deadlineMonoMs, overloaded);
    request.waits?.waited("admission", clock.monoMs() - startedMs, "");
  }

  #whenReturned(): Promise<void> | undefined {
    const { aside, id } = this.#node;
    return dependsOnStored(this.#write.request) ? aside.untilReturned(id) : undefined;
  }

  /** Raises the store's format for CRDTs. A fallback node cannot remove parts, because it does not know the state. */
  #whenChangeable(): Promise<void> | undefined {
    const { kind, value } = this.#write.request;
    if (kind !== "patch") return undefined;
    if (!this.#set.hasSelf && takesAway(decodeChange(value))) throw this.#unavailable();
    const { store } = this.#node;
    return store.format < MERGING_FORMAT ? store.raiseFormat(MERGING_FORMAT) : undefined;
  }

  /** Other replicas may know an earlier attempt of the write, or a state on which it depends. */
  #whenOthersAsked(): Promise<void> | undefined {
    const { holders, hasSelf } = this.#set;
    if (holders.length === 1) return undefined;
    const { request } = this.#write;
    const mustRead = hasSelf && this.#here.readFirst.isNeeded(this.#write);
    const isNew = hasSelf && !mustRead && isTakenAsNew(this.#node, request);
    const mustRecall = request.idempotencyKey !== "" && !isNew;
    return mustRecall || mustRead ? this.#askOthers(mustRecall, mustRead) : undefined;
  }

  async #askOthers(mustRecall: boolean, mustRead: boolean): Promise<void> {
    if (mustRecall) await recallElsewhere(this.#node, this.#write, this.#set);
    if (mustRead || this.#isRetriedChange()) await this.#here.readFirst.read(this.#write);
  }

  /** The idempotency entry may have arrived without the PATCH itself, and the response has to include its effect. */
  #isRetriedChange(): boolean {
    const { request, place } = this.#write;
    if (!this.#set.hasSelf || request.kind !== "patch" || request.idempotencyKey === "")
      return false;
    return isRemembered(this.#node, idempotencyKeyOf(place.internalKey, request.idempotencyKey));
  }

  /** Other writes may use up a fallback node's lease of actors, or the turn's time, so these checks are repeated. */
  #whenNext(): Promise<unknown> | undefined {
    const lease = this.#set.hasSelf ? undefined : this.#here.fallbackActor.prepare();
    if (lease !== undefined) return this.#inTime(lease);
    const node = this.#node;
    return node.mustYield(this.#write.request) ? node.turnWork.next(this.#write) : undefined;
  }

  #mint(shared: SharedBatch | undefined): void {
    const { clock, aside, trusted, replica } = this.#node;
    const { place, request, mintByMonoMs, mintByWallMs } = this.#write;
    const set = this.#set;
    // Nothing has been sent yet, and another coordinator may have the write by now.
    if (clock.monoMs() >= mintByMonoMs || clock.wallMs() > mintByWallMs) throw this.#unavailable();
    if (set.holders.length > 1 && !mayBeMintedTwice(request))
      aside.expectLeaseKept(set.view.self, request, this.#wasAside);
    assert(
      set.hasSelf || request.consistency.isSloppy,
      "only a sloppy write has a fallback coordinator",
    );
    const replication = new Replication(this.#node, set, this.#write, this);
    if (!set.hasSelf) this.#standIn(replication);
    // Hints may be refused, and are accounted for by their batch.
    else if (replication.ownHints.length === 0) replication.shared = shared;
    this.#replication = replication;
    this.#nowMs = trusted.nowMsForWrite();
    try {
      this.#outcome = replica.mint(place, request, this.#nowMs, replication);
    } catch (thrown) {
      replication.takenBack();
      throw thrown;
    }
  }

  #standIn(replication: Replication): void {
    const held = this.#node.hints.read(this.#write.place.internalKey);
    replication.actor = this.#here.fallbackActor.take();
    replication.before = held === undefined ? [] : held.record;
  }

  /** Starts the replication, which then continues independently. It does nothing for a write without a decision. */
  send(): void {
    const outcome = this.#outcome;
    if (outcome === undefined) return;
    if (outcome.kind === "refused" || outcome.kind === "unchanged")
      return this.#respondWhen(outcome.durable);
    const replication = this.#replication!;
    const isReplay = outcome.kind === "replayed";
    const refusal = isReplay ? undefined : replication.shared?.refusal;
    if (refusal !== undefined) return this.#waiter.reject(refusal);
    if (this.#hasIdempotencyKey) this.#node.aside.beginReplicating();
    replication.record = isReplay ? encodeState(outcome.record) : outcome.encoded;
    replication.start(outcome.side, isReplay);
    replication.storing(isReplay ? this.#keepAgain(replication, outcome) : outcome.durable);
    replication.arm();
  }

  get #hasIdempotencyKey(): boolean {
    return this.#write.request.idempotencyKey !== "";
  }

  /**
   * Stores a replayed write again. Its idempotency entry may have arrived without the write itself, and replicas that
   * were up then may be down now, so a replay acknowledges only a state that is certainly stored here.
   */
  async #keepAgain(replication: Replication, { record, durable }: NotRefused): Promise<void> {
    const hints = replication.keepOwnHints();
    if (replication.isOwner) await this.#node.replica.merge(this.#write.place, record);
    else if ((await hints) === 0) throw this.#unavailable();
    await durable;
  }

  resolve(): void {
    if (this.#hasIdempotencyKey) this.#node.aside.endReplicating(true);
    this.#respond();
  }

  reject(thrown: unknown): void {
    if (this.#hasIdempotencyKey) this.#node.aside.endReplicating(false);
    this.#waiter.reject(thrown);
  }

  /** A write that has changed nothing responds when the state that it has read is durable. */
  #respondWhen(durable: Promise<void> | undefined): void {
    const wait = this.#inTime(durable);
    if (wait === undefined) this.#respond();
    else detour(wait, this.#waiter, () => this.#respond());
  }

  #respond(): void {
    let written: CoordinatedWrite;
    try {
      written = this.#result(this.#outcome!, this.#replication!);
    } catch (thrown) {
      return this.#waiter.reject(thrown);
    }
    this.#waiter.resolve(written);
  }

  #result(outcome: MintOutcome, replication: Replication): CoordinatedWrite {
    if (outcome.kind === "refused") throw outcome.error;
    const { place, request } = this.#write;
    // The sender of a command needs its result, and not the whole value. Linked clusters do need the value.
    const isCommand =
      request.condition.kind === "command" && place.bucket.properties.links.length === 0;
    return {
      context: outcome.context,
      state: outcome.answer,
      acks: replication.quorums.counts(),
      session: this.#here.shared.sessions.afterWrite(request.session, place, outcome.record),
      isReplay: outcome.kind === "replayed",
      result: outcome.result,
      record: isCommand ? EMPTY_BYTES : replication.record,
      nowMs: this.#nowMs,
    };
  }

  #unavailable(): HutchError {
    return unavailable("write", 0, this.#write.request.consistency.w);
  }
}
