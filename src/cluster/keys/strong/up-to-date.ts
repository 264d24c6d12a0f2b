/**
 * Finds out whether a leader is up to date: whether its copy holds every version that an earlier term can have
 * committed in a group. Such a leader asks for no key before it decides (`leader.ts`).
 *
 * The promise phase carries the leader's Merkle root of the partition, and a replica compares it with its own after its
 * promise has taken effect. Equal roots mean that the leader had all that this replica will ever accept from earlier
 * terms. A majority of such replicas meets every majority that has committed a version.
 *
 * Invariant: a leader that is up to date has lost no record since it read the roots that were compared. These end the
 * state, together with the comparisons in flight:
 *
 *   a later term, a restart       the state belongs to one `Lead`, in memory
 *   a full disk                   the store rolls back
 *   damage, a reverted machine    `ReplicaState.lost`
 *   a quarantined value           `suspect-keeper.ts` withdraws it from the replica
 *   a dropped partition           the layout has changed before, and nothing is compared during that change
 *   another replication factor    the bucket has changed before, and its records belong to another tree
 *
 * Tombstone collection and trimming lose nothing that a decision needs. `MerkleIndex.exactRootOf` lists the paths that
 * change records past the tree.
 *
 * The state also ends after a pause, and after a version has found no majority. That is not needed for safety: the
 * leader may be deposed or cut off, and a write that fails in the promise phase has a certain outcome.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { isMajority } from "../../../quorum/agreement.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { StrongOwners } from "./owners.ts";
import type { Heard } from "./round.ts";
import type { StrongCopy } from "./strong-copy.ts";

/** The comparisons of one term. */
interface Comparisons {
  /** The replicas whose root was equal. */
  readonly equal: Set<NodeId>;
  isEnough: boolean;
}

/** The comparison of one promise phase. */
export interface Comparison {
  readonly root: Uint8Array;
  count(heard: Heard): void;
}

export class UpToDate<Lead extends object> {
  readonly #copies: StrongCopy;
  readonly #owners: StrongOwners;
  #byLead: WeakMap<Lead, Comparisons> = new WeakMap();

  constructor(copies: StrongCopy, owners: StrongOwners) {
    const { store, events, data } = copies.node;
    this.#copies = copies;
    this.#owners = owners;
    const forget = (): void => this.forget();
    store.onRollback(forget);
    data.state.stopsVouching.on(forget);
    events.valueWithdrawn.on(forget);
    events.layoutsChanged.on(forget);
    events.bucketsChanged.on(forget);
    events.paused.on(forget);
  }

  forget(): void {
    this.#byLead = new WeakMap();
  }

  holdsFor(lead: Lead): boolean {
    return this.#byLead.get(lead)?.isEnough === true;
  }

  /** Returns `undefined` if this promise phase compares nothing. */
  compare(lead: Lead, place: KeyPlace): Comparison | undefined {
    const { id, clusterVersion, view } = this.#copies.node;
    if (this.holdsFor(lead) || view.isChanging || !clusterVersion.hasReached(19)) return undefined;
    const root = this.#copies.rootOf(place);
    if (root === undefined) return undefined;
    const sets = this.#owners.setsOf(place);
    const known = this.#byLead.getOrInsert(lead, { equal: new Set([id]), isEnough: false });
    const count = (heard: Heard): void => {
      for (const [owner, { isYes, isSame }] of heard) if (isYes && isSame) known.equal.add(owner);
      known.isEnough = isMajority(sets, (owner) => known.equal.has(owner));
    };
    return { root, count };
  }
}
