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
 */
import type { NodeId } from "../../gossip/member.ts";
import type { ReplicaRole } from "../../quorum/read-quorum.ts";
import { COPIES_MAX } from "../../ring/layout.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { Peers } from "../peers/peer-messages.ts";
import type { StandAside } from "../peers/stand-aside.ts";

export interface ActingReplica {
  readonly node: NodeId;
  /** The replica for which the node acts, which is the node itself if it is a replica. */
  readonly owner: NodeId;
  readonly role: ReplicaRole;
}

export class ReplicaSet {
  readonly view: ClusterView;
  readonly owners: readonly NodeId[];
  /** The replicas of each active layout, `owners` first. */
  readonly ownerSets: readonly (readonly NodeId[])[];
  /** The union of the replica sets. */
  readonly holders: readonly NodeId[];
  private readonly peers: Peers;
  private readonly partition: number;
  /** The position at which the search for the next fallback node continues. */
  private nextOnWalk: number;

  constructor(view: ClusterView, peers: Peers, { bucket, partition }: KeyPlace) {
    const copies = view.copiesOf(bucket);
    this.view = view;
    this.peers = peers;
    this.partition = partition;
    this.ownerSets = view.ownerSets(partition, copies);
    this.owners = this.ownerSets[0]!;
    this.holders = view.holders(partition, copies);
    this.nextOnWalk = this.owners.length;
  }

  /** True for a replica in any active layout. */
  isOwner(node: NodeId): boolean {
    return this.holders.includes(node);
  }

  isDown(node: NodeId): boolean {
    if (node === this.view.self) return false;
    if (!this.view.isUp(node)) return true;
    // Calling `isReachable` also triggers an occasional new connection attempt.
    return this.peers.isConnectionRefused(node) && !this.peers.isReachable(node);
  }

  isReachable(node: NodeId): boolean {
    return node === this.view.self || (!this.isDown(node) && this.peers.isReachable(node));
  }

  /** The replicas that may coordinate, in ring order. Those that stand aside come later, and unreachable ones last. */
  minters(aside?: StandAside): NodeId[] {
    const minters: NodeId[] = [];
    let slow: NodeId[] | undefined;
    let unreachable: NodeId[] | undefined;
    for (const node of this.owners) {
      if (!this.view.isServing(node) || this.isDown(node)) continue;
      if (!this.isReachable(node)) (unreachable ??= []).push(node);
      else if (aside?.has(node) === true) (slow ??= []).push(node);
      else minters.push(node);
    }
    if (slow !== undefined) minters.push(...slow);
    if (unreachable !== undefined) minters.push(...unreachable);
    return minters;
  }

  /**
   * True if the cluster considers the replica alive, even if this node cannot reach it. Other nodes then keep sending
   * it their Redis commands, and a second coordinator would return the same counts twice.
   */
  isAliveForOthers(node: NodeId): boolean {
    const isAlive = this.view.members.get(node)?.liveness === "alive";
    return isAlive && this.view.isServing(node) && !this.peers.isConnectionRefused(node);
  }

  /** The next healthy node in the preference list that has not been used as a fallback yet. */
  takeFallback(): NodeId | undefined {
    for (;;) {
      const node = this.view.preferredAt(this.partition, this.nextOnWalk++);
      if (node === undefined || this.mayBeFallback(node)) return node;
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
    for (const owner of this.owners)
      if (!this.isDown(owner)) acting.push({ node: owner, owner, role: "primary" });
      else if (isSloppy) {
        fallbacks ??= this.fallbacks(this.owners.filter((node) => this.isDown(node)).length);
        const node = fallbacks.shift();
        if (node !== undefined) acting.push({ node, owner, role: "fallback" });
      }
    return acting;
  }

  /** The acknowledgements that a write can currently get from a replica set, by default that of the read layout. */
  countPossible(
    isSloppy: boolean,
    owners: readonly NodeId[] = this.owners,
  ): { readonly all: number; readonly primary: number } {
    let primary = 0;
    for (const owner of owners) if (!this.isDown(owner)) primary++;
    const missing = owners.length - primary;
    const standing = isSloppy && missing > 0 ? this.fallbacks(missing).length : 0;
    return { all: primary + standing, primary };
  }
}
