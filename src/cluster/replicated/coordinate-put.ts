/**
 * Coordinates one client write on this node, which `choose-coordinator.ts` has chosen for it:
 *
 *   read a quorum if the write depends on it -> assign the version -> replicate -> respond at W
 *
 * Invariant: nothing is sent before the version is assigned, so every failure until then is certain and is HTTP 503.
 * Afterwards, it is HTTP 504.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { decodeChange, takesAway } from "../../causality/change.ts";
import { type Dots, satisfies, seenOf } from "../../causality/session-token.ts";
import { type Record, decodeRecord } from "../../causality/record.ts";
import { knowsAll } from "../../causality/siblings.ts";
import { type WriteRequest, dependsOnStored } from "../../quorum/operation.ts";
import { quorumOf } from "../../quorum/parse-consistency.ts";
import { overloaded, unavailable } from "../request/errors.ts";
import type { Coordination } from "./coordination.ts";
import { ReadOperation } from "./coordinate-get.ts";
import type { FallbackActor } from "./fallback-actor.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { idempotencyKeyOf } from "../replica/idempotency.ts";
import { encodeState } from "../replica/join-states.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
} from "../request/pending-write.ts";
import { MERGING_FORMAT } from "../replica/merging-format.ts";
import { isRefusal, isSuspectState } from "../replica/replica-rules.ts";
import type { MintOutcome } from "../replica/replica.ts";
import type { ReplicaSet } from "../view/replica-set.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import { Replication } from "./replication.ts";
import type { LocalNode } from "../node/local-node.ts";
import { admitted } from "../node/take-state.ts";
import { isRemembered, isTakenAsNew, recallElsewhere } from "./recall-attempt.ts";
import { hintKey } from "../hints/hint-format.ts";

type NotRefused = Exclude<MintOutcome, { readonly kind: "refused" }>;

export class WriteCoordination {
  private readonly shared: Coordination;
  private readonly node: LocalNode;
  private readonly fallbackActor: FallbackActor;

  constructor(shared: Coordination, fallbackActor: FallbackActor) {
    this.shared = shared;
    this.node = shared.node;
    this.fallbackActor = fallbackActor;
  }

  async coordinate(write: PendingWrite, set: ReplicaSet): Promise<CoordinatedWrite> {
    const { request, place, deadlineMonoMs } = write;
    const isOwner = set.isOwner(set.view.self);
    const purpose = request.kind === "delete" ? "delete" : "put";
    const { aside } = this.node;
    const wasAside = aside.has(set.view.self);
    const fetching = this.whenCached(write, set, isOwner);
    if (fetching !== undefined) await this.inTime(fetching, write);
    const pause = admitted(this.node.store, purpose);
    if (pause !== undefined) await this.waitFor(pause, write);
    const returning = dependsOnStored(request) ? aside.untilReturned(set.view.self) : undefined;
    if (returning !== undefined) await this.inTime(returning, write);
    if (request.kind === "patch") await this.prepareChange(write, isOwner);
    // With only the local replica, no other node can know more.
    if (set.holders.length > 1) {
      const mustRead = isOwner && this.mustReadFirst(write);
      const isNew = isOwner && !mustRead && isTakenAsNew(this.node, request);
      if (request.idempotencyKey !== "" && !isNew) await recallElsewhere(this.node, write, set);
      if (mustRead || (isOwner && this.isRetriedChange(write))) await this.readFirst(write);
    }
    if (!isOwner) await this.leaseActor(write);
    while (this.node.mustYield(request)) await this.node.turnWork.next(write);
    // Nothing has been sent yet, and another coordinator may have the write by now.
    const { clock } = this.node;
    if (clock.monoMs() >= write.mintByMonoMs || clock.wallMs() > write.mintByWallMs)
      throw unavailable("write", 0, request.consistency.w);
    if (set.holders.length > 1 && !mayBeMintedTwice(request))
      aside.expectLeaseKept(set.view.self, request, wasAside);
    assert(
      isOwner || request.consistency.isSloppy,
      "only a sloppy write has a fallback coordinator",
    );
    const replication = new Replication(this.shared, set, place, request, deadlineMonoMs);
    if (!isOwner) this.standIn(replication, place);
    const nowMs = this.node.trusted.nowMsForWrite();
    const outcome = this.mint(place, request, nowMs, replication);
    if (outcome.kind === "minted" || outcome.kind === "replayed") {
      this.replicate(write, replication, outcome);
      await (request.idempotencyKey === ""
        ? replication.done
        : aside.notingDoubt(replication.done));
    } else if (outcome.durable !== undefined) await this.inTime(outcome.durable, write);
    if (outcome.kind === "refused") throw outcome.error;
    return this.result(write, outcome, replication, nowMs);
  }

  /** A write reads its key, its idempotency entry, and the hints that it adds to. */
  private whenCached(
    { place: { internalKey }, request }: PendingWrite,
    set: ReplicaSet,
    isOwner: boolean,
  ): Promise<void> | undefined {
    let others: Uint8Array[] | undefined;
    if (request.idempotencyKey !== "")
      others = [idempotencyKeyOf(internalKey, request.idempotencyKey)];
    for (const holder of set.holders)
      if (holder !== set.view.self && set.isDown(holder))
        (others ??= []).push(hintKey(holder, internalKey));
    return this.node.whenCached(internalKey, !isOwner, others);
  }

  private mint(
    place: KeyPlace,
    request: WriteRequest,
    nowMs: number,
    replication: Replication,
  ): MintOutcome {
    try {
      return this.node.replica.mint(place, request, nowMs, replication);
    } catch (thrown) {
      replication.takenBack();
      throw thrown;
    }
  }

  /** Raises the store's format for CRDTs. A fallback node cannot remove parts, because it does not know the state. */
  private async prepareChange(write: PendingWrite, isOwner: boolean): Promise<void> {
    const { request } = write;
    if (!isOwner && takesAway(decodeChange(request.value)))
      throw unavailable("write", 0, request.consistency.w);
    const { store } = this.node;
    if (store.format < MERGING_FORMAT) await this.inTime(store.raiseFormat(MERGING_FORMAT), write);
  }

  /** The idempotency entry may have arrived without the PATCH itself, and the response has to include its effect. */
  private isRetriedChange({ request, place }: PendingWrite): boolean {
    if (request.kind !== "patch" || request.idempotencyKey === "") return false;
    return isRemembered(this.node, idempotencyKeyOf(place.internalKey, request.idempotencyKey));
  }

  /** Other writes that waited for the same lease may have used it up, so the check is repeated. */
  private async leaseActor(write: PendingWrite): Promise<void> {
    const { fallbackActor } = this;
    for (let lease = fallbackActor.prepare(); lease; lease = fallbackActor.prepare())
      await this.inTime(lease, write);
  }

  /**
   * Bounds a wait for the disk before anything is written, so that a slow disk does not hold the client past its
   * deadline.
   */
  inTime<T>(promise: Promise<T>, { request, deadlineMonoMs }: PendingWrite): Promise<T> {
    const late = (): HutchError => unavailable("write", 0, request.consistency.w);
    return this.node.deadlines.within(promise, deadlineMonoMs, late);
  }

  /** Starts the replication, which then continues independently. */
  private replicate(write: PendingWrite, replication: Replication, outcome: NotRefused): void {
    const isReplay = outcome.kind === "replayed";
    // A replay has added nothing to a batch.
    if (isReplay) replication.record = encodeState(outcome.record);
    replication.start(outcome.side, isReplay);
    replication.storing(isReplay ? this.keepAgain(write, replication, outcome) : outcome.durable);
    replication.arm();
  }

  private standIn(replication: Replication, { internalKey }: KeyPlace): void {
    const held = this.node.hints.read(internalKey);
    replication.actor = this.fallbackActor.take();
    replication.before = held === undefined ? [] : held.record;
  }

  /**
   * Stores a replayed write again. Its idempotency entry may have arrived without the write itself, and replicas that
   * were up then may be down now, so a replay acknowledges only a state that is certainly stored here.
   */
  private async keepAgain(
    { place, request }: PendingWrite,
    replication: Replication,
    { record, durable }: NotRefused,
  ): Promise<void> {
    const hints = replication.keepOwnHints();
    if (replication.isOwner) await this.node.replica.merge(place, record);
    else if ((await hints) === 0) throw unavailable("write", 0, request.consistency.w);
    await durable;
  }

  private result(
    { place, request }: PendingWrite,
    { answer, context, record, kind, result }: NotRefused,
    replication: Replication,
    nowMs: number,
  ): CoordinatedWrite {
    // The sender of a command needs its result, and not the whole value. Linked clusters do need the value.
    const isCommand =
      request.condition.kind === "command" && place.bucket.properties.links.length === 0;
    return {
      context,
      state: answer,
      acks: replication.quorums.counts(),
      session: this.shared.sessions.afterWrite(request.session, place, record),
      isReplay: kind === "replayed",
      result,
      record: isCommand ? EMPTY_BYTES : replication.record,
      nowMs,
    };
  }

  /** Back-pressure; nothing has been written when it throws. */
  private async waitFor(
    pause: Promise<void>,
    { request, deadlineMonoMs }: PendingWrite,
  ): Promise<void> {
    const { clock, deadlines } = this.node;
    const startedMs = clock.monoMs();
    await deadlines.within(pause, deadlineMonoMs, overloaded);
    request.waits?.waited("admission", clock.monoMs() - startedMs, "");
  }

  /**
   * Decides whether the write needs a quorum read first. A condition is evaluated against a quorum, and a delete
   * without a context deletes the values that a quorum holds. Neither a session's earlier writes nor the single dots of
   * the context may become siblings of this write.
   */
  private mustReadFirst(write: PendingWrite): boolean {
    const { request, place } = write;
    if (dependsOnStored(request)) return true;
    if (request.context === "" && isTakingAway(request)) return true;
    if (request.session === "" && request.context === "") return false;
    const { store, tokens } = this.node;
    const seen = this.seenBefore(write);
    // A memo records the totals of the counters that a write removes (`causality/memos.ts`). If the key may have
    // counters, the local replica therefore has to hold everything that the context covers.
    const hasCounts = store.format >= MERGING_FORMAT && request.context !== "";
    const counts = hasCounts ? tokens.decode(place.fingerprint, request.context).entries : [];
    const dots = [...seen, ...counts];
    return dots.length > 0 && !satisfies(this.held(place), dots);
  }

  /** The local replica's state. Its values are views, valid until the next `await`. */
  private held(place: KeyPlace): Record {
    const stored = this.node.replica.read(place);
    return stored === undefined ? [] : decodeStored(stored.value);
  }

  /**
   * The dots that the write must know. The vector of a context is applied with the write, but its single dots can be
   * replaced only if they are stored here.
   */
  private seenBefore({ request: { session, context }, place }: PendingWrite): Dots {
    const { sessions } = this.shared;
    const seen = session === "" ? [] : seenOf(sessions.decode(session), place)?.dots;
    const named = context === "" ? [] : this.node.tokens.decode(place.fingerprint, context).dots;
    return [...(seen ?? []), ...named];
  }

  /** Merges the state of a quorum into the local replica, so that the write is decided on both. */
  private async readFirst(write: PendingWrite): Promise<void> {
    const value = await this.readQuorum(write);
    if (value !== undefined) await this.join(write, value);
  }

  /** Conditions and strict deletes require the quorum. Other deletes continue with the replicas that were reached. */
  private async readQuorum(write: PendingWrite): Promise<Uint8Array | undefined> {
    const { place, request, deadlineMonoMs } = write;
    const { n, isSloppy } = request.consistency;
    const r = quorumOf(n);
    const pr = isSloppy && !dependsOnStored(request) ? 0 : r;
    const consistency = { ...request.consistency, r, pr, level: "" } as const;
    const { timeoutMs, trace, waits } = request;
    const dots = this.seenBefore(write);
    const outlivedHlc = pr === r ? this.shared.sessions.outlivedHlc() : 0;
    const isSatisfied = (record: Record): boolean => satisfies(record, dots, outlivedHlc);
    const options = { consistency, deadlineMonoMs, timeoutMs, isSatisfied, trace, waits };
    try {
      return (await new ReadOperation(this.shared, place, options).run()).value;
    } catch (thrown) {
      const needsQuorum = dependsOnStored(request) || (!isSloppy && request.consistency.w >= r);
      if (needsQuorum || !(thrown instanceof HutchError)) throw thrown;
      return undefined;
    }
  }

  /**
   * No version may be assigned before this settles. A new local dot would imply that this replica had seen `value`, and
   * the others would drop it.
   */
  private async join(write: PendingWrite, value: Uint8Array): Promise<void> {
    const { place, request } = write;
    const shown = decodeRecord(value);
    const options = { encoded: value, isFromPeer: true };
    const merging = this.node.replica.mergeAhead(place, shown, options);
    try {
      const { durable } = await this.inTime(merging, write);
      durable?.catch(() => undefined); // the write itself follows it in the log
    } catch (thrown) {
      if (mayGoOnWithout(thrown, request)) return;
      throw thrown;
    }
    // A replica may know a version that has replaced it, and that has not arrived here yet.
    if (dependsOnStored(request) && !knowsAll(this.held(place), shown))
      throw unavailable("write", 0, request.consistency.w);
  }
}

/**
 * True for a delete, or a PATCH that removes something. Without a context, these remove the state that a quorum holds.
 */
function isTakingAway({ kind, value }: WriteRequest): boolean {
  return kind === "delete" || (kind === "patch" && takesAway(decodeChange(value)));
}

/** True if a write may be decided without the state from its quorum read, which `thrown` has kept from being merged. */
function mayGoOnWithout(thrown: unknown, request: WriteRequest): boolean {
  // A quorum of the replicas lacks the state and none vouches for it, so it is quarantined.
  if (isSuspectState(thrown)) return true;
  // A temporary or local error does not justify leaving values behind that a delete should remove.
  return thrown instanceof HutchError && !dependsOnStored(request) && !isRefusal(thrown);
}
