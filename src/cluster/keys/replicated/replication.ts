/**
 * Carries out the plan of one write (`replication-plan.ts`): it sends the version to all recipients at once, before the
 * local sync has returned (unique dots), and counts their acknowledgements. The waiter is told at W, when W is no
 * longer reachable, or at the deadline. Requests in flight continue.
 *
 * A replica that refuses the connection is down whatever gossip says, and a fallback node replaces it at once. A
 * replica that is only slow gets no hint. It is retried while its response is needed, and after that its key is noted
 * and resent later.
 *
 * Timeouts:
 * - Each retry at a replica doubles the timeout, and a slow link is replaced only at 80 % of a request's timeout.
 * - An attempt gets `replica-timeout` for each MiB of its value, or for a read, of `valueBytesMax` up to 16 MiB. An
 *   ordinary read still asks the next replica after one `replica-timeout`. A strong read waits longer, until the
 *   circuit breaker opens or gossip declares the replica down. A round of a strong bucket always ends after 3 s.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { storedContentOf } from "../../../storage/store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { ActingReplica } from "../../local/view/replica-set.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import {
  PeerError,
  type PeerReply,
  type PeerRequest,
  type SideEntry,
} from "../../peers/peer-messages.ts";
import { timeoutForBytes } from "../../peers/transfer-time.ts";
import { unavailable, writeIndeterminate } from "../request/errors.ts";
import type { ReplicationPlan } from "./replication-plan.ts";

type NodeParts = NodeWith<
  "config" | "clock" | "time" | "peers" | "events" | "data" | "work" | "view" | "cluster"
>;

/** `overloaded` means that the local queue for the node is full, which is temporary. */
const MAY_ANSWER_LATER: ReadonlySet<string> = new Set(["timeout", "unreachable", "overloaded"]);
/** The pause before a replica that did not respond is asked again. */
const AGAIN_MS = 100;
/** The errors of a replica that cannot store the write now or soon. A hint keeps the write meanwhile. */
const CANNOT_TAKE: ReadonlySet<string> = new Set(["disk-full", "shutting-down", "not-owner"]);

/** The state that the recipients get. */
export interface Version {
  /**
   *   minted     just assigned, in one batch with the local hints
   *   replayed   assigned to an earlier attempt, which may have lost against a rival; `encoded` is empty
   *   imported   assigned elsewhere, and merged here if this node is a replica
   *   linked     the same from a linked cluster, which the replicas trust
   */
  readonly kind: "minted" | "replayed" | "imported" | "linked";
  readonly record: Record;
  readonly encoded: Uint8Array;
  readonly side: SideEntry | undefined;
  /** The local disk has the state when this settles, or already has it if this is `undefined`. */
  readonly durable: Promise<void> | undefined;
}

/** The replica that has forwarded a write, and waits for a notice (`request/early-responses.ts`). */
export interface TicketHolder {
  readonly node: NodeId;
  readonly ticket: number;
  /** The write is on the local disk, and has no other acknowledgement yet. */
  notify(): void;
}

/** One recipient of the write, which waits for its acknowledgement. The local disk is one too. */
class Share implements Waiter<PeerReply> {
  readonly replica: ActingReplica;
  /** Doubles with each timeout: a late reply is discarded, so equal attempts would all fail alike. */
  patience = 1;
  wasResent = false;
  /** The write has outlasted the first attempt. */
  isNeeded = false;
  /** Its node was marked down during an attempt, whose outcome no longer counts. */
  isAbandoned = false;
  stopWatching: (() => void) | undefined = undefined;
  readonly #replication: Replication;

  constructor(replication: Replication, replica: ActingReplica) {
    this.replica = replica;
    this.#replication = replication;
  }

  resolve(reply: PeerReply): void {
    this.stopWatching?.();
    if (this.isAbandoned) return;
    if (this.replica.isSelf) this.#replication.storedHere(this.replica);
    else this.#replication.answered(this.replica, reply);
  }

  reject(thrown: unknown): void {
    this.stopWatching?.();
    if (this.isAbandoned) return;
    if (this.replica.isSelf) this.#replication.failedHere(this.replica, thrown);
    else this.#replication.unanswered(this, thrown);
  }
}

export class Replication implements Expiring {
  readonly deadlineMonoMs: number;
  slot = -1;
  /** The encoded record that the other nodes get. */
  readonly record: Uint8Array;
  /** It may be set before `start`. */
  holder: TicketHolder | undefined = undefined;
  readonly #node: NodeParts;
  readonly #plan: ReplicationPlan;
  readonly #version: Version;
  readonly #waiter: Waiter<void>;
  readonly #startedMonoMs: number;
  readonly #pauseCount: number;
  /** The message that all replicas are sent. */
  #merging: PeerRequest | undefined = undefined;
  #isSettled = false;
  /** Messages without a reply. One that has timed out counts for ever, as it may still be queued. */
  #unrepliedCount = 0;
  #onReplied: (() => void) | undefined = undefined;
  /** The node whose acknowledgement came last, and for which the write waited. */
  #lastHeard = "";

  constructor(node: NodeParts, plan: ReplicationPlan, version: Version, waiter: Waiter<void>) {
    this.deadlineMonoMs = plan.write.deadlineMonoMs;
    this.record = version.kind === "replayed" ? encodeState(version.record) : version.encoded;
    this.#node = node;
    this.#plan = plan;
    this.#version = version;
    this.#waiter = waiter;
    this.#startedMonoMs = node.clock.monoMs();
    this.#pauseCount = node.time.pauseCount;
    assert(this.record.length > 0, "a write is sent only with its version");
  }

  /** The waiter may be told before this returns. */
  start(): void {
    const { kind, durable } = this.#version;
    const isImport = kind === "imported" || kind === "linked";
    if (isImport && this.#plan.set.hasSelf) this.#awaitDisk(durable);
    for (const replica of this.#plan.recipients)
      this.#send(new Share(this, replica), this.#startedMonoMs);
    if (isImport) void this.#keepOwnHints();
    else this.#awaitDisk(kind === "replayed" ? this.#keepAgain() : durable);
    if (!this.#isSettled) this.#node.work.deadlines.add(this);
  }

  /** Calls `listener` when every message that was sent has its reply, which may be never. Call it after W. */
  whenAllReplied(listener: () => void): void {
    if (this.#unrepliedCount === 0) listener();
    else this.#onReplied = listener;
  }

  expire(): void {
    this.#giveUp(undefined);
  }

  // The local copy.

  #awaitDisk(durable: Promise<void> | undefined): void {
    const { own } = this.#plan;
    if (durable === undefined) this.storedHere(own);
    else this.#node.work.storing.add(durable, new Share(this, own));
  }

  /** A fallback node's local hint is its acknowledgement. A replica's local hint is on a node that already counts. */
  storedHere({ name, owner }: ActingReplica): void {
    const { set, ownHints, quorums, hintsInBatch } = this.#plan;
    assert(set.hasSelf || ownHints.length > 0, "a fallback node acknowledges only a hint");
    if (set.hasSelf) quorums.keepHints(hintsInBatch);
    this.#lastHeard = set.view.self;
    quorums.acknowledge(name, owner, this.#node.config.isDurable);
    this.#look();
    if (!this.#isSettled) this.holder?.notify();
  }

  /** The local disk has rejected the write, so this node does not acknowledge it. */
  failedHere({ name, owner }: ActingReplica, thrown: unknown): void {
    this.#plan.takenBack();
    this.#plan.quorums.fail(name, owner, "failed");
    this.#look(thrown);
  }

  /**
   * Stores a replayed write again. Its idempotency entry may have arrived without the write itself, and replicas that
   * were up then may be down now, so a replay acknowledges only a state that is certainly stored here. This
   * replica refuses a conditional write as any other does.
   */
  async #keepAgain(): Promise<void> {
    const { set, write, isConditional } = this.#plan;
    const { record, side } = this.#version;
    const hints = this.#keepOwnHints();
    const options = isConditional ? { isConditional, side } : undefined;
    if (set.hasSelf) await this.#node.data.replica.merge(write.place, record, options);
    else if ((await hints) === 0) throw unavailable("write", 0, write.request.consistency.w);
    await this.#version.durable;
  }

  /** Stores the local hints of a version that has no batch for them. Settles with the number that are on disk. */
  async #keepOwnHints(): Promise<number> {
    const kept = await Promise.all(this.#plan.ownHints.map((owner) => this.#keepHint(owner)));
    return kept.filter((isKept) => isKept).length;
  }

  async #keepHint(owner: NodeId): Promise<boolean> {
    const { set, write, quorums } = this.#plan;
    const { kind, side } = this.#version;
    // A hint lives longer than a state from another cluster may be in flight.
    if (kind === "linked") return false;
    try {
      await this.#node.data.hints.add(owner, write.place.internalKey, this.record, side);
    } catch {
      this.#noteLater(owner);
      return false;
    }
    if (set.hasSelf) quorums.keepHints(1);
    return true;
  }

  // The other recipients.

  #send(share: Share, nowMs = this.#node.clock.monoMs()): void {
    const { config, peers, cluster } = this.#node;
    const { replica, patience } = share;
    const leftMs = this.deadlineMonoMs - nowMs;
    const attemptMs = timeoutForBytes(config.replicaTimeoutMs, this.record.length);
    const timeoutMs = Math.min(patience * attemptMs, Math.max(1, leftMs));
    this.#unrepliedCount++;
    // A quorum seldom needs the way around a broken link, and the direct attempts show when that link has healed.
    const { n, w } = this.#plan.write.request.consistency;
    const way = w >= n || share.isNeeded ? cluster.relay : peers;
    const message = this.#messageFor(replica);
    const ticket = replica.node === this.holder?.node ? this.holder.ticket : 0;
    const isTicketed = ticket !== 0 && message.kind === "merge";
    way.send(
      replica.node,
      isTicketed ? { ...message, ticket } : message,
      timeoutMs,
      "replica",
      share,
    );
  }

  #messageFor({ owner, role }: ActingReplica): PeerRequest {
    const { place, request } = this.#plan.write;
    const { internalKey } = place;
    const { kind, side } = this.#version;
    const { record } = this;
    const { trace } = request;
    // Other versions include the chunks of an upload, which reuse their arrays.
    const content = kind === "minted" ? storedContentOf(record) : undefined;
    if (role === "primary")
      return (this.#merging ??= {
        kind: "merge",
        internalKey,
        record,
        content,
        purpose: kind === "linked" ? "link" : "write",
        isConditional: this.#plan.isConditional,
        side,
        trace,
      });
    const targetIncarnation = this.#plan.set.view.incarnationOf(owner);
    return {
      kind: "hint",
      target: owner,
      targetIncarnation,
      internalKey,
      record,
      content,
      side,
      trace,
    };
  }

  answered(replica: ActingReplica, reply: PeerReply): void {
    const { quorums } = this.#plan;
    if (--this.#unrepliedCount === 0) this.#onReplied?.();
    if (reply.kind === "stored") {
      this.#lastHeard = replica.node;
      this.#plan.hasMissedValue ||= reply.holdsUnseen === true;
      quorums.acknowledge(replica.name, replica.owner, reply.isDurable);
      this.#look();
      return;
    }
    quorums.fail(replica.name, replica.owner, "failed");
    const code = reply.kind === "failed" ? reply.code : "internal";
    if (replica.role === "fallback" || CANNOT_TAKE.has(code)) this.#fallBackFor(replica.owner);
    else if (code !== "precondition-failed") this.#noteLater(replica.owner);
    this.#look();
  }

  unanswered(share: Share, thrown: unknown): void {
    const isTimeout = thrown instanceof PeerError && thrown.reason === "timeout";
    const isSilent = thrown instanceof PeerError && MAY_ANSWER_LATER.has(thrown.reason);
    const isLost = thrown instanceof PeerError && thrown.reason === "lost";
    if (share.replica.role === "primary" && isLost && this.#resendOnce(share)) return;
    if (isTimeout) share.patience *= 2;
    if (share.replica.role === "primary" && isSilent && this.#tryAgainLater(share)) return;
    this.#missed(share.replica, isTimeout ? "timeout" : "failed");
  }

  /**
   * A needed replica whose link has broken is asked once more, on a new link. Returns false otherwise. A pause of this
   * node closes its links on purpose, because after a suspend the write may be far older than it looks.
   */
  #resendOnce(share: Share): boolean {
    if (share.wasResent || this.#isSettled || this.#node.time.pauseCount !== this.#pauseCount)
      return false;
    share.wasResent = true;
    this.#send(share);
    return true;
  }

  #missed({ name, owner, role }: ActingReplica, result: "timeout" | "failed"): void {
    this.#plan.quorums.fail(name, owner, result);
    if (role === "fallback" || this.#isDownNow(owner)) this.#fallBackFor(owner);
    else this.#noteLater(owner);
    this.#look();
  }

  /**
   * Retries a silent replica that is not known to be down, for as long as its response is needed. By then it may
   * respond, or be declared down so that a fallback node can replace it. Returns false if it is no longer needed.
   */
  #tryAgainLater(share: Share): boolean {
    const { clock, work } = this.#node;
    const nextMs = clock.monoMs() + AGAIN_MS;
    if (this.#isSettled || nextMs >= this.deadlineMonoMs || this.#isDownNow(share.replica.owner))
      return false;
    work.deadlines.alarm(nextMs, () => this.#tryAgain(share));
    return true;
  }

  #tryAgain(share: Share): void {
    share.isNeeded = true;
    if (this.#isSettled || this.#isDownNow(share.replica.owner))
      return this.#missed(share.replica, "timeout");
    this.#watch(share);
    this.#send(share);
  }

  /** A retry may take all the remaining time, so a fallback node does not wait for its end. */
  #watch(share: Share): void {
    const { clock, work } = this.#node;
    share.stopWatching = work.deadlines.alarm(clock.monoMs() + AGAIN_MS, () => {
      if (this.#isSettled) return;
      if (!this.#isDownNow(share.replica.owner)) return this.#watch(share);
      share.isAbandoned = true;
      this.#missed(share.replica, "timeout");
    });
  }

  #isDownNow(owner: NodeId): boolean {
    const { peers, view } = this.#node;
    return !view.isUp(owner) || peers.isConnectionRefused(owner);
  }

  /** Uses a fallback node or a hint for a replica that turned out to be down after the plan was made. */
  #fallBackFor(owner: NodeId): void {
    const plan = this.#plan;
    if (!plan.keepsHints) return;
    const fallback = plan.write.request.consistency.isSloppy ? plan.addFallback(owner) : undefined;
    if (fallback === undefined) void this.#keepHint(owner);
    else this.#send(new Share(this, fallback));
  }

  #noteLater(owner: NodeId): void {
    const { write, keepsHints } = this.#plan;
    const { internalKey } = write.place;
    if (keepsHints) this.#node.events.unacknowledged.tell({ owner, internalKey });
  }

  // The outcome.

  #look(cause?: unknown): void {
    if (this.#isSettled) return;
    const { state } = this.#plan.quorums;
    if (state === "reached") this.#settle();
    else if (state === "unreachable") this.#giveUp(cause);
  }

  #settle(): void {
    this.#endWaiting(this.#lastHeard);
    this.#waiter.resolve();
  }

  #giveUp(cause: unknown): void {
    if (this.#isSettled) return;
    const { recipients, set } = this.#plan;
    const silent = recipients.find(({ node }) => node !== this.#lastHeard);
    this.#endWaiting(silent?.node ?? set.view.self);
    // If nothing was sent to other nodes, the result of the local disk is the certain outcome.
    const isCertain = recipients.length === 0 && isDefinite(cause);
    this.#waiter.reject(isCertain ? cause : this.#outcomeUnknown(cause));
  }

  /** @param node the node for which the write has waited until now */
  #endWaiting(node: NodeId): void {
    this.#isSettled = true;
    this.#node.work.deadlines.remove(this);
    const { waits } = this.#plan.write.request;
    if (waits === undefined) return;
    const waitedMs = this.#node.clock.monoMs() - this.#startedMonoMs;
    if (waitedMs < waits.tellingMs) return;
    const { view } = this.#plan.set;
    waits.waited(node === view.self ? "sync" : "replicas", waitedMs, view.nameOf(node));
  }

  #outcomeUnknown(cause: unknown): HutchError {
    const { quorums, write } = this.#plan;
    const quorum = quorums.reported;
    return writeIndeterminate(quorum, quorum.needed.w, write.request.timeoutMs, cause);
  }
}

/** A replay that meets a rival may still be stored elsewhere. */
function isDefinite(cause: unknown): boolean {
  if (!(cause instanceof HutchError)) return false;
  return cause.code !== "write-indeterminate" && cause.code !== "precondition-failed";
}
