/**
 * The route of a client's write to the node that decides it, for every kind of bucket. A kind names its candidates, and
 * says when a repeat is safe. The route offers the write to one candidate after the other, and chooses the final error.
 *
 *   not sent, or refused   the candidate has not stored the write: try the next one
 *   silent, or HTTP 504    it may have: the route is *in doubt*, and goes on only if a repeat is safe
 *   any other error        every candidate would say the same: the route ends
 *
 * Invariant (certain refusals): a route in doubt ends with a result or with HTTP 504, whatever later candidates say.
 *
 * A write that could reach no live candidate waits half its timeout for a link, which is often reopened within moments.
 * The other half is left for the client's retry on another node.
 */
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { WriteQuorum } from "../../../quorum/write-quorum.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { isHealing, isRefusal } from "../../local/replica/replica-rules.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { isPassedOn } from "../../peers/health/stand-aside.ts";
import { isStrongWrite } from "../../peers/forwarded-writes.ts";
import { DOUBTED_MAX, NO_NODES, PeerError } from "../../peers/peer-messages.ts";
import { timeoutForBytes } from "../../peers/transfer-time.ts";
import { unavailable, writeIndeterminate } from "./errors.ts";
import { ForwardedWrite, LOOK_MS } from "./forward-write.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  asRetry,
  followFastestClock,
  isTooLateToMint,
  mayBeMintedTwice,
} from "./pending-write.ts";

/** Of one list of candidates, at most this many are asked. */
export const CANDIDATES_MAX = 3;

export abstract class WriteRoute implements Waiter<CoordinatedWrite> {
  protected readonly node: LocalNode;
  /** As the next candidate gets it. */
  protected write: PendingWrite;
  /** `undefined` once it has been told. */
  #waiter: Waiter<CoordinatedWrite> | undefined;
  #candidates = NO_NODES;
  /** The index of the candidate that has the write. */
  #attempt = 0;
  #refusal: HutchError | undefined = undefined;
  #doubt: HutchError | undefined = undefined;
  /** A candidate that is alive was skipped, because its link took no request. */
  #lacksLink = false;

  constructor(node: LocalNode, write: PendingWrite, waiter: Waiter<CoordinatedWrite>) {
    this.node = node;
    this.write = write;
    this.#waiter = waiter;
  }

  /** In order of preference. Throws for a write that none of them could take. */
  protected abstract candidates(): readonly NodeId[];

  /** This node is the candidate. The route is the waiter for the outcome. */
  protected abstract decideHere(): void;

  /**
   * True if another candidate may get the write although this one may have stored it.
   *
   * @param hasResponded it has said itself that it does not know
   */
  protected abstract mayRepeat(candidate: NodeId, hasResponded: boolean): boolean;

  /** A wait that has to end before the candidates are named. */
  protected whenReady(): Promise<void> | undefined {
    return undefined;
  }

  /** True if the next candidate may succeed where this one has refused. */
  protected goesOnAfter(error: HutchError, _candidate: NodeId): boolean {
    return isRefusal(error);
  }

  /** For a candidate without a link that must not be skipped: the error if its link stays down. */
  protected objectionToSkipping(_candidate: NodeId): HutchError | undefined {
    return undefined;
  }

  /** False if the current candidate may have all the remaining time. */
  protected get hasSuccessor(): boolean {
    return this.#attempt + 1 < Math.min(this.#candidates.length, CANDIDATES_MAX);
  }

  /** @param waitMs the part of `leftMs` that this candidate gets */
  protected forward(candidate: NodeId, leftMs: number, waitMs: number): void {
    new ForwardedWrite(this.node, this.write, candidate, this).begin(leftMs, waitMs);
  }

  /** No candidate or no time is left. */
  protected afterLast(): void {
    const isUnheard = this.#doubt === undefined && this.#refusal === undefined;
    if (isUnheard && this.#lacksLink) this.#awaitLink(this.unreached());
    else this.fail(this.#refusal ?? this.unreached());
  }

  protected unreached(): HutchError {
    return unavailable("write", 0, this.write.request.consistency.w);
  }

  protected get replicas(): ReplicaSet {
    return this.node.cluster.replicaSets.of(this.write.place);
  }

  protected get leftMs(): number {
    return this.write.deadlineMonoMs - this.node.clock.monoMs();
  }

  begin(): void {
    try {
      const wait = this.whenReady();
      if (wait === undefined) this.offerTo(this.candidates());
      else this.#resumeAfter(wait, () => this.offerTo(this.candidates()));
    } catch (thrown) {
      this.#abort(thrown);
    }
  }

  /** Asks for the candidates anew. A doubt stays. */
  protected beginAfter(pauseMs: number): void {
    this.#refusal = undefined;
    this.#lacksLink = false;
    this.#resumeAfter(this.node.clock.sleep(pauseMs), () => this.begin());
  }

  #resumeAfter(wait: Promise<void>, resume: () => void): void {
    wait.then(resume).catch((thrown: unknown) => this.#abort(thrown));
  }

  /** For an error of the route's own steps. A bug is not hidden, even if the route has ended meanwhile. */
  #abort(thrown: unknown): void {
    if (this.#waiter === undefined && !(thrown instanceof HutchError)) throw thrown;
    this.fail(thrown);
  }

  protected offerTo(candidates: readonly NodeId[]): void {
    this.#candidates = candidates;
    this.#attempt = 0;
    this.#offer();
  }

  #offer(): void {
    const { node, write, leftMs } = this;
    const candidate = this.#attempt < CANDIDATES_MAX ? this.#candidates[this.#attempt] : undefined;
    if (candidate === undefined || leftMs <= 0) return this.afterLast();
    // After a suspend, it would replace the writes that have followed its first version, or the client's retry.
    if (isTooLateToMint(node.clock, write)) return this.fail(this.#refusal ?? this.unreached());
    if (candidate === node.id) return this.decideHere();
    this.#dateFirstOffer();
    const attemptMs = timeoutForBytes(node.config.replicaTimeoutMs, write.request.value.length);
    const isOnly = !this.hasSuccessor || !this.mayRepeat(candidate, false);
    this.forward(candidate, leftMs, isOnly ? leftMs : Math.min(attemptMs, leftMs));
  }

  /** The leader of a strong key recognises a repeat by its `Idempotency-Key`. */
  #dateFirstOffer(): void {
    const { node, write } = this;
    if (write.offeredHlc !== 0 || write.mayBeStored === true) return;
    if (!mayBeMintedTwice(write.request) || isStrongWrite(write.request)) return;
    const nowMs = node.nowMs();
    // The writer's previous write must not look like a later one.
    followFastestClock(node, write.place.bucket, nowMs);
    write.offeredHlc = node.data.replica.clock.tick(nowMs);
  }

  resolve(written: CoordinatedWrite): void {
    this.end()?.resolve(written);
  }

  /** The current candidate has failed. */
  reject(thrown: unknown): void {
    const candidate = this.#candidates[this.#attempt++]!;
    if (thrown instanceof PeerError && thrown.outcome === "not-sent") return this.#skip(candidate);
    if (!this.#goesOn(candidate, thrown)) return this.fail(thrown);
    const isDoubted = thrown instanceof PeerError || thrown === this.#doubt;
    this.write = asRetry(this.write, isDoubted ? candidate : undefined);
    if (this.write.doubted.length < DOUBTED_MAX) this.#offer();
    else this.fail(thrown);
  }

  #goesOn(candidate: NodeId, thrown: unknown): boolean {
    if (thrown instanceof PeerError) {
      this.#doubt ??= this.#silenceOf(candidate, thrown);
      return this.mayRepeat(candidate, false);
    }
    if (!(thrown instanceof HutchError)) return false;
    if (thrown.code === "write-indeterminate") {
      this.#doubt = thrown;
      return this.mayRepeat(candidate, true);
    }
    // Neither a slow node nor the damage of one replica is the client's concern.
    if (!isPassedOn(thrown) && !isHealing(thrown, this.replicas.owners.length))
      this.#refusal = thrown;
    return this.goesOnAfter(thrown, candidate);
  }

  #skip(candidate: NodeId): void {
    const objection = this.objectionToSkipping(candidate);
    if (objection !== undefined) return this.#awaitLink(objection);
    this.#lacksLink ||= this.replicas.isAliveForOthers(candidate);
    this.#offer();
  }

  #awaitLink(failure: HutchError): void {
    if (this.leftMs > this.write.request.timeoutMs / 2) this.beginAfter(LOOK_MS);
    else this.fail(failure);
  }

  #silenceOf(candidate: NodeId, { reason }: PeerError): HutchError {
    const { consistency, timeoutMs } = this.write.request;
    const quorum = new WriteQuorum(consistency);
    const name = this.node.view.nameOf(candidate);
    quorum.send(name, this.replicas.isOwner(candidate) ? "primary" : "fallback");
    quorum.fail(name, reason === "timeout" ? "timeout" : "failed");
    return writeIndeterminate(quorum, consistency.w, timeoutMs);
  }

  /** A doubt takes the place of any error but a bug's, which is no refusal either. */
  protected fail(thrown: unknown): void {
    const isBug = !(thrown instanceof HutchError || thrown instanceof PeerError);
    this.end()?.reject(isBug ? thrown : (this.#doubt ?? thrown));
  }

  /** Returns the waiter the first time. */
  protected end(): Waiter<CoordinatedWrite> | undefined {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    return waiter;
  }
}
