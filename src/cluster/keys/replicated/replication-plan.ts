/**
 * The plan of one write: its recipients, and the quorums that they have to reach. It is made before the version,
 * because the local hints are stored in the same batch.
 *
 * The recipients are the replicas of all active layouts that are up. For each one that is down, the next healthy
 * fallback node gets a hint. If none is left, or the request is strict, this node keeps the hint itself.
 */
import type { Actor } from "../../../causality/actor.ts";
import { type Attempt, ONLY_ATTEMPT } from "../../../causality/duplicates.ts";
import type { Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { dependsOnStored } from "../../../quorum/operation.ts";
import { WriteQuorums } from "../../../quorum/write-quorum.ts";
import type { WriteBatch } from "../../../storage/store.ts";
import { isChunkKey } from "../../local/buckets/chunk-bucket.ts";
import type { HintStore } from "../../local/hints/hint-store.ts";
import type { MintPlan } from "../../local/replica/replica.ts";
import type { SecondOffer } from "../../local/replica/second-offer.ts";
import type { SharedBatch } from "../../local/replica/shared-batch.ts";
import type { ActingReplica, ReplicaSet } from "../../local/view/replica-set.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import { unavailable } from "../request/errors.ts";
import type { PendingWrite } from "../request/pending-write.ts";

export type PlannedWrite = Pick<PendingWrite, "place" | "request" | "deadlineMonoMs">;

/** A fallback node that coordinates has an actor of its own, and writes on the state in its hints. */
export interface StandIn {
  readonly actor: Actor;
  readonly before: Record;
}

export class ReplicationPlan implements MintPlan {
  readonly write: PlannedWrite;
  readonly set: ReplicaSet;
  readonly quorums: WriteQuorums;
  /** The other nodes that get the write. */
  readonly recipients: ActingReplica[] = [];
  /** The replicas for which this node stores hints itself. */
  readonly ownHints: NodeId[] = [];
  /**
   * False for chunks, because one large value would use up the space for hints. A missing chunk proves nothing to a
   * reader, so it can wait for anti-entropy.
   */
  readonly keepsHints: boolean;
  /** The replicas refuse the write if they hold a rival. A key's only replica has none. */
  readonly isConditional: boolean;
  readonly actor: Actor | undefined;
  readonly before: Record | undefined;
  readonly shared: SharedBatch | undefined;
  readAgeMs = 0;
  attempt: Attempt = ONLY_ATTEMPT;
  secondOffer: SecondOffer | undefined = undefined;
  /** A replica has reported an earlier value that the write has not seen. */
  hasMissedValue = false;
  readonly #hints: HintStore;
  #own: ActingReplica | undefined = undefined;
  #hintsInBatch = 0;
  /** The write's own batch, if it contains hints. */
  #batch: WriteBatch | undefined = undefined;

  /**
   * @param shared the batch of the turn, which a write with local hints leaves, because hints may be refused
   * @param standIn without it, a node that is no replica of the key stores no copy
   */
  constructor(
    hints: HintStore,
    write: PlannedWrite,
    set: ReplicaSet,
    shared?: SharedBatch,
    standIn?: StandIn,
  ) {
    this.#hints = hints;
    this.write = write;
    this.set = set;
    this.quorums = new WriteQuorums(write.request.consistency, set.ownerSets);
    this.keepsHints = !isChunkKey(write.place.internalKey);
    this.isConditional = dependsOnStored(write.request) && set.holders.length > 1;
    this.actor = standIn?.actor;
    this.before = standIn?.before;
    this.#chooseRecipients(standIn !== undefined);
    this.shared = set.hasSelf && this.ownHints.length === 0 ? shared : undefined;
  }

  #chooseRecipients(isStandIn: boolean): void {
    const { isSloppy } = this.write.request.consistency;
    const { set } = this;
    for (const replica of set.primaries) if (replica.isSelf) this.#actAs(replica);
    for (const replica of set.primaries) {
      const { owner } = replica;
      if (replica.isSelf) continue;
      if (!set.isReplicaDown(replica)) this.#add(replica);
      else if (!this.keepsHints) continue;
      else if (isStandIn && this.#own === undefined) {
        // A coordinating fallback node replaces the first replica that is down, and is not used as a fallback again.
        this.#actAs(set.actingFor(owner, set.view.self));
        this.ownHints.push(owner);
      } else if (!isSloppy || this.addFallback(owner) === undefined) this.#keepHintFor(owner);
    }
  }

  /** The hint for a removed node would only go to the other replicas, to which a replica hands over its own record. */
  #keepHintFor(owner: NodeId): void {
    if (!this.set.hasSelf || !this.set.view.state.removed.has(owner)) this.ownHints.push(owner);
  }

  #actAs(replica: ActingReplica): void {
    this.#own = replica;
    this.quorums.send(replica.name, replica.role, replica.owner);
  }

  #add(replica: ActingReplica): ActingReplica {
    this.recipients.push(replica);
    this.quorums.send(replica.name, replica.role, replica.owner);
    return replica;
  }

  /** Adds the next fallback node in place of a replica. Returns `undefined` if none is left. */
  addFallback(owner: NodeId): ActingReplica | undefined {
    const fallback = this.set.nextFallback(this.recipients.map(({ node }) => node));
    return fallback === undefined ? undefined : this.#add(this.set.actingFor(owner, fallback));
  }

  /** The role in which this node's copy counts. A fallback node that replaces no replica fails in it. */
  get own(): ActingReplica {
    const { self } = this.set.view;
    return this.#own ?? this.set.actingFor(self, self);
  }

  get hintsInBatch(): number {
    return this.#hintsInBatch;
  }

  /** Adds this node's own hints to the write's batch. */
  addTo(batch: WriteBatch, encoded: Uint8Array, side: SideEntry | undefined): void {
    const { place, request } = this.write;
    if (this.ownHints.length > 0) this.#batch = batch;
    for (const owner of this.ownHints)
      if (this.#hints.addTo(batch, owner, place.internalKey, encoded, side) === "added")
        this.#hintsInBatch++;
    // A fallback node has no other copy, so without a hint its acknowledgement would be false.
    if (!this.set.hasSelf && this.#hintsInBatch === 0)
      throw unavailable("write", 0, request.consistency.w);
  }

  /** The batch is not in the local log, so the hints that `addTo` added are not held. */
  takenBack(): void {
    if (this.#batch !== undefined) this.#hints.takenBack(this.#batch);
  }
}
