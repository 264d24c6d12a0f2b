/**
 * Asks other nodes for the idempotency entry of a write, and claims the write there if it has a `Claim`.
 *
 *   the replicas              all are awaited, because an attempt with an unknown outcome may exist at only one
 *   those that stand aside    are asked only if the others are too few, and then the quickest suffice
 *   the claimants             are asked as soon as one is known, even if it is down or stands aside
 *   the presumed claimants    likewise (`replica/missed-claims.ts`), unless the client marks a first attempt
 *
 * The first entry ends the lookup. `recall-attempt.ts` judges a lookup that has found none.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { isIdempotencyOver } from "../../../causality/retention.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { neededOf, quorumOf } from "../../../quorum/parse-consistency.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Claim } from "../../local/replica/claims.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { PeerError, type PeerReply, type PeerRequest } from "../../peers/peer-messages.ts";
import type { PendingWrite } from "../request/pending-write.ts";

export class AttemptLookup {
  /** The nodes that know of no earlier attempt, this one included. */
  readonly unaware: NodeId[];
  /** The replicas that stand aside. */
  readonly spared: NodeId[] = [];
  /** The replicas of each layout in which the lookup counts. A claim has to outlast the change of the read layout. */
  readonly ownerSets: readonly (readonly NodeId[])[];
  readonly #node: LocalNode;
  readonly #write: PendingWrite;
  readonly #set: ReplicaSet;
  readonly #key: Uint8Array;
  readonly #claim: Claim | undefined;
  /** These lists have each member at most once. */
  readonly #claimants: NodeId[] = [];
  readonly #presumed: NodeId[] = [];
  readonly #asked: NodeId[] = [];
  readonly #pending: NodeId[] = [];
  readonly #standIns: NodeId[] = [];
  readonly #outcome = Promise.withResolvers<Uint8Array | undefined>();
  #isOver = false;

  constructor(
    node: LocalNode,
    write: PendingWrite,
    set: ReplicaSet,
    key: Uint8Array,
    claim: Claim | undefined,
  ) {
    this.#node = node;
    this.#write = write;
    this.#set = set;
    this.#key = key;
    this.#claim = claim;
    this.unaware = [node.id];
    this.ownerSets = claim === undefined ? [set.owners] : set.ownerSets;
  }

  /** Resolves with the first entry that a node returns, or with `undefined` if none does. */
  run(): Promise<Uint8Array | undefined> {
    const set = this.#set;
    if (!set.hasSelf) this.#standIns.push(this.#node.id);
    for (const { node, role, isSelf } of set.acting(true)) {
      if (isSelf) continue;
      if (role === "fallback") this.#standIns.push(node);
      this.#askOrSpare(node);
    }
    if (this.#claim !== undefined) {
      for (const replica of set.primaries.slice(set.owners.length))
        if (!replica.isSelf && !set.isReplicaDown(replica)) this.#askOrSpare(replica.node);
      this.#askClaimants(this.#claim.rivals);
      this.#askPresumed(this.#presumedHere());
    }
    this.#advance();
    return this.#outcome.promise;
  }

  countUnaware(nodes: readonly NodeId[]): number {
    let count = 0;
    for (const node of this.unaware) if (nodes.includes(node)) count++;
    return count;
  }

  /** The fallback nodes among the unaware ones. */
  get standInCount(): number {
    return this.countUnaware(this.#standIns);
  }

  /** A claimant that has not responded, and so may have applied the write. */
  get silentClaimant(): NodeId | undefined {
    return this.#claimants.find((node) => !this.unaware.includes(node));
  }

  /** A silent node of which no claim is known, but one may have been forgotten. */
  get silentPresumed(): NodeId | undefined {
    return this.#presumed.find((node) => !this.unaware.includes(node));
  }

  #askOrSpare(node: NodeId): void {
    if (this.#node.cluster.aside.has(node)) this.spared.push(node);
    else this.#ask(node);
  }

  /** A member that has left has handed its entries over, and one that was removed never returns. */
  #askClaimants(claimants: readonly NodeId[]): void {
    const { id, view } = this.#node;
    for (const node of claimants) {
      if (node === id || !view.planned.has(node) || this.#claimants.includes(node)) continue;
      this.#claimants.push(node);
      this.#ask(node);
    }
  }

  /** A member that was passed over may no longer be a replica. */
  #presumedHere(): NodeId[] {
    const { holders, partition, view } = this.#set;
    const { missed } = this.#node.cluster.claims;
    const presumed = holders.filter((node) => missed.includes(node));
    for (const { id, partitions } of view.state.absences.values())
      if (missed.wasPassedOverLately(id) && partitions.includes(partition)) presumed.push(id);
    return presumed;
  }

  /** Holding up first attempts too would stop all counters after a restart beside a dead node. */
  #askPresumed(presumed: readonly NodeId[]): void {
    if (this.#write.request.isFirstAttempt === true) return;
    const { id, view } = this.#node;
    for (const node of presumed) {
      const isMember = node !== id && view.planned.has(node);
      if (!isMember || this.#presumed.includes(node)) continue;
      this.#presumed.push(node);
      this.#ask(node);
    }
  }

  #ask(node: NodeId): void {
    if (this.#asked.includes(node)) return;
    this.#asked.push(node);
    this.#pending.push(node);
    const { cluster, config, clock } = this.#node;
    const { trace } = this.#write.request;
    const message: PeerRequest =
      this.#claim === undefined
        ? { kind: "read", internalKey: this.#key, knownDigest: EMPTY_BYTES, trace }
        : { kind: "claim", entryKey: this.#key, trace };
    const leftMs = this.#write.deadlineMonoMs - clock.monoMs();
    const timeoutMs = Math.max(1, Math.min(config.replicaTimeoutMs, leftMs));
    cluster.relay.send(node, message, timeoutMs, "replica", {
      resolve: (reply) => this.#heard(node, reply),
      reject: (thrown) =>
        thrown instanceof PeerError ? this.#heard(node, undefined) : this.#outcome.reject(thrown),
    });
  }

  #heard(node: NodeId, reply: PeerReply | undefined): void {
    if (this.#isOver) return;
    this.#pending.splice(this.#pending.indexOf(node), 1);
    if (reply?.kind === "record" || reply?.kind === "claimed") {
      const entry = reply.kind === "record" ? reply.record : reply.entry;
      if (entry.length > 0 && !isIdempotencyOver(entry, this.#node.nowMs()))
        return this.#end(entry);
      this.unaware.push(node);
      if (reply.kind === "claimed") this.#askClaimants(reply.claimants);
      if (reply.kind === "claimed" && reply.presumed !== undefined)
        this.#askPresumed(reply.presumed.filter((one) => this.#set.isOwner(one)));
    }
    this.#advance();
  }

  #advance(): void {
    for (const node of this.#pending) {
      const isNeeded = this.#claimants.includes(node) || this.#presumed.includes(node);
      if (isNeeded || !this.spared.includes(node)) return;
    }
    if (this.spared.length > 0 && !this.#hasEnough) {
      for (const node of this.spared) this.#ask(node);
      if (this.#pending.length > 0) return;
    }
    this.#end(undefined);
  }

  /** So many replicas meet the majority of any claim, and the W replicas of an acknowledged attempt. */
  get #hasEnough(): boolean {
    const { consistency } = this.#write.request;
    return this.ownerSets.every((owners, at) => {
      const n = at === 0 ? consistency.n : owners.length;
      const { w } = neededOf(consistency, owners.length, at === 0);
      return this.countUnaware(owners) >= Math.max(quorumOf(n), w, n - w + 1);
    });
  }

  #end(entry: Uint8Array | undefined): void {
    this.#isOver = true;
    this.#outcome.resolve(entry);
  }
}
