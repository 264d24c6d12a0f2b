/**
 * Replicates one write: it selects the recipients, collects their acknowledgements, and decides when they are enough.
 *
 *   plan     The recipients are the replicas of all active layouts that are up. For each one that is down, the next
 *            healthy fallback node gets a hint. If none is left, or the request is strict, the hint goes into the
 *            write's own local batch.
 *   start    All are sent at once, before the local sync has returned (unique dots).
 *   count    The waiter is told at W, when W is no longer reachable, or at the deadline. Requests in flight continue.
 *
 * A replica that refuses the connection is down whatever gossip says, and a fallback node replaces it at once. A
 * replica that is only slow gets no hint. It is retried while its response is needed, and after that its key is noted
 * and resent later.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/waiter.ts";
import type { Actor } from "../../../causality/actor.ts";
import type { Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { WriteQuorums } from "../../../quorum/write-quorum.ts";
import type { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { isChunkKey } from "../../local/buckets/chunk-bucket.ts";
import type { SharedBatch } from "../../local/replica/shared-batch.ts";
import { unavailable, writeIndeterminate } from "../request/errors.ts";
import type { PendingWrite } from "../request/pending-write.ts";
import {
  type MergeMessage,
  PeerError,
  type PeerReply,
  type PeerRequest,
  type SideEntry,
} from "../../peers/peer-messages.ts";
import { timeoutForBytes } from "../../peers/transfer-time.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import type { MintPlan } from "../../local/replica/replica.ts";
import type { ActingReplica, ReplicaSet } from "../../local/view/replica-set.ts";

/** One recipient of the write, which waits for its acknowledgement. The local disk is one too. */
class Share implements Waiter<PeerReply> {
  readonly replica: ActingReplica;
  /** Doubles with each timeout: a late reply is discarded, so equal attempts would all fail alike. */
  patience = 1;
  readonly #replication: Replication;

  constructor(replication: Replication, replica: ActingReplica) {
    this.replica = replica;
    this.#replication = replication;
  }

  resolve(reply: PeerReply): void {
    if (this.replica.isSelf) this.#replication.storedHere(this.replica);
    else this.#replication.answered(this.replica, reply);
  }

  reject(thrown: unknown): void {
    if (this.replica.isSelf) this.#replication.failedHere(this.replica, thrown);
    else this.#replication.unanswered(this, thrown);
  }
}

export class Replication implements MintPlan, Expiring {
  readonly quorums: WriteQuorums;
  readonly deadlineMonoMs: number;
  slot = -1;
  /** For a fallback node as coordinator: its actor, and the state on which it writes. */
  actor: Actor | undefined = undefined;
  before: Record | undefined = undefined;
  shared: SharedBatch | undefined = undefined;
  /** The record that the other nodes get. This object owns it once it is set. */
  record: Uint8Array = EMPTY_BYTES;
  /** The purpose that the replicas are told. */
  purpose: MergeMessage["purpose"] = "write";
  /** The role in which this node's own copy counts. */
  private own: ActingReplica | undefined = undefined;
  /** The replicas for which this node stores hints itself. */
  readonly ownHints: NodeId[] = [];
  private readonly node: LocalNode;
  private readonly set: ReplicaSet;
  private readonly place: KeyPlace;
  private readonly request: WriteRequest;
  private readonly shares: Share[] = [];
  private readonly waiter: Waiter<void>;
  private side: SideEntry | undefined;
  private isConditional = false;
  /** The message that all replicas are sent. */
  private merging: PeerRequest | undefined;
  private hintsInBatch = 0;
  /** The write's own batch, if it contains hints. */
  private batch: WriteBatch | undefined;
  /**
   * False for chunks, because one large value would use up the space for hints. A missing chunk proves nothing to a
   * reader, so it can wait for anti-entropy.
   */
  private readonly keepsHints: boolean;
  private isSettled = false;
  /** Messages without a reply. One that has timed out counts for ever, as it may still be queued. */
  private unrepliedCount = 0;
  private onReplied: (() => void) | undefined;
  private startedMonoMs = 0;
  /** The node whose acknowledgement came last, and for which the write waited. */
  private lastHeard = "";

  constructor(
    node: LocalNode,
    set: ReplicaSet,
    { place, request, deadlineMonoMs }: Pick<PendingWrite, "place" | "request" | "deadlineMonoMs">,
    waiter: Waiter<void>,
    isStoredHere = true,
  ) {
    this.node = node;
    this.set = set;
    this.place = place;
    this.request = request;
    this.deadlineMonoMs = deadlineMonoMs;
    this.keepsHints = !isChunkKey(place.internalKey);
    this.quorums = new WriteQuorums(request.consistency, set.ownerSets);
    this.waiter = waiter;
    this.plan(isStoredHere);
  }

  private get self(): NodeId {
    return this.set.view.self;
  }

  private plan(isStoredHere: boolean): void {
    const { isSloppy } = this.request.consistency;
    const { set } = this;
    for (const replica of set.primaries) if (replica.isSelf && isStoredHere) this.actAs(replica);
    for (const replica of set.primaries) {
      const { owner } = replica;
      if (replica.isSelf) continue;
      if (!set.isReplicaDown(replica)) this.addShare(replica);
      else if (!this.keepsHints) continue;
      else if (isStoredHere && this.own === undefined) {
        // A coordinating fallback node replaces the first replica that is down, and is not used as a fallback again.
        this.actAs(set.actingFor(owner, this.self));
        this.ownHints.push(owner);
      } else if (!isSloppy || !this.addFallback(owner)) this.ownHints.push(owner);
    }
  }

  private actAs(replica: ActingReplica): void {
    this.own = replica;
    this.quorums.send(replica.name, replica.role, replica.owner);
  }

  private addFallback(owner: NodeId): boolean {
    const node = this.set.nextFallback(this.shares.map(({ replica }) => replica.node));
    if (node === undefined) return false;
    this.addShare(this.set.actingFor(owner, node));
    return true;
  }

  private addShare(replica: ActingReplica): void {
    this.shares.push(new Share(this, replica));
    this.quorums.send(replica.name, replica.role, replica.owner);
  }

  /** Adds this node's own hints to the write's batch. */
  addTo(batch: WriteBatch, encoded: Uint8Array, side: SideEntry | undefined): void {
    const { hints } = this.node;
    const { internalKey } = this.place;
    if (this.ownHints.length > 0) this.batch = batch;
    for (const owner of this.ownHints)
      if (hints.addTo(batch, owner, internalKey, encoded, side) === "added") this.hintsInBatch++;
    // A fallback node has no other copy, so without a hint its acknowledgement would be false.
    if (!this.isOwner && this.hintsInBatch === 0)
      throw unavailable("write", 0, this.request.consistency.w);
  }

  /**
   * Stores the local hints after `start`, if this node makes no batch for the write. Settles with the number that are
   * on disk.
   */
  async keepOwnHints(): Promise<number> {
    const kept = await Promise.all(this.ownHints.map((owner) => this.keepHint(owner)));
    return kept.filter((isKept) => isKept).length;
  }

  /** A fallback node's local hint is its acknowledgement. A replica's local hint is on a node that already counts. */
  get isOwner(): boolean {
    return this.set.hasSelf;
  }

  /**
   * Sends `record` to all recipients of the plan. A replay is sent unconditionally, because its condition has already
   * held once.
   */
  start(side: SideEntry | undefined, isReplay = false): void {
    assert(this.record.length > 0, "a write is sent only with its version");
    this.side = side;
    this.startedMonoMs = this.node.clock.monoMs();
    this.isConditional = dependsOnStored(this.request) && !isReplay;
    for (const share of this.shares) this.send(share, this.startedMonoMs);
  }

  /** The local disk has the write when `durable` settles, or already has it if that is `undefined`. */
  storing(durable: Promise<void> | undefined): void {
    // A fallback node that replaces no replica has no acknowledgement to give, and `durable` rejects.
    const own = this.own ?? this.set.actingFor(this.self, this.self);
    if (durable === undefined) this.storedHere(own);
    else this.node.storing.add(durable, new Share(this, own));
  }

  storedHere({ name, owner }: ActingReplica): void {
    assert(this.isOwner || this.ownHints.length > 0, "a fallback node acknowledges only a hint");
    if (this.isOwner) this.quorums.keepHints(this.hintsInBatch);
    this.lastHeard = this.self;
    this.quorums.acknowledge(name, owner, this.node.config.isDurable);
    this.look();
  }

  /** The local disk has rejected the write, so this node does not acknowledge it. */
  failedHere({ name, owner }: ActingReplica, thrown: unknown): void {
    this.takenBack();
    this.quorums.fail(name, owner, "failed");
    this.look(thrown);
  }

  /** The batch is not in the local log, so the hints that `addTo` added are not held. */
  takenBack(): void {
    if (this.batch !== undefined) this.node.hints.takenBack(this.batch);
  }

  /** Starts to enforce the deadline. Call it after `start`. */
  arm(): void {
    if (!this.isSettled) this.node.deadlines.add(this);
  }

  /** Calls `listener` when every message that was sent has its reply, which may be never. Call it after W. */
  whenAllReplied(listener: () => void): void {
    if (this.unrepliedCount === 0) listener();
    else this.onReplied = listener;
  }

  expire(): void {
    this.giveUp(undefined);
  }

  private send(share: Share, nowMs = this.node.clock.monoMs()): void {
    const { replica, patience } = share;
    const leftMs = this.deadlineMonoMs - nowMs;
    const attemptMs = timeoutForBytes(this.node.config.replicaTimeoutMs, this.record.length);
    const timeoutMs = Math.min(patience * attemptMs, Math.max(1, leftMs));
    this.unrepliedCount++;
    this.node.peers.send(replica.node, this.messageFor(replica), timeoutMs, "replica", share);
  }

  private messageFor({ owner, role }: ActingReplica): PeerRequest {
    const { internalKey } = this.place;
    const { record, side, isConditional } = this;
    const { trace } = this.request;
    if (role === "primary")
      return (this.merging ??= {
        kind: "merge",
        internalKey,
        record,
        purpose: this.purpose,
        isConditional,
        side,
        trace,
      });
    const targetIncarnation = this.set.view.incarnationOf(owner);
    return { kind: "hint", target: owner, targetIncarnation, internalKey, record, side, trace };
  }

  answered(replica: ActingReplica, reply: PeerReply): void {
    if (--this.unrepliedCount === 0) this.onReplied?.();
    if (reply.kind === "stored") {
      this.lastHeard = replica.node;
      this.quorums.acknowledge(replica.name, replica.owner, reply.isDurable);
      this.look();
      return;
    }
    this.quorums.fail(replica.name, replica.owner, "failed");
    const code = reply.kind === "failed" ? reply.code : "internal";
    if (replica.role === "fallback" || CANNOT_TAKE.has(code)) this.fallBackFor(replica.owner);
    else if (code !== "precondition-failed") this.noteLater(replica.owner);
    this.look();
  }

  unanswered(share: Share, thrown: unknown): void {
    const isTimeout = thrown instanceof PeerError && thrown.reason === "timeout";
    const isSilent = thrown instanceof PeerError && MAY_ANSWER_LATER.has(thrown.reason);
    if (isTimeout) share.patience *= 2;
    if (share.replica.role === "primary" && isSilent && this.tryAgainLater(share)) return;
    this.missed(share.replica, isTimeout ? "timeout" : "failed");
  }

  private missed({ name, owner, role }: ActingReplica, result: "timeout" | "failed"): void {
    this.quorums.fail(name, owner, result);
    if (role === "fallback" || this.isDownNow(owner)) this.fallBackFor(owner);
    else this.noteLater(owner);
    this.look();
  }

  /**
   * Retries a silent replica that is not known to be down, for as long as its response is needed. By then it may
   * respond, or be declared down so that a fallback node can replace it. Returns false if it is no longer needed.
   */
  private tryAgainLater(share: Share): boolean {
    const { clock, deadlines } = this.node;
    const nextMs = clock.monoMs() + AGAIN_MS;
    if (this.isSettled || nextMs >= this.deadlineMonoMs || this.isDownNow(share.replica.owner))
      return false;
    deadlines.alarm(nextMs, () => this.tryAgain(share));
    return true;
  }

  private tryAgain(share: Share): void {
    if (!this.isSettled && !this.isDownNow(share.replica.owner)) this.send(share);
    else this.missed(share.replica, "timeout");
  }

  private isDownNow(owner: NodeId): boolean {
    const { peers, view } = this.node;
    return !view.isUp(owner) || peers.isConnectionRefused(owner);
  }

  /** Uses a fallback node or a hint for a replica that turned out to be down after the plan was made. */
  private fallBackFor(owner: NodeId): void {
    if (!this.keepsHints) return;
    if (this.request.consistency.isSloppy && this.addFallback(owner)) {
      this.send(this.shares.at(-1)!);
      return;
    }
    void this.keepHint(owner);
  }

  private async keepHint(owner: NodeId): Promise<boolean> {
    // A hint lives longer than a state from another cluster may be in flight.
    if (this.purpose === "link") return false;
    try {
      await this.node.hints.add(owner, this.place.internalKey, this.record, this.side);
    } catch {
      this.noteLater(owner);
      return false;
    }
    if (this.isOwner) this.quorums.keepHints(1);
    return true;
  }

  private noteLater(owner: NodeId): void {
    const { internalKey } = this.place;
    if (this.keepsHints) this.node.events.unacknowledged.tell({ owner, internalKey });
  }

  private look(cause?: unknown): void {
    if (this.isSettled) return;
    const { state } = this.quorums;
    if (state === "reached") this.settle();
    else if (state === "unreachable") this.giveUp(cause);
  }

  /** @param node the node for which the write has waited until now */
  private endWaiting(node: NodeId): void {
    this.isSettled = true;
    this.node.deadlines.remove(this);
    const { waits } = this.request;
    if (waits === undefined) return;
    const waitedMs = this.node.clock.monoMs() - this.startedMonoMs;
    if (waitedMs < waits.tellingMs) return;
    waits.waited(node === this.self ? "sync" : "replicas", waitedMs, this.set.view.nameOf(node));
  }

  private settle(): void {
    this.endWaiting(this.lastHeard);
    this.waiter.resolve();
  }

  private giveUp(cause: unknown): void {
    if (this.isSettled) return;
    const silent = this.shares.find(({ replica }) => replica.node !== this.lastHeard);
    this.endWaiting(silent?.replica.node ?? this.self);
    // If nothing was sent to other nodes, the result of the local disk is the certain outcome.
    const isCertain = this.shares.length === 0 && isDefinite(cause);
    this.waiter.reject(isCertain ? cause : this.outcomeUnknown(cause));
  }

  private outcomeUnknown(cause: unknown): HutchError {
    const quorum = this.quorums.reported;
    return writeIndeterminate(quorum, quorum.needed.w, this.request.timeoutMs, cause);
  }
}

function isDefinite(cause: unknown): boolean {
  return cause instanceof HutchError && cause.code !== "write-indeterminate";
}

/** `overloaded` means that the local queue for the node is full, which is temporary. */
const MAY_ANSWER_LATER: ReadonlySet<string> = new Set(["timeout", "unreachable", "overloaded"]);
/** The pause before a replica that did not respond is asked again. */
const AGAIN_MS = 100;
/** The errors of a replica that cannot store the write now or soon. A hint keeps the write meanwhile. */
const CANNOT_TAKE: ReadonlySet<string> = new Set(["disk-full", "shutting-down", "not-owner"]);
