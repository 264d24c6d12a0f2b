/** The route of a write to a strong key. Its candidates are those of `leader-route.ts`. */
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { expectSmallRewrite } from "../../../quorum/large-rewrite.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import { ForwardedWrite } from "../request/forward-write.ts";
import type { CoordinatedWrite, PendingWrite } from "../request/pending-write.ts";
import { WriteRoute } from "../request/write-route.ts";
import {
  LAST_WORD_MS,
  type RequestSource,
  isLeftToOthers,
  leadersOf,
  mayReplace,
  mustLead,
  noLeader,
  notDecidedInTime,
} from "./leader-route.ts";
import { LeaderWrite } from "./leader-write.ts";
import type { StrongWrites } from "./strong-write.ts";

export class StrongRoute extends WriteRoute implements Expiring {
  slot = -1;
  /** Requests to other nodes have their own timeouts, but the local disk, on which a leader depends, may hang. */
  readonly deadlineMonoMs: number;
  readonly #writes: StrongWrites;
  readonly #source: RequestSource;

  constructor(
    writes: StrongWrites,
    write: PendingWrite,
    source: RequestSource,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    super(writes.copies.node, write, waiter);
    this.deadlineMonoMs = write.deadlineMonoMs + LAST_WORD_MS;
    this.#writes = writes;
    this.#source = source;
    this.node.work.deadlines.add(this);
  }

  /** A large value is turned back before it is read. The promise of the key's group has to be read. */
  protected override whenReady(): Promise<void> | undefined {
    const { place, request } = this.write;
    if (request.isOnlyForSmall) expectSmallRewrite(this.node.store.sizeOf(place.internalKey));
    return this.#writes.copies.whenCached(place);
  }

  protected candidates(): readonly NodeId[] {
    return leadersOf(this.#writes.copies, this.write.place, this.#source);
  }

  protected decideHere(): void {
    this.node.work.deciding.add(new LeaderWrite(this.#writes, this.write, this));
  }

  protected mayRepeat(leader: NodeId): boolean {
    const { request, place } = this.write;
    return request.idempotencyKey !== "" && mayReplace(this.#writes.copies, place, leader);
  }

  protected override goesOnAfter(error: HutchError): boolean {
    return isLeftToOthers(error);
  }

  protected override objectionToSkipping(leader: NodeId): HutchError | undefined {
    return mayReplace(this.#writes.copies, this.write.place, leader) ? undefined : noLeader();
  }

  /** The candidate may have to find the leader itself, so it is told how long this node waits for it. */
  protected override forward(leader: NodeId, _leftMs: number, waitMs: number): void {
    const isLastResort = mustLead(this.#source, this.write.mayBeStored === true);
    const write = isLastResort ? { ...this.write, isLastResort } : this.write;
    new ForwardedWrite(this.node, write, leader, this).begin(waitMs, waitMs);
  }

  protected override unreached(): HutchError {
    return noLeader();
  }

  expire(): void {
    this.fail(notDecidedInTime());
  }

  protected override end(): Waiter<CoordinatedWrite> | undefined {
    this.node.work.deadlines.remove(this);
    return super.end();
  }
}
