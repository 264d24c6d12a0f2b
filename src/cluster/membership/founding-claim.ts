/**
 * Mutual exclusion between nodes that are each their own first seed, by one flag for each: its *claim*.
 *
 *   a node claims while it could found, that is, while all its seeds respond as new nodes
 *   it withdraws its claim while it sees that of a lower id, and waits while it sees that of a higher one
 *   it founds after a round of requests in which it has claimed throughout, and has seen no other claim
 *
 * Invariant: of two nodes that ask each other, only one founds. Each claims before it asks, so the later of the two
 * requests sees a claim, or the cluster.
 *
 * Their seeds need not list each other. A node remembers the first seeds that ask it as *rivals*, and names them in its
 * responses. A first seed asks all rivals that it knows, so two meet if one is a seed of the other, or if they share
 * one. A rival that is silent holds up nothing, because the operator has not made it a seed.
 *
 * A node without a rival, as with one list of seeds, claims and founds in one step. Any rival has yet to ask it.
 *
 * Burns: "Mutual exclusion with linear waiting using binary shared variables" has the idea of one flag and an order.
 */
import type { NodeId } from "../../gossip/member.ts";
import type { PeerAddress } from "../../ports/transport.ts";

/** Further rivals are not remembered, and meet only those that have them as seeds. */
export const RIVALS_MAX = 64;

export interface Rival {
  readonly id: NodeId;
  readonly peerAddress: PeerAddress;
}

export class FoundingClaim {
  readonly #self: NodeId;
  readonly #rivals = new Map<NodeId, Rival>();
  isClaiming = false;

  constructor(self: NodeId) {
    this.#self = self;
  }

  get rivals(): readonly Rival[] {
    return [...this.#rivals.values()];
  }

  noteRival({ id, peerAddress }: Rival): void {
    if (id !== this.#self && this.#rivals.size < RIVALS_MAX)
      this.#rivals.set(id, { id, peerAddress });
  }

  /**
   * Ends a round in which this node could have founded. Returns true if it may do so now.
   *
   * @param asked the nodes that this round has asked
   * @param claimants those of them that have responded with a claim
   */
  mayFound(asked: ReadonlySet<NodeId>, claimants: readonly NodeId[]): boolean {
    const others = claimants.filter((id) => id !== this.#self);
    const hasClaimed = this.isClaiming;
    this.isClaiming = others.every((id) => id > this.#self);
    const hasMetAll = this.#rivals.keys().every((id) => hasClaimed && asked.has(id));
    return hasMetAll && others.length === 0;
  }
}
