/**
 * What this node believes of its peers, and the two orders that follow from it.
 *
 *   whom to read       by the delays that this node has measured
 *   who coordinates    by the ring and the leases of `health/stand-aside.ts`
 *
 * Invariant: no measured delay orders coordinators. Observers differ, and two coordinators of one key refuse each
 * other's conditional writes.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { LOSSY_TAIL_MS } from "../../peers/health/aside-verdict.ts";
import { NO_DELAY } from "../../peers/health/link-delay.ts";
import type { StandAside } from "../../peers/health/stand-aside.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import type { Relay } from "./relay.ts";
import type { ActingReplica, ReplicaSet } from "./replica-set.ts";
import type { ViewHolder } from "./view-holder.ts";

/** Reads ask these groups in this order, and each group by delay. */
const READ_RANKS = { replica: 0, fallback: 1, unreachable: 2, syncing: 3 } as const;

type Readable = Pick<ActingReplica, "node" | "role" | "isSelf" | "isServing">;

export class PeerHealth {
  readonly #views: ViewHolder;
  readonly #peers: Peers;
  readonly #aside: StandAside;
  readonly #relay: Relay;

  constructor(views: ViewHolder, peers: Peers, aside: StandAside, relay: Relay) {
    this.#views = views;
    this.#peers = peers;
    this.#aside = aside;
    this.#relay = relay;
  }

  /** Sorts in place, by insertion because there are only a few. */
  readOrder<Replica extends Readable>(replicas: Replica[], nowMs?: number): Replica[] {
    for (let next = 1; next < replicas.length; next++) {
      const replica = replicas[next]!;
      let at = next;
      for (; at > 0 && this.#isReadBefore(replica, replicas[at - 1]!, nowMs); at--)
        replicas[at] = replicas[at - 1]!;
      replicas[at] = replica;
    }
    return replicas;
  }

  /** `readOrder` for replicas of which only the ids are known. */
  quickestFirst(nodes: readonly NodeId[], nowMs?: number): readonly NodeId[] {
    const { view } = this.#views;
    const replicas = nodes.map((node): Readable => {
      const isSelf = node === view.self;
      return { node, role: "primary", isSelf, isServing: isSelf || view.isServing(node) };
    });
    return this.readOrder(replicas, nowMs).map(({ node }) => node);
  }

  #isReadBefore(a: Readable, b: Readable, nowMs: number | undefined): boolean {
    const order = this.#readRankOf(a) - this.#readRankOf(b);
    if (order !== 0) return order < 0;
    if (a.isSelf || b.isSelf) return a.isSelf;
    return this.#readDelayMs(a.node, nowMs) < this.#readDelayMs(b.node, nowMs);
  }

  #readRankOf({ node, role, isSelf, isServing }: Readable): number {
    if (!isServing) return READ_RANKS.syncing;
    if (!isSelf && !this.#peers.isReachable(node)) return READ_RANKS.unreachable;
    return role === "primary" ? READ_RANKS.replica : READ_RANKS.fallback;
  }

  /** The mean of a peer that is not read decays, whereas writes keep measuring its link. */
  #readDelayMs(node: NodeId, nowMs: number | undefined): number {
    const { distanceMs, tailMs } = this.#peers.delayOf(node, nowMs)?.proven ?? NO_DELAY;
    const lease = this.#aside.leaseOf(node);
    return Math.max(
      this.#peers.latencyMeanMs(node, nowMs),
      tailMs >= LOSSY_TAIL_MS ? tailMs : distanceMs,
      lease?.delayMs ?? 0,
    );
  }

  /**
   * The replicas that may coordinate or lead, in ring order. Those that stand aside come later, and last those to which
   * no way leads.
   *
   * @param waitsForLink a replica that other nodes use keeps its position even then
   */
  coordinators(set: ReplicaSet, waitsForLink = false): NodeId[] {
    const fit: NodeId[] = [];
    let aside: NodeId[] | undefined;
    let unreachable: NodeId[] | undefined;
    for (let rank = 0; rank < set.owners.length; rank++) {
      const { node, isSelf, isServing } = set.primaries[rank]!;
      if (!isServing) continue;
      const isAside = this.#aside.has(node);
      if (isSelf || this.#peers.isReachable(node) || this.#keepsPosition(set, node, waitsForLink))
        (isAside ? (aside ??= []) : fit).push(node);
      else if (!this.#peers.isConnectionRefused(node)) (unreachable ??= []).push(node);
    }
    if (aside !== undefined) fit.push(...this.#aside.byCause(aside));
    if (unreachable !== undefined) fit.push(...unreachable);
    return fit;
  }

  #keepsPosition(set: ReplicaSet, node: NodeId, waitsForLink: boolean): boolean {
    if (this.isOwnFault(set, node) || this.#relay.hasWayTo(node)) return true;
    return waitsForLink && !this.#aside.has(node) && set.isAliveForOthers(node);
  }

  /**
   * True if the silence of a replica says nothing about it, because this node is the one that loses packets. To pass
   * over that replica would give the clients of the healthy nodes a rival coordinator.
   */
  isOwnFault(set: ReplicaSet, silent: NodeId): boolean {
    return this.#aside.causeOf(set.view.self) === "lossy" && !set.isDown(silent);
  }
}
