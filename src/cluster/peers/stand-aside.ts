/**
 * The nodes that stand aside because they are slow, as far as this node knows, including itself
 * (docs/decisions/slow-nodes.md). Such a node stays a replica, but coordinates no writes and leads no keys.
 *
 * Invariant: another node's entry is a lease from that node, and ends here before it ends there. A node forgets
 * its lease in a restart, so the lease ends here with the generation that granted it.
 */
import type { NodeId } from "../../gossip/member.ts";
import type { Clock } from "../../ports/clock.ts";

export interface AsideLease {
  /** Monotonic. */
  readonly untilMs: number;
  /** It may be the only node that knows the first attempt of a write with an `Idempotency-Key`. */
  readonly hasDoubts: boolean;
}

/** After its last lease, a node waits this long for the writes that the next replica is still coordinating. */
const RETURN_MS = 200;

export class StandAside {
  /** Settles when the writes have ended that this node began before it stood aside. */
  draining: Promise<void> | undefined;
  /**
   * The monotonic time at which a write with an `Idempotency-Key`, coordinated here, last ended with an unknown
   * outcome.
   */
  lastDoubtMs = -Infinity;
  /** The number of such writes that are still in flight. */
  unsettled = 0;
  /**
   * Until then, other nodes may skip this node when they look for an earlier attempt, so it coordinates no write that
   * must not be applied twice.
   */
  sparedUntilMs = -Infinity;
  readonly #generationOf: (node: NodeId) => number;
  readonly #clock: Clock;
  /** At most one for each member. */
  readonly #leases = new Map<NodeId, AsideLease & { readonly generation: number }>();

  constructor(clock: Clock, generationOf: (node: NodeId) => number) {
    this.#generationOf = generationOf;
    this.#clock = clock;
  }

  has(node: NodeId): boolean {
    return this.leaseOf(node) !== undefined;
  }

  leaseOf(node: NodeId): AsideLease | undefined {
    if (this.#leases.size === 0) return undefined;
    const lease = this.#leases.get(node);
    if (lease === undefined) return undefined;
    const isRestarted = lease.generation !== this.#generationOf(node);
    const leftMs = isRestarted ? -Infinity : lease.untilMs - this.#clock.monoMs();
    if (leftMs < -RETURN_MS) this.#leases.delete(node);
    return leftMs > 0 ? lease : undefined;
  }

  get all(): readonly NodeId[] {
    return [...this.#leases.keys()].filter((node) => this.has(node));
  }

  set(node: NodeId, lease: AsideLease): void {
    this.#leases.set(node, { ...lease, generation: this.#generationOf(node) });
  }

  /** The wait before this node may coordinate a write that depends on the stored value; `undefined` for none. */
  untilReturned(self: NodeId): Promise<void> | undefined {
    if (this.#leases.size === 0 || this.has(self)) return undefined;
    const leftMs =
      (this.#leases.get(self)?.untilMs ?? -Infinity) + RETURN_MS - this.#clock.monoMs();
    return leftMs > 0 ? this.#clock.sleep(leftMs) : undefined;
  }
}
