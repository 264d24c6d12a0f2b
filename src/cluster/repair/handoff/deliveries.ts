/**
 * The state that all hint deliveries of a node share: the limit on records in flight, the counters, and the sending
 * itself.
 */
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { promised } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { takeState } from "../../local/node/take-state.ts";
import type { MergeMessage, PeerReply } from "../../peers/peer-messages.ts";
import { timeoutForBytes } from "../../peers/transfer-time.ts";
import { UnacknowledgedKeys } from "./unacknowledged-keys.ts";

/** Records in flight from this node to all targets that serve. */
const IN_FLIGHT_MAX = 128;
const CALL_TIMEOUT_MS = 10_000;
/** A node that is syncing asks for its hints more often than this. */
const AWAITED_FOR_MS = 2000;

/** For the metrics. */
export class HandoffCounters {
  delivered = 0;
  /** Delivered to the key's current replicas, because the target is no longer one. */
  rerouted = 0;
  /** Attempts without an acknowledgement. */
  failed = 0;
  /** Keys that a target which was up did not acknowledge. */
  unacknowledged = 0;
  /** Unacknowledged keys that were resent successfully. */
  resent = 0;
  /** Unacknowledged keys that were dropped at the limit. */
  forgotten = 0;
}

export class Deliveries {
  readonly node: LocalNode;
  readonly unacknowledged = new UnacknowledgedKeys();
  readonly slots = new Semaphore(IN_FLIGHT_MAX);
  readonly counters = new HandoffCounters();
  /** When each node last asked for its hints; one entry for each node of the cluster. */
  private readonly askedMs = new Map<NodeId, number>();

  constructor(node: LocalNode) {
    this.node = node;
  }

  noteAsked(target: NodeId): void {
    this.askedMs.set(target, this.node.clock.monoMs());
  }

  /** Is the target syncing, and waiting for the hints of this node? */
  isAwaitedBy(target: NodeId): boolean {
    return this.node.clock.monoMs() - (this.askedMs.get(target) ?? -Infinity) < AWAITED_FOR_MS;
  }

  /** Sends to any node, including this one. */
  async send(to: NodeId, message: MergeMessage): Promise<PeerReply> {
    const { node } = this;
    if (to === node.id) return promised((waiter) => takeState(node, message, node.id, waiter));
    const transferMs = timeoutForBytes(node.config.replicaTimeoutMs, message.record.length);
    return node.peers.call(to, message, Math.max(CALL_TIMEOUT_MS, transferMs), "repair");
  }

  ownersOf(internalKey: Uint8Array): readonly NodeId[] {
    const { node } = this;
    const { view } = node;
    const place = node.buckets.locate(internalKey);
    // No handover waits for an absent member, so an old replica may already have pushed its data.
    if (view.state.absences.has(node.id))
      return view.nextOwners(place.partition, view.copiesOf(place.bucket));
    // A removed node stays a replica until its layout has retired, but never returns.
    return view.holdersOf(place).filter((id) => !view.state.removed.has(id));
  }
}
