/**
 * A client's write on its way through the leader of its key:
 *
 *   decide   evaluate it (`strong-write.ts`), and add its version to the batch of the turn
 *   send     write the frames for the other replicas, after all writes of the turn are applied
 *   count    respond when a majority has the version on disk
 *
 * Anything else that it needs is a detour, after which it is decided alone: a term, the versions of the other replicas,
 * an archived retry, or the committed state on which its condition fails.
 *
 * Invariant: a write proposes at most one version. Every failure before that version is sent is certain.
 */
import { assert } from "../../../base/assert.ts";
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import { purposeOfRequest } from "../../local/node/disk-reserve.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Decision, SharedBatches } from "../../local/replica/shared-batch.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import type { Basis, Stored } from "./leader.ts";
import type { Decided, Obstacle, Recalled, StrongWrite, StrongWrites } from "./strong-write.ts";

/** The leader has to start a term, to check it, or to ask the other replicas for their versions. */
const UNLED = { kind: "unled" } as const;

export class LeaderWrite implements Decision, Waiter<Stored> {
  readonly #writes: StrongWrites;
  readonly #node: NodeWith<"work">;
  readonly #pending: PendingWrite;
  readonly #waiter: Waiter<CoordinatedWrite>;
  #isPrepared = false;
  #areRetriesCached = false;
  /** Set after the waits for the store, with the replicas of that moment. */
  #write: StrongWrite | undefined = undefined;
  /** The result of the latest decision, until `send` acts on it. */
  #step: Decided | Obstacle | typeof UNLED | undefined = undefined;
  #decided: Decided | undefined = undefined;
  #recalled: Recalled | undefined = undefined;
  #refusalCount = 0;

  constructor(writes: StrongWrites, write: PendingWrite, waiter: Waiter<CoordinatedWrite>) {
    this.#writes = writes;
    this.#node = writes.copies.node;
    this.#pending = write;
    this.#waiter = waiter;
  }

  /** A failure ends only this write, and leaves the others of its turn alone. */
  decide(batches: SharedBatches): void {
    const { copies, owners, leader } = this.#writes;
    const { place, request } = this.#pending;
    try {
      const shared = batches.before(place, request.value.length);
      const preparing = this.#whenPrepared();
      if (preparing !== undefined) return this.#resumeAfter(preparing);
      const copy = copies.read(place);
      const fetching = this.#areRetriesCached
        ? undefined
        : this.#writes.whenRetriesCached(this.#pending, copy.single);
      this.#areRetriesCached = true;
      if (fetching !== undefined) return this.#resumeAfter(fetching);
      const write = (this.#write ??= { ...this.#pending, sets: owners.setsOf(place) });
      // A command that has to wait does so before it asks the other replicas for anything.
      if (this.#node.work.mustYield(request))
        return this.#resumeAfter(this.#node.work.turnWork.next(write));
      const basis = leader.basisOf(write, copy, shared);
      const step = basis && this.#writes.decide(write, basis, this.#recalled);
      const isUnchecked = step?.kind === "unchanged" && step.proposal === undefined;
      this.#step = step === undefined || isUnchecked ? UNLED : step;
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  #whenPrepared(): Promise<void> | undefined {
    if (this.#isPrepared) return undefined;
    this.#isPrepared = true;
    return this.#writes.copies.whenPrepared(purposeOfRequest(this.#pending.request));
  }

  #resumeAfter(wait: Promise<unknown>): void {
    detour(wait, this, () => this.#node.work.deciding.runNow(this));
  }

  /** No batch is open here, so the next step may read the store and write to it. */
  send(): void {
    const step = this.#step;
    if (step === undefined) return;
    this.#step = undefined;
    try {
      this.#take(step, this.#write!); // set before any step
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  #take(step: Decided | Obstacle | typeof UNLED, write: StrongWrite): void {
    const writes = this.#writes;
    switch (step.kind) {
      case "unled":
        return void writes.leader
          .lead(write, (basis) => this.#decideAlone(write, basis))
          .catch((thrown: unknown) => this.reject(thrown));
      case "busy":
        return this.#resumeAfter(this.#node.work.turnWork.next(write));
      case "full":
        return this.#resumeAfter(writes.makeRoomForRetry(write));
      case "unknown":
        return this.#resumeAfter(
          writes.recall(write, step.lead).then((recalled) => (this.#recalled = recalled)),
        );
      case "refused":
        this.#recalled = undefined;
        return this.#resumeAfter(writes.expectAllowed(write, this.#refusalCount++));
      default:
        assert(this.#decided === undefined, "a write proposes at most one version");
        this.#decided = step;
        if (step.proposal === undefined) return this.#respond(undefined);
        return writes.leader.replicate(step.proposal, this);
    }
  }

  #decideAlone(write: StrongWrite, basis: Basis): void {
    this.#step = this.#writes.decide(write, basis, this.#recalled);
    this.send();
  }

  /** The round of the proposal has ended. */
  resolve(stored: Stored): void {
    if (stored.isDone) return this.#respond(stored);
    this.#writes.madeSure(this.#write!, stored).then(
      (settled) => this.#respond(settled),
      (thrown: unknown) => this.reject(thrown),
    );
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(thrown);
  }

  #respond(stored: Stored | undefined): void {
    let written: CoordinatedWrite;
    try {
      written = this.#writes.finish(this.#write!, this.#decided!, stored); // both precede a proposal
    } catch (thrown) {
      return this.reject(thrown);
    }
    this.#waiter.resolve(written);
  }
}
