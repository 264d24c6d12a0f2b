/**
 * This node's immutable snapshot of the cluster, consisting of layouts and members. Each operation keeps the view with
 * which it started, and the gossip service installs the next one.
 *
 *   readLayout   determines the replicas for reads, the coordinators and the fallback nodes; it is the oldest active
 *                layout until all nodes have handed over to a newer one
 *   layout       the newest layout, to which the cluster is moving
 *   layouts      all active layouts; a write needs its acknowledgements from the replicas of each
 *
 * Outside a layout change, they are all the same. Only layouts determine the replicas. Liveness only determines which
 * of them are asked, and which fallback nodes are used.
 */
import { type Member, NO_ADDRESS, type NodeId } from "../../../gossip/member.ts";
import { Voters } from "../../../gossip/voters.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import { preferenceList, preferredAt } from "../../../ring/preference-list.ts";
import type { Bucket, KeyPlace } from "../buckets/bucket-properties.ts";
import {
  type ReplicaCount,
  type CopiesNow,
  copiesByBucket,
  copiesIn,
} from "../buckets/replica-count.ts";
import { Ownerships, ownersIn } from "./ownerships.ts";

export { ownersIn };

export class ClusterView {
  readonly state: LayoutState;
  readonly layout: Layout;
  readonly readLayout: Layout;
  /** The oldest first. */
  readonly layouts: readonly Layout[];
  readonly self: NodeId;
  /** By node id. It includes this node, with the phase that it announces. */
  readonly members: ReadonlyMap<NodeId, Member>;
  /** The members of all active layouts, without the permanently removed ones. */
  readonly planned: ReadonlyMap<NodeId, LayoutMember>;
  /** True if an active layout contains this node. No layout contains a joining node, so no node waits for it. */
  readonly isMember: boolean;
  /** The buckets whose replication factor the active layouts determine. */
  private readonly copiesNow: ReadonlyMap<string, CopiesNow>;
  private readonly ownerships: Ownerships;
  private knownOthers: readonly NodeId[] | undefined;
  private knownDown: readonly NodeId[] | undefined;

  constructor(state: LayoutState, self: NodeId, members: ReadonlyMap<NodeId, Member>) {
    this.state = state;
    this.layout = state.newest;
    this.readLayout = state.readLayout;
    this.layouts = state.layouts;
    this.self = self;
    this.members = members;
    this.planned = state.members;
    this.isMember = state.members.has(self);
    this.copiesNow = copiesByBucket(state.layouts);
    this.ownerships = Ownerships.under(this.layouts, this.readLayout);
  }

  /** All other nodes that may hold data, including those that are down. */
  get others(): readonly NodeId[] {
    return (this.knownOthers ??= [...this.planned.keys()].filter((id) => id !== this.self));
  }

  /** `others` by their random ids, beginning after this node, so that not all nodes turn to the same member first. */
  get following(): readonly NodeId[] {
    const sorted = this.others.toSorted();
    return [...sorted.filter((id) => id > this.self), ...sorted.filter((id) => id < this.self)];
  }

  get voters(): Voters {
    return votersOfMembers.getOrInsertComputed(this.planned, (all) => new Voters(all.values()));
  }

  /** Those of `others` that are not up. */
  get down(): readonly NodeId[] {
    return (this.knownDown ??= this.others.filter((id) => !this.isUp(id)));
  }

  /**
   * True if this node is the only member of the read layout, and so has all data. That is false for a node that is
   * joining a single node, or leaving one.
   */
  get isWhole(): boolean {
    const { members } = this.readLayout;
    return members.length === 1 && members[0]!.id === this.self;
  }

  /** True during a layout change. */
  get isChanging(): boolean {
    return this.layouts.length > 1;
  }

  /** True if the newest layout no longer contains this node, which then hands over its data and exits. */
  get isLeaving(): boolean {
    return this.isChanging && this.isMember && !this.isStaying(this.self);
  }

  /** True once reads have moved away from this leaving node. Its disk is about to be discarded. */
  get isDeparting(): boolean {
    if (this.state.removed.has(this.self)) return true;
    return (
      this.isLeaving && !idsOfLayouts.getOrInsertComputed(this.readLayout, idsIn).has(this.self)
    );
  }

  /** True if the newest layout contains the node. */
  isStaying(node: NodeId): boolean {
    return idsOfLayouts.getOrInsertComputed(this.layout, idsIn).has(node);
  }

  /** The number of replicas over which quorums are currently counted. */
  effectiveN(copies: ReplicaCount): number {
    return Math.min(copiesIn(this.readLayout, copies), this.readLayout.members.length);
  }

  /** The replication factor of a bucket, for each layout. */
  copiesOf({ name, properties }: Bucket): ReplicaCount {
    if (this.copiesNow.size === 0) return properties.n;
    return this.copiesNow.get(name)?.copies ?? properties.n;
  }

  /** The requested n of the bucket. The layouts use the previous one until the change is complete. */
  wantedN({ name, properties }: Bucket): number {
    return this.copiesNow.get(name)?.n ?? properties.n;
  }

  /** The whole preference list in the read layout, for reports. Requests and loops use `preferredAt` or `owners`. */
  walk(partition: number): readonly NodeId[] {
    return preferenceList(this.readLayout, partition);
  }

  /** One node of the preference list in the read layout; `undefined` beyond its end. */
  preferredAt(partition: number, rank: number): NodeId | undefined {
    return preferredAt(this.readLayout, partition, rank);
  }

  /** The replicas that serve reads and coordinate writes. */
  owners(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return ownersIn(this.readLayout, partition, copies);
  }

  /** `owners` of a key. */
  ownersOf({ bucket, partition }: KeyPlace): readonly NodeId[] {
    return this.owners(partition, this.copiesOf(bucket));
  }

  /** `holders` of a key. */
  holdersOf({ bucket, partition }: KeyPlace): readonly NodeId[] {
    return this.holders(partition, this.copiesOf(bucket));
  }

  /** True if this node replicates the partition neither in the oldest layout nor in one up to that version. */
  isForeignUpTo(version: number, partition: number, copies: ReplicaCount): boolean {
    return this.layouts
      .filter((layout, at) => at === 0 || layout.version <= version)
      .every((layout) => !ownersIn(layout, partition, copies).includes(this.self));
  }

  /** The replicas of the partition in the newest layout. */
  nextOwners(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return ownersIn(this.layout, partition, copies);
  }

  /**
   * The distinct replica sets of the active layouts, that of `owners` first. A permanently removed node still counts as
   * a replica that is down.
   */
  ownerSets(partition: number, copies: ReplicaCount): readonly (readonly NodeId[])[] {
    return this.ownerships.of(partition, copies).sets;
  }

  /** The replicas in all active layouts, which are all nodes that may hold the partition's keys. */
  holders(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return this.ownerships.of(partition, copies).holders;
  }

  /** The partitions among whose `holders` this node is, in ascending order. Periodic work loops over these. */
  held(copies: ReplicaCount): readonly number[] {
    return this.ownerships.heldBy(this.self, copies);
  }

  isUp(node: NodeId): boolean {
    if (node === this.self) return true;
    const member = this.members.get(node);
    return member !== undefined && member.liveness !== "down" && member.record.phase !== "left";
  }

  /** A serving node may coordinate writes, and its report of an absent key counts. */
  isServing(node: NodeId): boolean {
    const member = this.members.get(node);
    return member !== undefined && this.isUp(node) && member.record.phase === "serving";
  }

  incarnationOf(node: NodeId): number {
    return this.members.get(node)?.record.incarnation ?? 0;
  }

  /** Where the node was last seen; `undefined` for a member of a fork that has not been found yet. */
  addressOf(node: NodeId): string | undefined {
    const known = this.members.get(node)?.record ?? this.planned.get(node);
    return known?.peerAddress === NO_ADDRESS ? undefined : known?.peerAddress;
  }

  /** The configured name of the node. */
  nameOf(node: NodeId): string {
    const known = this.members.get(node)?.record ?? this.planned.get(node);
    if (known !== undefined) return known.name;
    const staged = this.state.staged.get(node);
    return staged?.kind === "join" ? staged.member.name : node;
  }
}

const votersOfMembers = new WeakMap<ClusterView["planned"], Voters>();
const idsOfLayouts = new WeakMap<Layout, ReadonlySet<NodeId>>();

function idsIn({ members }: Layout): ReadonlySet<NodeId> {
  return new Set(members.map(({ id }) => id));
}
