/**
 * The nodes that currently act for a key: its replicas, and a fallback node for each replica that is down.
 *
 *   owners      the first n nodes of the preference list, for the bucket's replication factor in the read layout;
 *               liveness never changes them
 *   ownerSets   the replicas in each active layout; a write needs its acknowledgements in each
 *   acting      each replica that is not down, or the fallback node that replaces it
 *
 * A node is *down* if the failure detector says so or its connection is refused. Only then are a fallback node and
 * hints used. A node is *unreachable* if there is any reason not to wait for it now, such as an open circuit breaker.
 * That only changes the order in which nodes are asked.
 *
 * The fields follow from the view, and all requests of a partition share them (`replica-sets.ts`). Connections
 * change without a new view, so the methods check them at each call.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { ReplicaRole } from "../../../quorum/read-quorum.ts";
import { COPIES_MAX } from "../../../ring/layout.ts";
import type { ReplicaCount } from "../buckets/replica-count.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { Peers } from "../../peers/peer-messages.ts";

export interface ActingReplica {
  readonly node: NodeId;
  /** The replica for which the node acts, which is the node itself if it is a replica. */
  readonly owner: NodeId;
  readonly role: ReplicaRole;
  /** The remaining fields describe `node` in the view of the set. */
  readonly name: string;
  readonly isSelf: boolean;
  readonly isUp: boolean;
  readonly isServing: boolean;
}

export class ReplicaSet {
  readonly view: ClusterView;
  readonly owners: readonly NodeId[];
  /** The replicas of each active layout, `owners` first. */
  readonly ownerSets: readonly (readonly NodeId[])[];
  /** The union of the replica sets. */
  readonly holders: readonly NodeId[];
  /** The same nodes as `holders`, which begin with `owners`. */
  readonly primaries: readonly ActingReplica[];
  /** This node is among the `holders`. */
  readonly hasSelf: boolean;
  readonly partition: number;
  readonly copies: ReplicaCount;
  private readonly peers: Peers;

  /** @param known sets of this view by their replicas; equal sets share their arrays, which then stay in the cache */
  constructor(
    view: ClusterView,
    peers: Peers,
    { bucket, partition }: KeyPlace,
    known?: Map<string, ReplicaSet>,
  ) {
    const copies = view.copiesOf(bucket);
    const ownerSets = view.ownerSets(partition, copies);
    const name = ownerSets.join(" ");
    const equal = known?.get(name);
    this.view = view;
    this.peers = peers;
    this.partition = partition;
    this.copies = copies;
    this.ownerSets = equal?.ownerSets ?? ownerSets;
    this.owners = this.ownerSets[0]!;
    this.holders = equal?.holders ?? view.holders(partition, copies);
    this.hasSelf = this.holders.includes(view.self);
    this.primaries = equal?.primaries ?? this.holders.map((node) => this.actingFor(node, node));
    if (equal === undefined) known?.set(name, this);
  }

  /** `node` as the replica `owner`, or as its fallback node. */
  actingFor(owner: NodeId, node: NodeId): ActingReplica {
    const { view } = this;
    return {
      node,
      owner,
      role: node === owner ? "primary" : "fallback",
      name: view.nameOf(node),
      isSelf: node === view.self,
      isUp: view.isUp(node),
      isServing: view.isServing(node),
    };
  }

  /** True for a replica in any active layout. */
  isOwner(node: NodeId): boolean {
    return this.holders.includes(node);
  }

  isDown(node: NodeId): boolean {
    return node !== this.view.self && (!this.view.isUp(node) || this.isRefusing(node));
  }

  /** `isDown` without a lookup in the view. */
  isReplicaDown({ node, isSelf, isUp }: ActingReplica): boolean {
    return !isSelf && (!isUp || this.isRefusing(node));
  }

  private isRefusing(node: NodeId): boolean {
    // Calling `isReachable` also triggers an occasional new connection attempt.
    return this.peers.isConnectionRefused(node) && !this.peers.isReachable(node);
  }

  isReachable(node: NodeId): boolean {
    return node === this.view.self || (!this.isDown(node) && this.peers.isReachable(node));
  }

  /**
   * True if the cluster considers the replica alive, even if this node cannot reach it. Other nodes then keep sending
   * it their Redis commands, and a second coordinator would return the same counts twice.
   */
  isAliveForOthers(node: NodeId): boolean {
    const isAlive = this.view.members.get(node)?.liveness === "alive";
    return isAlive && this.view.isServing(node) && !this.peers.isConnectionRefused(node);
  }

  /** The first healthy node after the replicas that is not `taken`, and is not this node. */
  nextFallback(taken: readonly NodeId[]): NodeId | undefined {
    for (let rank = this.owners.length; ; rank++) {
      const node = this.view.preferredAt(this.partition, rank);
      if (node === undefined) return undefined;
      if (node !== this.view.self && !taken.includes(node) && this.mayBeFallback(node)) return node;
    }
  }

  /** The first `countMax` healthy nodes after the replicas, in the order of the preference list. */
  fallbacks(countMax: number = COPIES_MAX): NodeId[] {
    const found: NodeId[] = [];
    for (let rank = this.owners.length; found.length < countMax; rank++) {
      const node = this.view.preferredAt(this.partition, rank);
      if (node === undefined) break;
      if (this.mayBeFallback(node)) found.push(node);
    }
    return found;
  }

  /** A replica in another active layout cannot also be a fallback node, because one disk would count twice. */
  private mayBeFallback(node: NodeId): boolean {
    return this.isReachable(node) && !this.holders.includes(node);
  }

  /** The replicas that are not down and, for a sloppy quorum, a fallback node for each of the others. */
  acting(isSloppy: boolean): ActingReplica[] {
    const acting: ActingReplica[] = [];
    let fallbacks: NodeId[] | undefined;
    for (let rank = 0; rank < this.owners.length; rank++) {
      const primary = this.primaries[rank]!;
      if (!this.isReplicaDown(primary)) acting.push(primary);
      else if (isSloppy) {
        fallbacks ??= this.fallbacks(this.owners.filter((node) => this.isDown(node)).length);
        const node = fallbacks.shift();
        if (node !== undefined) acting.push(this.actingFor(primary.node, node));
      }
    }
    return acting;
  }

  /** The acknowledgements that a write can currently get from a replica set, by default that of the read layout. */
  countPossible(
    isSloppy: boolean,
    owners: readonly NodeId[] = this.owners,
  ): { readonly all: number; readonly primary: number } {
    let missing = 0;
    for (const replica of this.primaries)
      if (this.isReplicaDown(replica) && owners.includes(replica.node)) missing++;
    const primary = owners.length - missing;
    const standing = isSloppy && missing > 0 ? this.fallbacks(missing).length : 0;
    return { all: primary + standing, primary };
  }
}
