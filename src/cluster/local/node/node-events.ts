/** The events by which a mechanism notifies others that were created before it, or do not know it. */
import type { HutchError } from "../../../base/errors.ts";
import type { Doubt, MemberChange } from "../../../gossip/effects.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";

/** An event of this node. Its listeners are called synchronously, in the order in which they were added. */
export class Signal<T = void> {
  private readonly listeners: ((news: T) => void)[] = [];

  on(listener: (news: T) => void): void {
    this.listeners.push(listener);
  }

  tell(news: T): void {
    for (const listener of this.listeners) listener(news);
  }
}

export class NodeEvents {
  /** This node has learned a newer layout state. Gossip puts it into the view at once, and announces it. */
  readonly layoutsLearned = new Signal<LayoutState>();
  /** This node's view of other members has changed. The changes are in order, and may name a node more than once. */
  readonly viewChanged = new Signal<readonly MemberChange[]>();
  /**
   * Another node holds a different layout or different bucket properties. It is repeated while the difference lasts.
   */
  readonly staleState = new Signal<{
    readonly holder: NodeId;
    readonly topic: "layout" | "buckets";
  }>();
  /** Other nodes had declared this node down, and may hold hints for it. The view already shows the refutation. */
  readonly declaredDown = new Signal();
  /** A single member has declared this node down, and no other one has confirmed that. */
  readonly accused = new Signal<NodeId>();
  /** This node hears the other members, but most links with them cannot be opened. */
  readonly linksBroken = new Signal();
  /** A ping to a member that is alive was lost, or its ack. */
  readonly pingLost = new Signal<NodeId>();
  /** A member has responded to a question of this syncing node, which was sent at that monotonic time. */
  readonly responded = new Signal<{ readonly member: NodeId; readonly askedMs: number }>();
  /** A replica did not acknowledge a write of this key. It is sent the state of the key later. */
  readonly unacknowledged = new Signal<{
    readonly owner: NodeId;
    readonly internalKey: Uint8Array;
  }>();
  /** Gossip alone cannot verify the identity of a node, so a link has to. */
  readonly doubted = new Signal<Doubt>();
  /** A datagram of another cluster has arrived from this address. */
  readonly foreignDatagram = new Signal<string>();
  /** The active layouts have changed, so partitions may have other replicas. */
  readonly layoutsChanged = new Signal();
  /** The cluster version has risen on this node. */
  readonly versionRaised = new Signal();
  /** The properties of a bucket have changed. */
  readonly bucketsChanged = new Signal();
  /** Another node has reported tombstones that were collected in a partition without this node. */
  readonly floorLearned = new Signal<{ readonly partition: number; readonly gcFloor: number }>();
  /** A value has left this replica, because no other one vouches for it. */
  readonly valueWithdrawn = new Signal();
  /** This process was paused for this many ms. Its view of other nodes and its queued work are stale. */
  readonly paused = new Signal<number>();
  /** Precedes `paused` if the monotonic clock has stood still, so that no link can tell the age of a message. */
  readonly slept = new Signal();
  /** A majority has found this node's wall clock wrong, or right again (`TrustedClock.isOutvoted`). */
  readonly clockJudged = new Signal();
  /** The hybrid clock was set back, so earlier ticks of this process no longer compare with later ones. */
  readonly hybridClockSetBack = new Signal();
  /** This node has removed the members with these names, without an operator. */
  readonly deadRemoved = new Signal<readonly string[]>();
  /** The node cannot continue, because a later process has its id or the cluster rejects it. */
  readonly failed = new Signal<HutchError>();
  /** The node has left or was removed. It should exit, and must not return with its data. */
  readonly gone = new Signal();
}
