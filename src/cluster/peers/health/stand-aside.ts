/**
 * The nodes that stand aside because they are slow, far or lossy, as far as this node knows, including itself
 * (docs/internals/decisions/failures.md#slow-nodes). Such a node stays a replica, but coordinates no writes and leads
 * no keys.
 *
 * Invariant: another node's entry is a lease from that node, and ends here before it ends there. A node forgets
 * its lease in a restart, so the lease ends here with the generation that granted it.
 *
 * Reads avoid such a node by the delay that its lease states, and a strong read whose other replicas differ asks the
 * leader instead. The node rejects forwarded writes, so a node without a lease reaches the same next replica. If no
 * other replica accepts a write, the first one that stands aside coordinates it: a slow one before a far one, and a
 * lossy one last. Each names its cause in its rejection, so that nodes with different leases choose the same one.
 *
 * The node stops before the next replica begins, and resumes only after the requesters' leases have expired or it has
 * restarted. A command or conditional write that has not finished within a second therefore goes to the next replica,
 * and after a lease the node waits another 200 ms before it coordinates one.
 *
 * - A node whose link stalls is asked up to eight times, as is one that passes a write on, or that a relay cannot
 *   reach. Writes that avoid a link are never late on it.
 * - A lossy node does not pass over a silent coordinator or leader, and fails its own clients' conditional writes
 *   instead. A rival would fail those of the healthy nodes.
 * - A lossy node is offered no write that another replica has passed on. A brief stall of the healthy nodes would make
 *   their writes wait for it.
 * - A far node still coordinates its clients' writes that have a context. Its lease lapses 25 s after the last write.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { ASIDE_CAUSES, type AsideCause, type AsideVerdict } from "./aside-verdict.ts";

export interface AsideLease extends AsideVerdict {
  /** Monotonic. */
  readonly untilMs: number;
}

/** By the nodes that have passed a write on. */
export type ToldCauses = ReadonlyMap<NodeId, AsideCause | undefined>;

/** After its last lease, a node waits this long for the writes that the next replica is still coordinating. */
const RETURN_MS = 200;

export class StandAside {
  #draining: Promise<void> | undefined;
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

  /** `undefined` for a node that does not stand aside. */
  causeOf(node: NodeId): AsideCause | undefined {
    return this.leaseOf(node)?.cause;
  }

  /** A steady distance is no fault. */
  isFaulty(node: NodeId): boolean {
    return (this.causeOf(node) ?? "far") !== "far";
  }

  isLossy(node: NodeId): boolean {
    return this.causeOf(node) === "lossy";
  }

  /**
   * The order in which nodes that stand aside coordinate if no other one does.
   *
   * @param told the causes that the nodes have named themselves, which count before the leases
   */
  byCause(nodes: readonly NodeId[], told?: ToldCauses): readonly NodeId[] {
    if (nodes.length === 1) return nodes;
    const rankOf = (node: NodeId): number =>
      ASIDE_CAUSES.indexOf(told?.get(node) ?? this.causeOf(node) ?? "slow");
    return nodes.toSorted((a, b) => rankOf(a) - rankOf(b));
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

  /** Settles when the writes have ended that this node began before it stood aside; `undefined` once they have. */
  get draining(): Promise<void> | undefined {
    return this.#draining;
  }

  drainUntil(drained: Promise<unknown>): void {
    this.#draining = drained.then(() => void (this.#draining = undefined));
  }

  /**
   * Throws if coordinating a write that must not be applied twice would violate the lease that this node has granted.
   *
   * @param wasAside this node stood aside already when it took the write, because no other replica would
   */
  expectLeaseKept(self: NodeId, request: WriteRequest, wasAside: boolean): void {
    if (!this.has(self)) return;
    // The write has outlasted the drain, and the next replica may already be coordinating.
    if (!wasAside && this.#draining === undefined && dependsOnStored(request))
      throw standingAside(this.causeOf(self));
  }
}

/** It names the cause, because the nodes that forward writes hold different leases, and must choose one coordinator. */
export function standingAside(asideCause: AsideCause | undefined): HutchError {
  const message = "Cannot take the write: this node is slow, and stands aside";
  return new HutchError("unavailable", message, { data: { standsAside: true, asideCause } });
}

export function toldCause({ data }: HutchError): AsideCause | undefined {
  return ASIDE_CAUSES.find((cause) => cause === data["asideCause"]);
}

export function isPassedOn(thrown: unknown): thrown is HutchError {
  return thrown instanceof HutchError && thrown.data["standsAside"] === true;
}
