/**
 * Tracks the progress of each node through a layout change. The algorithm is Garage's.
 *
 *   ack(v)       none of the node's operations in flight ignores v
 *   sync(v)      the node has pushed all its data to the replicas in v, starting after all nodes had acknowledged v
 *   syncAck(v)   the node knows that all nodes have synced v
 *
 * Writes go to the replicas of every active version. Reads use the newest version that all nodes have synced. A
 * majority of the old replicas would not be enough: under a sloppy quorum a write may exist only in hints on fallback
 * nodes. Once all nodes have reported syncAck for a version, the older versions retire, because no node reads from them
 * or holds data that only they would find.
 *
 * A node pushes only for the newest version, so its sync may skip others. Invariant: the least sync is no version that
 * a report has skipped, because the replicas of that version lack its data (`maySync`).
 *
 * A node has implicitly acknowledged and synced all versions before the first active one that contains it, because it
 * coordinated and stored nothing then. A joining node therefore does not move reads back to an older version. It must
 * report syncAck itself, because until then it reads from the oldest version that it knows. A permanently lost node
 * (`removed`) is not waited for. Nor is an absent node (`absences.ts`), up to the version that passed over it.
 *
 * Instances are immutable.
 *
 * - If reads move to a layout with a removed member, the older layouts stay active until the handover to the newest.
 *   Their replicas may have the last copy of a key, and push only while they are replicas.
 * - When changes overlap, a node that has skipped a layout reports its handover after the nodes that stand at that
 *   layout. Reads follow the least report, and would move to replicas without its data. The others may skip the layout
 *   of a member that is passed over, so its report of that layout does not count, even if a removal ends its excuse.
 * - An absent node that has synced the version that passed over it is waited for again. It then counts for the majority
 *   that permits another absence, and the two could form a read quorum in a layout that has retired without it.
 * - A layout retires without an absent node only when the others have acknowledged the version that passed over it.
 *   Until then some of them do not fence it, and would serve its reads under that layout.
 */
import { assert } from "../base/assert.ts";
import type { Layout } from "./layout.ts";

/** The progress of one node, as layout versions; 0 for none. */
export interface Progress {
  readonly ack: number;
  readonly sync: number;
  readonly syncAck: number;
}
export type Tracker = keyof Progress;

/** An absent node is not waited for up to a version, which is at most the one that has passed over it. */
export interface Excuse {
  readonly upTo: number;
  readonly passedOverIn: number;
}

export const NO_PROGRESS: Progress = { ack: 0, sync: 0, syncAck: 0 };

export class LayoutTrackers {
  /** The active layouts, oldest first; never empty. The version numbers may have gaps. */
  readonly layouts: readonly Layout[];
  /** The reported progress. Entries of nodes that are not waited for are ignored. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** The nodes that are waited for: the members of all active layouts, because each may write or hold data. */
  readonly nodes: ReadonlySet<string>;
  private readonly firstVersions: ReadonlyMap<string, number>;
  private readonly excuses: ReadonlyMap<string, Excuse>;
  /** The results of `least`. An idle node asks for them twice a second, and each takes a pass over all nodes. */
  private readonly leastKnown: Partial<Record<Tracker, number>> = {};
  /** The layout that reads use. */
  readonly readLayout: Layout;

  constructor(
    layouts: readonly Layout[],
    progress: ReadonlyMap<string, Progress> = new Map(),
    removed: { has(node: string): boolean } = new Set(),
    excuses: ReadonlyMap<string, Excuse> = new Map(),
  ) {
    assert(layouts.length >= 1, "a layout is active");
    this.layouts = layouts;
    this.progress = progress;
    this.excuses = excuses;
    this.firstVersions = firstVersionsOf(layouts, removed);
    this.nodes = new Set(this.firstVersions.keys());
    this.readLayout = this.newestAmong(this.syncedByAll());
  }

  get newest(): Layout {
    return this.layouts.at(-1)!; // never empty
  }

  /** The progress of `node`, both reported and implicit. */
  of(node: string): Progress {
    const reported = this.progress.get(node) ?? NO_PROGRESS;
    const before = (this.firstVersions.get(node) ?? 1) - 1;
    return furthest(reported, { ack: before, sync: before, syncAck: 0 });
  }

  /** The nodes that have not reached `version`, and so delay it. */
  behind(tracker: Tracker, version: number): string[] {
    return [...this.nodes].filter((node) => this.counted(node, tracker) < version);
  }

  private counted(node: string, tracker: Tracker): number {
    const reached = this.of(node);
    const excuse = this.excuses.get(node);
    if (excuse === undefined || reached.sync >= excuse.passedOverIn) return reached[tracker];
    // While the node was passed over, the others may have skipped the layout at which its sync stands.
    if (tracker === "sync") return excuse.upTo;
    return Math.max(reached[tracker], excuse.upTo);
  }

  /** The version whose replicas every write in flight reaches, so that the handover to them may start. */
  ackedByAll(): number {
    return this.least("ack");
  }

  /** The version that this node may report as its `syncAck`. */
  syncedByAll(): number {
    return this.least("sync");
  }

  /** The newest superseded layout at which the sync of some node stands; 0 for none. */
  syncedBySome(): number {
    const behind = this.behind("sync", this.newest.version);
    return Math.max(0, ...behind.map((node) => this.syncedBy(node)));
  }

  /**
   * False while the node would skip a layout at which another one stands. That one reports first, and no node arrives
   * there later, because all have acknowledged the newest version.
   */
  maySync(node: string): boolean {
    return this.syncedBy(node) >= this.syncedBySome();
  }

  private syncedBy(node: string): number {
    return this.newestAmong(this.counted(node, "sync")).version;
  }

  /** The oldest layout that any node needs. Older ones may retire. */
  oldestNeeded(): Layout {
    let confirmed = this.least("syncAck");
    for (const [node, { passedOverIn }] of this.excuses)
      if (this.ackedByAll() < passedOverIn) confirmed = Math.min(confirmed, this.of(node).syncAck);
    return this.newestAmong(confirmed);
  }

  private least(tracker: Tracker): number {
    return (this.leastKnown[tracker] ??= this.findLeast(tracker));
  }

  private findLeast(tracker: Tracker): number {
    let least = this.newest.version;
    for (const node of this.nodes) least = Math.min(least, this.counted(node, tracker));
    return least;
  }

  /** The newest layout up to `version`, or else the oldest one. */
  newestAmong(version: number): Layout {
    return this.layouts.findLast((layout) => layout.version <= version) ?? this.layouts[0]!;
  }
}

function firstVersionsOf(
  layouts: readonly Layout[],
  removed: { has(node: string): boolean },
): Map<string, number> {
  const first = new Map<string, number>();
  for (const { version, members } of layouts)
    for (const { id } of members) if (!first.has(id) && !removed.has(id)) first.set(id, version);
  return first;
}

/** The maximum per tracker: reports may come in any order and any number of times. */
export function furthest(a: Progress, b: Progress): Progress {
  return {
    ack: Math.max(a.ack, b.ack),
    sync: Math.max(a.sync, b.sync),
    syncAck: Math.max(a.syncAck, b.syncAck),
  };
}

export function isSameProgress(a: Progress, b: Progress): boolean {
  return a.ack === b.ack && a.sync === b.sync && a.syncAck === b.syncAck;
}
