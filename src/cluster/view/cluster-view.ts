/**
 * What this node believes of the cluster at one moment: layouts and members together, immutable, pinned by each
 * operation. The gossip service swaps in the next one.
 *
 *   readLayout   whom reads ask, who mints, who stands in: the oldest active layout until everybody has handed over to
 *                a newer one
 *   layout       the newest: where the cluster is going to
 *   layouts      all active ones: a write needs its acknowledgements among the owners of each
 *
 * Nearly always they are one and the same. Ownership comes from layouts alone; liveness only says who is asked and who
 * stands in.
 */
import { type Member, NO_ADDRESS, type NodeId } from "../../gossip/member.ts";
import type { LayoutState } from "../../ring/layout-state.ts";
import type { Layout, LayoutMember } from "../../ring/layout.ts";
import { preferenceList } from "../../ring/preference-list.ts";
import type { Bucket, KeyPlace } from "../buckets/bucket-properties.ts";
import {
  type ReplicaCount,
  type CopiesNow,
  copiesByBucket,
  copiesIn,
} from "../buckets/replica-count.ts";

export class ClusterView {
  readonly state: LayoutState;
  readonly layout: Layout;
  readonly readLayout: Layout;
  /** The oldest first. */
  readonly layouts: readonly Layout[];
  readonly self: NodeId;
  /** By node id; the node itself included, its own phase as it tells the others. */
  readonly members: ReadonlyMap<NodeId, Member>;
  /** Members of any active layout, without those that are gone for ever. */
  readonly planned: ReadonlyMap<NodeId, LayoutMember>;
  /** Buckets of which the active layouts say how many copies they have. */
  private readonly copiesNow: ReadonlyMap<string, CopiesNow>;

  constructor(state: LayoutState, self: NodeId, members: ReadonlyMap<NodeId, Member>) {
    this.state = state;
    this.layout = state.newest;
    this.readLayout = state.readLayout;
    this.layouts = state.layouts;
    this.self = self;
    this.members = members;
    this.planned = state.members;
    this.copiesNow = copiesByBucket(state.layouts);
  }

  /** All other nodes that may own something, down or not. */
  get others(): readonly NodeId[] {
    return [...this.planned.keys()].filter((id) => id !== this.self);
  }

  /** Does this node have all that reads ask for? One that joins a node alone, or leaves it behind, has not. */
  get isWhole(): boolean {
    const { members } = this.readLayout;
    return members.length === 1 && members[0]!.id === this.self;
  }

  /** Is ownership on its way from one layout to another? */
  get isChanging(): boolean {
    return this.layouts.length > 1;
  }

  /** Some layout names this node; while it joins none does, and nobody waits for what it does. */
  get isMember(): boolean {
    return this.planned.has(this.self);
  }

  /** The newest layout does not name this node any more: it hands over what it has, and ends. */
  get isLeaving(): boolean {
    return this.isMember && !this.isStaying(this.self);
  }

  /** Does the newest layout name the node? */
  isStaying(node: NodeId): boolean {
    return this.layout.members.some(({ id }) => id === node);
  }

  /** Of how many owners quorums are counted now. */
  effectiveN(copies: ReplicaCount): number {
    return Math.min(copiesIn(this.readLayout, copies), this.readLayout.members.length);
  }

  /** How many copies the keys of a bucket have, in each layout. */
  copiesOf({ name, properties }: Bucket): ReplicaCount {
    return this.copiesNow.get(name)?.copies ?? properties.n;
  }

  /** What its n is to be; until then the layouts go by what it was. */
  wantedN({ name, properties }: Bucket): number {
    return this.copiesNow.get(name)?.n ?? properties.n;
  }

  /** Every node of the layout that reads use, owners first, then fallbacks in ring order; each once. */
  walk(partition: number): readonly NodeId[] {
    return preferenceList(this.readLayout, partition);
  }

  /** Whom reads ask, and who mints. */
  owners(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return firstOf(this.walk(partition), copiesIn(this.readLayout, copies));
  }

  /** `owners` of a key. */
  ownersOf({ bucket, partition }: KeyPlace): readonly NodeId[] {
    return this.owners(partition, this.copiesOf(bucket));
  }

  /** `holders` of a key. */
  holdersOf({ bucket, partition }: KeyPlace): readonly NodeId[] {
    return this.holders(partition, this.copiesOf(bucket));
  }

  /** The nodes that are to own the partition. */
  nextOwners(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return ownersIn(this.layout, partition, copies);
  }

  /**
   * The owners in each active layout, those of `owners` first; equal sets once. A node that is gone for ever still
   * counts as an owner that is down.
   */
  ownerSets(partition: number, copies: ReplicaCount): readonly (readonly NodeId[])[] {
    return this.ownership(partition, copies).sets;
  }

  /** Owners in any active layout: all that may hold the partition's keys. */
  holders(partition: number, copies: ReplicaCount): readonly NodeId[] {
    return this.ownership(partition, copies).holders;
  }

  private ownership(partition: number, copies: ReplicaCount): Ownership {
    const known = ownershipsOf(this.state, copies);
    return (known[partition] ??= this.findOwnership(partition, copies));
  }

  private findOwnership(partition: number, copies: ReplicaCount): Ownership {
    const sets = this.distinctSets(partition, copies);
    return { sets, holders: sets.length === 1 ? sets[0]! : [...new Set(sets.flat())] };
  }

  private distinctSets(partition: number, copies: ReplicaCount): readonly (readonly NodeId[])[] {
    const sets = [this.owners(partition, copies)];
    if (!this.isChanging) return sets;
    for (const layout of this.layouts) {
      const set = ownersIn(layout, partition, copies);
      if (!sets.some((known) => isSameSet(known, set))) sets.push(set);
    }
    return sets;
  }

  isUp(node: NodeId): boolean {
    if (node === this.self) return true;
    const member = this.members.get(node);
    return member !== undefined && member.liveness !== "down" && member.record.phase !== "left";
  }

  /** Its word about absences counts and it may mint. */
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

  /** As people know it. */
  nameOf(node: NodeId): string {
    return this.members.get(node)?.record.name ?? this.planned.get(node)?.name ?? node;
  }
}

/** The owners of one partition, for one number of copies. */
interface Ownership {
  readonly sets: readonly (readonly NodeId[])[];
  readonly holders: readonly NodeId[];
}

/**
 * Kept with the state of the layouts, because every operation asks: by number of copies and partition. Of more numbers,
 * those asked for last.
 */
const COPIES_KEPT_MAX = 16;
const ownershipsOfStates = new WeakMap<LayoutState, Map<ReplicaCount, Ownership[]>>();

function ownershipsOf(state: LayoutState, copies: ReplicaCount): Ownership[] {
  let kept = ownershipsOfStates.get(state);
  if (kept === undefined) ownershipsOfStates.set(state, (kept = new Map()));
  let known = kept.get(copies);
  if (known !== undefined) return known;
  if (kept.size >= COPIES_KEPT_MAX) kept.clear();
  known = new Array<Ownership>(state.newest.q);
  kept.set(copies, known);
  return known;
}

/** The owners in one layout. */
export function ownersIn(
  layout: Layout,
  partition: number,
  copies: ReplicaCount,
): readonly NodeId[] {
  return firstOf(preferenceList(layout, partition), copiesIn(layout, copies));
}

function firstOf(list: readonly NodeId[], n: number): readonly NodeId[] {
  return n >= list.length ? list : list.slice(0, n);
}

function isSameSet(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((node) => b.includes(node));
}
