/** What a mechanism of this node tells the others, which are made before it or know nothing of it. */
import type { HutchError } from "../../base/errors.ts";
import type { Doubt, MemberChange } from "../../gossip/effects.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { LayoutState } from "../../ring/layout-state.ts";

/**
 * Something that happens on this node, for all that want to hear of it. All hear it in the turn in which it is told,
 * in the order in which they came.
 */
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
  /** This node knows more of layouts. Gossip puts it into the view at once, and tells the others. */
  readonly layoutsLearned = new Signal<LayoutState>();
  /** What this node believes of others has changed; a node may be in it more than once, in order. */
  readonly viewChanged = new Signal<readonly MemberChange[]>();
  /** Somebody holds another layout or other properties of buckets. Repeated while it is so. */
  readonly staleState = new Signal<{
    readonly holder: NodeId;
    readonly topic: "layout" | "buckets";
  }>();
  /**
   * The others had given this node up and may hold hints for it. The view shows the refutation already.
   */
  readonly declaredDown = new Signal();
  /** An owner that should have this key did not say so: it gets what the key holds later. */
  readonly unacknowledged = new Signal<{
    readonly owner: NodeId;
    readonly internalKey: Uint8Array;
  }>();
  /** Gossip alone cannot tell who a node is; a link can. */
  readonly doubted = new Signal<Doubt>();
  /** This node has all that it may have missed: its word counts. Told each time. */
  readonly serving = new Signal();
  /** Other layouts are active: partitions may have other owners. */
  readonly layoutsChanged = new Signal();
  /** Properties of some bucket are not what they were. */
  readonly bucketsChanged = new Signal();
  /** This copy may lack something that it had, of these partitions, or of all: it vouches for nothing that is older. */
  readonly forgotten = new Signal<readonly number[] | undefined>();
  /** Another node has told of tombstones that were collected in a partition without this one. */
  readonly floorLearned = new Signal<{ readonly partition: number; readonly gcFloor: number }>();
  /** This node is in a state that it had before: whatever it has told others since, it does not know. */
  readonly rolledBack = new Signal();
  /** This process stood still for so many ms: what it knows of the others is old, and so is what has queued up. */
  readonly paused = new Signal<number>();
  /** The node cannot go on: a later process is this node now, or the cluster will not have it. */
  readonly failed = new Signal<HutchError>();
  /** The node has left, or was removed: it should end, and not come back with its data. */
  readonly gone = new Signal();
}
