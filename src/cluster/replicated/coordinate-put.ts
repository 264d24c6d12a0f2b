/**
 * Coordinates one client write, from the node that received it to its replicas. The code calls the coordinator, which
 * assigns the version, the minter.
 *
 *   coordinator   for a write without a context: the first serving replica in ring order
 *                 with a context: this node if it is a serving replica, and otherwise the first
 *                 if no replica is reachable and the level is sloppy: the first healthy fallback node
 *   another node  forward the whole write; that node coordinates it and never forwards it (at-most-once versioning)
 *   this node     read a quorum if the write depends on it -> assign the version -> replicate -> respond at W
 *
 * A coordinator that has certainly not stored the write is skipped, even if it is this node. A forwarded write whose
 * coordinator fails goes to the next one, because two versions of one write hold equal values, which readers see as
 * one. A conditional write is not retried, because its condition could fail on its own first attempt. Neither is a
 * PATCH, which would be applied twice.
 *
 * A Redis command does not skip a coordinator that other nodes consider alive, because two coordinators would return
 * the same counts.
 *
 * A replica that stands aside (docs/decisions/slow-nodes.md) passes a write on. If no other replica accepts it, the
 * first of those in ring order has to coordinate it.
 *
 * Until something has been sent, a failure is certain and is HTTP 503. Afterwards, it is HTTP 504.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { decodeChange, takesAway } from "../../causality/change.ts";
import { type Dots, satisfies, seenOf } from "../../causality/session-token.ts";
import { type Record, decodeRecord } from "../../causality/record.ts";
import { knowsAll } from "../../causality/siblings.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../quorum/operation.ts";
import { neededOf, quorumOf } from "../../quorum/parse-consistency.ts";
import { overloaded, unavailable } from "../request/errors.ts";
import type { Coordination } from "./coordination.ts";
import { ReadOperation } from "./coordinate-get.ts";
import type { FallbackActor } from "./fallback-actor.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { idempotencyKeyOf } from "../replica/idempotency.ts";
import { encodeState } from "../replica/join-states.ts";
import { WriteForwarding, lateForward } from "../request/forward-write.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
} from "../request/pending-write.ts";
import { PeerError } from "../peers/peer-messages.ts";
import { MERGING_VERSION } from "../peers/peer-protocol.ts";
import { MERGING_FORMAT } from "../replica/merging-format.ts";
import { isRefusal, isSuspectState } from "../replica/replica-rules.ts";
import type { MintOutcome } from "../replica/replica.ts";
import { ReplicaSet } from "../view/replica-set.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import { Replication } from "./replication.ts";
import type { LocalNode } from "../node/local-node.ts";
import { expectMembers } from "../node/member-versions.ts";
import { admitted } from "../node/take-state.ts";
import type { StandAside } from "../peers/stand-aside.ts";
import { asRetry, isRemembered, isTakenAsNew, recallElsewhere } from "./recall-attempt.ts";
import { hintKey } from "../hints/hint-format.ts";

/** A write is offered to at most this many coordinators. */
const MINTERS_MAX = 3;

type NotRefused = Exclude<MintOutcome, { readonly kind: "refused" }>;

export class WriteCoordination {
  private readonly shared: Coordination;
  private readonly node: LocalNode;
  private readonly fallbackActor: FallbackActor;
  private readonly forwarding: WriteForwarding;

  constructor(shared: Coordination, fallbackActor: FallbackActor) {
    this.shared = shared;
    this.node = shared.node;
    this.fallbackActor = fallbackActor;
    this.forwarding = new WriteForwarding(shared.node);
  }

  /** Handles a write that this node has received from a client. */
  async write(client: PendingWrite): Promise<CoordinatedWrite> {
    let write = withQuorumOfOwners(client);
    const { aside } = this.node;
    if (aside.draining !== undefined && dependsOnStored(write.request))
      await this.inTime(aside.draining, write);
    const set = new ReplicaSet(this.node.view, this.node.peers, write.place);
    this.refuseHopeless(set, write.request);
    const { request } = write;
    // From the first CRDT value on, nodes of older versions are not admitted.
    if (request.kind === "patch" && this.node.store.format < MERGING_FORMAT)
      await expectMembers(this.node, MERGING_VERSION, "change the key");
    const isCommand = request.condition.kind === "command";
    const minters = isCommand ? commandMinters(set, aside) : this.mintersOf(set, request);
    const attempts = Math.min(minters.length, MINTERS_MAX);
    let refusal: HutchError | undefined;
    let doubt: HutchError | undefined;
    let passing: NodeId[] | undefined;
    for (let attempt = 0; attempt < attempts; attempt++) {
      const node = minters[attempt]!;
      const isLast = attempt + 1 === attempts;
      const leftMs = write.deadlineMonoMs - this.node.clock.monoMs();
      if (leftMs <= 0) break;
      try {
        if (node !== set.view.self)
          return await this.forwarding.forward(write, node, leftMs, isLast);
        return await (this.isPassingOn(set) ? this.passOn(write) : this.coordinateHere(write, set));
      } catch (thrown) {
        if (thrown instanceof PeerError) {
          if (thrown.outcome === "not-sent") {
            if (isCommand && set.isAliveForOthers(node)) throw minterUnreachable(set, node);
            continue;
          }
          doubt ??= lateForward(set, node, request);
        } else if (isPassedOn(thrown)) (passing ??= []).push(node);
        else if (isRefusal(thrown)) refusal = isHealing(thrown, set) ? refusal : thrown;
        else if (doubt === undefined || !isSiblingLimit(thrown)) throw thrown;
        if (doubt !== undefined && !mayBeMintedTwice(request)) break;
        write = asRetry(write);
      }
    }
    const lastResort = set.owners.find((node) => passing?.includes(node));
    // Once a node may have stored the write, a refusal by another node does not make the outcome certain.
    if (lastResort !== undefined && (doubt === undefined || mayBeMintedTwice(request)))
      return this.insist(write, set, lastResort).catch((thrown) => Promise.reject(doubt ?? thrown));
    throw doubt ?? refusal ?? unavailable("write", 0, request.consistency.w);
  }

  private async insist(
    write: PendingWrite,
    set: ReplicaSet,
    node: NodeId,
  ): Promise<CoordinatedWrite> {
    const { request } = write;
    const leftMs = write.deadlineMonoMs - this.node.clock.monoMs();
    if (leftMs <= 0) throw unavailable("write", 0, request.consistency.w);
    if (node === set.view.self) return this.coordinateHere(write, set);
    try {
      return await this.forwarding.forward({ ...write, isLastResort: true }, node, leftMs, true);
    } catch (thrown) {
      if (!(thrown instanceof PeerError)) throw thrown;
      throw thrown.outcome === "not-sent"
        ? unavailable("write", 0, request.consistency.w)
        : lateForward(set, node, request);
    }
  }

  /** Coordinates a write that another node has forwarded. Throws if this node must not coordinate it. */
  coordinate(forwarded: PendingWrite): Promise<CoordinatedWrite> {
    const write = withQuorumOfOwners(forwarded);
    const set = new ReplicaSet(this.node.view, this.node.peers, write.place);
    const { self } = set.view;
    const isMinter = set.isOwner(self)
      ? set.view.isServing(self)
      : write.request.consistency.isSloppy && set.minters().length === 0;
    if (!isMinter) throw unavailable("write", 0, write.request.consistency.w);
    if (write.isLastResort !== true && this.isPassingOn(set)) return this.passOn(write);
    this.refuseHopeless(set, write.request);
    return this.coordinateHere(write, set);
  }

  private isPassingOn(set: ReplicaSet): boolean {
    const { aside, id } = this.node;
    return aside.has(id) && (set.minters(aside)[0] ?? id) !== id;
  }

  /**
   * The sender goes to the next replica, which must not assign a version before this node's earlier writes have ended.
   */
  private async passOn(write: PendingWrite): Promise<never> {
    const { draining } = this.node.aside;
    if (draining !== undefined && dependsOnStored(write.request))
      await this.inTime(draining, write);
    throw standingAside();
  }

  private refuseHopeless(set: ReplicaSet, { consistency }: WriteRequest): void {
    for (let at = 0; at < set.ownerSets.length; at++) {
      const owners = set.ownerSets[at]!;
      const { all, primary } = set.countPossible(consistency.isSloppy, owners);
      const { w, pw } = neededOf(consistency, owners.length, at === 0);
      if (all < w || primary < pw) throw unavailable("write", all, w);
    }
  }

  private mintersOf(set: ReplicaSet, request: WriteRequest): NodeId[] {
    const { self } = set.view;
    const { aside } = this.node;
    let minters = set.minters(aside);
    if (request.context !== "" && minters.includes(self) && !aside.has(self))
      minters = [self, ...minters.filter((node) => node !== self)];
    if (minters.length === 0 && request.consistency.isSloppy) minters.push(...set.fallbacks());
    return minters;
  }

  private async coordinateHere(write: PendingWrite, set: ReplicaSet): Promise<CoordinatedWrite> {
    const { request, place, deadlineMonoMs } = write;
    const isOwner = set.isOwner(set.view.self);
    const purpose = request.kind === "delete" ? "delete" : "put";
    const wasAside = this.node.aside.has(set.view.self);
    const fetching = this.whenCached(write, set, isOwner);
    if (fetching !== undefined) await this.inTime(fetching, write);
    const pause = admitted(this.node.store, purpose);
    if (pause !== undefined) await this.waitFor(pause, write);
    const returning = dependsOnStored(request)
      ? this.node.aside.untilReturned(set.view.self)
      : undefined;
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
    if (set.holders.length > 1) this.keepPromises(request, wasAside);
    const replication = new Replication(this.shared, set, place, request, deadlineMonoMs);
    if (!isOwner) this.standIn(replication, place);
    const nowMs = this.node.trusted.nowMsForWrite();
    const outcome = this.mint(place, request, nowMs, replication);
    if (outcome.kind === "minted" || outcome.kind === "replayed") {
      this.replicate(write, replication, outcome);
      await (request.idempotencyKey === "" ? replication.done : this.notingDoubt(replication.done));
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

  /** Throws if coordinating the write would violate the lease that this node has granted. */
  private keepPromises(request: WriteRequest, wasAside: boolean): void {
    const { aside, clock, id } = this.node;
    if (mayBeMintedTwice(request) || !aside.has(id)) return;
    // The write has outlasted the drain, and the next replica may already be coordinating.
    if (!wasAside && aside.draining === undefined && dependsOnStored(request))
      throw standingAside();
    if (request.idempotencyKey === "" || clock.monoMs() >= aside.sparedUntilMs) return;
    // No other replica accepts the write, so further leases do not exempt this node from the lookup of retries.
    if (wasAside) aside.lastDoubtMs = clock.monoMs();
    throw standingAside();
  }

  /** No other replica may know this attempt, so its retry has to ask this node, however slow it is. */
  private async notingDoubt(done: Promise<void>): Promise<void> {
    const { aside, clock } = this.node;
    aside.unsettled++;
    try {
      await done;
    } catch (thrown) {
      aside.lastDoubtMs = clock.monoMs();
      throw thrown;
    } finally {
      aside.unsettled--;
    }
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
  private inTime<T>(promise: Promise<T>, { request, deadlineMonoMs }: PendingWrite): Promise<T> {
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

/** The coordinators as for other writes, except that a replica which only this node cannot reach keeps its position. */
function commandMinters(set: ReplicaSet, aside: StandAside): readonly NodeId[] {
  const minters = set.minters(aside);
  const isFit = (node: NodeId): boolean =>
    !aside.has(node) && (set.isAliveForOthers(node) || set.isReachable(node));
  const first = set.owners.filter((node) => minters.includes(node) && isFit(node));
  return [...new Set([...first, ...minters])];
}

function minterUnreachable({ view }: ReplicaSet, node: NodeId): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot run the command: node "${view.nameOf(node)}" has the key and is up, but this node cannot reach it; ` +
      "use another node, or a strong bucket",
  );
}

/** A conditional write needs a quorum of primary replicas, whatever its level. */
function withQuorumOfOwners(write: PendingWrite): PendingWrite {
  const { request } = write;
  if (!dependsOnStored(request)) return write;
  const { consistency } = request;
  const quorum = quorumOf(consistency.n);
  const w = Math.max(consistency.w, quorum);
  const pw = Math.max(consistency.pw, quorum);
  return { ...write, request: { ...request, consistency: { ...consistency, w, pw } } };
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

/** Corruption on one of several replicas passes, so the client is told to retry, as for a read. */
function isHealing({ code }: HutchError, { owners }: ReplicaSet): boolean {
  return code === "data-corrupt" && owners.length > 1;
}

function standingAside(): HutchError {
  const message = "Cannot take the write: this node is slow, and stands aside";
  return new HutchError("unavailable", message, { data: { standsAside: true } });
}

function isPassedOn(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.data["standsAside"] === true;
}

/** The sibling that exceeds the limit may come from the first attempt of the same write. */
function isSiblingLimit(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "too-many-siblings";
}
