/**
 * Replicates one write: it selects the recipients, collects their acknowledgements, and decides when they are enough.
 *
 *   plan     The recipients are the replicas of all active layouts that are up. For each one that is down, the next
 *            healthy fallback node gets a hint. If none is left, or the request is strict, the hint goes into the
 *            write's own local batch.
 *   start    All are sent at once, before the local sync has returned (unique dots).
 *   done     Settles at W, when W is no longer reachable, or at the deadline. Requests in flight continue.
 *
 * A replica that refuses the connection is down whatever gossip says, and a fallback node replaces it at once. A
 * replica that is only slow gets no hint. It is retried while its response is needed, and after that its key is noted
 * and resent later.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Actor } from "../../causality/actor.ts";
import type { Record } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import { type WriteRequest, dependsOnStored } from "../../quorum/operation.ts";
import type { ReplicaRole } from "../../quorum/read-quorum.ts";
import { WriteQuorums } from "../../quorum/write-quorum.ts";
import type { WriteBatch } from "../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { isChunkKey } from "../buckets/chunk-bucket.ts";
import { unavailable, writeIndeterminate } from "../request/errors.ts";
import type { Coordination, StoredHere } from "./coordination.ts";
import {
  type MergeMessage,
  PeerError,
  type PeerReply,
  type PeerRequest,
  type SideEntry,
} from "../peers/peer-messages.ts";
import { timeoutForBytes } from "../peers/transfer-time.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { Expiring } from "../pacing/deadlines.ts";
import type { WritePlan } from "../replica/record-writer.ts";
import { keptState } from "../replica/replica.ts";
import type { ActingReplica, ReplicaSet } from "../view/replica-set.ts";

interface Share extends ActingReplica {
  /** The configured name of the node. */
  readonly name: string;
}

export class Replication implements WritePlan, Expiring, StoredHere {
  readonly quorums: WriteQuorums;
  readonly done: Promise<void>;
  readonly deadlineMonoMs: number;
  slot = -1;
  /** For a fallback node as coordinator: its actor, and the state on which it writes. */
  actor: Actor | undefined = undefined;
  before: Record | undefined = undefined;
  /** The record that the other nodes get. This object owns it once it is set. */
  record: Uint8Array = EMPTY_BYTES;
  /** The purpose that the replicas are told. */
  purpose: MergeMessage["purpose"] = "write";
  /** The replica for which this node's own copy counts. */
  private actsFor: NodeId;
  /** The replicas for which this node stores hints itself. */
  readonly ownHints: NodeId[] = [];
  private readonly shared: Coordination;
  private readonly node: LocalNode;
  private readonly set: ReplicaSet;
  private readonly place: KeyPlace;
  private readonly request: WriteRequest;
  private readonly ownName: string;
  private readonly shares: Share[] = [];
  private readonly settled = Promise.withResolvers<void>();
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
    shared: Coordination,
    set: ReplicaSet,
    place: KeyPlace,
    request: WriteRequest,
    deadlineMonoMs: number,
    isStoredHere = true,
  ) {
    this.shared = shared;
    this.node = shared.node;
    this.set = set;
    this.place = place;
    this.request = request;
    this.deadlineMonoMs = deadlineMonoMs;
    this.keepsHints = !isChunkKey(place.internalKey);
    this.quorums = new WriteQuorums(request.consistency, set.ownerSets);
    this.actsFor = set.view.self;
    this.ownName = set.view.nameOf(set.view.self);
    this.done = this.settled.promise;
    this.plan(isStoredHere);
  }

  private get self(): NodeId {
    return this.set.view.self;
  }

  private plan(isStoredHere: boolean): void {
    const { isSloppy } = this.request.consistency;
    const { isOwner } = this;
    if (isStoredHere && isOwner) this.quorums.send(this.ownName, "primary", this.self);
    // A coordinating fallback node replaces the first replica that is down, and is not used as a fallback again.
    let isStanding = isOwner || !isStoredHere;
    for (const owner of this.set.holders) {
      if (owner === this.self) continue;
      if (!this.set.isDown(owner)) this.addShare(owner, owner, "primary");
      else if (!this.keepsHints) continue;
      else if (!isStanding) {
        isStanding = true;
        this.actsFor = owner;
        this.quorums.send(this.ownName, "fallback", owner);
        this.ownHints.push(owner);
      } else if (!isSloppy || !this.addFallback(owner)) this.ownHints.push(owner);
    }
  }

  private addFallback(owner: NodeId): boolean {
    let node = this.set.takeFallback();
    if (node === this.self) node = this.set.takeFallback();
    if (node === undefined) return false;
    this.addShare(node, owner, "fallback");
    return true;
  }

  private addShare(node: NodeId, owner: NodeId, role: ReplicaRole): void {
    const name = this.set.view.nameOf(node);
    this.shares.push({ node, name, owner, role });
    this.quorums.send(name, role, owner);
  }

  /** Keeps the new state, and adds this node's own hints to the write's batch. */
  addTo(batch: WriteBatch, encoded: Uint8Array, side: SideEntry | undefined): void {
    const { hints } = this.node;
    const { internalKey } = this.place;
    this.record = keptState(encoded);
    if (this.ownHints.length > 0) this.batch = batch;
    for (const owner of this.ownHints)
      if (hints.addTo(batch, owner, internalKey, this.record, side) === "added")
        this.hintsInBatch++;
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
    return this.set.isOwner(this.self);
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
    for (const share of this.shares) this.send(share);
  }

  /** The local disk has the write when `durable` settles, or already has it if that is `undefined`. */
  storing(durable: Promise<void> | undefined): void {
    if (durable === undefined) this.storedHere();
    else this.shared.syncing.add(durable, this);
  }

  storedHere(): void {
    assert(this.isOwner || this.ownHints.length > 0, "a fallback node acknowledges only a hint");
    if (this.isOwner) this.quorums.keepHints(this.hintsInBatch);
    this.lastHeard = this.self;
    this.quorums.acknowledge(this.ownName, this.actsFor, this.node.config.isDurable);
    this.look();
  }

  /** The local disk has rejected the write, so this node does not acknowledge it. */
  failedHere(thrown: unknown): void {
    this.takenBack();
    this.quorums.fail(this.ownName, this.actsFor, "failed");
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

  /** Calls `listener` when every message that was sent has its reply, which may be never. Call it after `done`. */
  whenAllReplied(listener: () => void): void {
    if (this.unrepliedCount === 0) listener();
    else this.onReplied = listener;
  }

  expire(): void {
    this.giveUp(undefined);
  }

  /** @param patience doubles with each timeout: a late reply is discarded, so equal attempts would all fail alike */
  private send(share: Share, patience = 1): void {
    const leftMs = this.deadlineMonoMs - this.node.clock.monoMs();
    const attemptMs = timeoutForBytes(this.node.config.replicaTimeoutMs, this.record.length);
    const timeoutMs = Math.min(patience * attemptMs, Math.max(1, leftMs));
    this.unrepliedCount++;
    this.node.peers.call(share.node, this.messageFor(share), timeoutMs, "replica").then(
      (reply) => this.answered(share, reply),
      (thrown: unknown) => this.unanswered(share, thrown, patience),
    );
  }

  private messageFor({ node, owner, role }: Share): PeerRequest {
    const { internalKey } = this.place;
    const { record, side, isConditional } = this;
    const { trace } = this.request;
    if (role === "primary" || node === owner)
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

  private answered(share: Share, reply: PeerReply): void {
    if (--this.unrepliedCount === 0) this.onReplied?.();
    if (reply.kind === "stored") {
      this.lastHeard = share.node;
      this.quorums.acknowledge(share.name, share.owner, reply.isDurable);
      this.look();
      return;
    }
    this.quorums.fail(share.name, share.owner, "failed");
    const code = reply.kind === "failed" ? reply.code : "internal";
    if (share.role === "fallback" || CANNOT_TAKE.has(code)) this.fallBackFor(share.owner);
    else if (code !== "precondition-failed") this.noteLater(share.owner);
    this.look();
  }

  private unanswered(share: Share, thrown: unknown, patience: number): void {
    const isTimeout = thrown instanceof PeerError && thrown.reason === "timeout";
    const isSilent = thrown instanceof PeerError && MAY_ANSWER_LATER.has(thrown.reason);
    const nextPatience = isTimeout ? 2 * patience : patience;
    if (share.role === "primary" && isSilent && this.tryAgainLater(share, nextPatience)) return;
    this.missed(share, isTimeout ? "timeout" : "failed");
  }

  private missed(share: Share, result: "timeout" | "failed"): void {
    this.quorums.fail(share.name, share.owner, result);
    if (share.role === "fallback" || this.isDownNow(share.owner)) this.fallBackFor(share.owner);
    else this.noteLater(share.owner);
    this.look();
  }

  /**
   * Retries a silent replica that is not known to be down, for as long as its response is needed. By then it may
   * respond, or be declared down so that a fallback node can replace it. Returns false if it is no longer needed.
   */
  private tryAgainLater(share: Share, patience: number): boolean {
    const { clock, deadlines } = this.node;
    const nextMs = clock.monoMs() + AGAIN_MS;
    if (this.isSettled || nextMs >= this.deadlineMonoMs || this.isDownNow(share.owner))
      return false;
    deadlines.alarm(nextMs, () => this.tryAgain(share, patience));
    return true;
  }

  private tryAgain(share: Share, patience: number): void {
    if (!this.isSettled && !this.isDownNow(share.owner)) this.send(share, patience);
    else this.missed(share, "timeout");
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
    const waitedMs = this.node.clock.monoMs() - this.startedMonoMs;
    if (waits === undefined || waitedMs < waits.tellingMs) return;
    waits.waited(node === this.self ? "sync" : "replicas", waitedMs, this.set.view.nameOf(node));
  }

  private settle(): void {
    this.endWaiting(this.lastHeard);
    this.settled.resolve();
  }

  private giveUp(cause: unknown): void {
    if (this.isSettled) return;
    this.endWaiting(this.shares.find(({ node }) => node !== this.lastHeard)?.node ?? this.self);
    // If nothing was sent to other nodes, the result of the local disk is the certain outcome.
    const isCertain = this.shares.length === 0 && isDefinite(cause);
    this.settled.reject(isCertain ? cause : this.outcomeUnknown(cause));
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
