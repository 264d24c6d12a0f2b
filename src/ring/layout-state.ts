/**
 * The ring state on which a cluster has to agree, as one mergeable value: the layout versions that have not retired,
 * the progress of each node, the permanently removed nodes, the absent nodes, and the staged changes.
 *
 *   stage    Changes are registers by node id, on top of the newest version.
 *   apply    `next` computes a version from the newest one and the changes. `withLayout` activates it, after a
 *            majority has agreed.
 *   work     Each node reports ack, sync and syncAck (`layout-trackers.ts`) through `report`.
 *   retire   `retired` drops the versions that no node needs. A node that was only in these is removed permanently.
 *
 * The state is a join semilattice: `merge` is commutative, associative and idempotent, so nodes that exchange states in
 * any order converge to identical bytes. This holds because the floor of the versions only rises (`layout-history.ts`),
 * progress and removals only grow, and staged changes belong to one version, so those of the side with the newer
 * version win as a whole.
 *
 * A state always arrives whole, so a node that knows another node's report also knows every version that the other node
 * knew at that time. No node can therefore retire a version from which another node still reads.
 *
 * States are immutable, and an operation without effect returns the same object.
 */
import { assert } from "../base/assert.ts";
import { readU32 } from "../base/encoding/byte-reader.ts";
import { equalBytes } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import { stateDigest } from "../kernels/kernels.ts";
import { type Absence, laterAbsence } from "./absences.ts";
import { ACTIVE_LAYOUTS_MAX, HISTORY_VERSIONS_MAX, LayoutHistory } from "./layout-history.ts";
import {
  decodeFacts,
  encodeFacts,
  type LayoutFacts,
  PROGRESS_MAX,
  REMOVED_MAX,
} from "./layout-state-codec.ts";
import {
  type Excuse,
  furthest,
  isSameProgress,
  LayoutTrackers,
  NO_PROGRESS,
  type Progress,
} from "./layout-trackers.ts";
import type { CopiesChange, Layout, LayoutMember } from "./layout.ts";
import { lostBy, nextLayout, withoutNamesakes } from "./next-layout.ts";
import {
  assertEncodable,
  changedNode,
  type ChangeStamp,
  type LayoutChange,
  mergeStaged,
  onTopOf,
  STAGED_MAX,
} from "./staged-changes.ts";

export class LayoutState {
  readonly trackers: LayoutTrackers;
  /** The members of all active layouts by id, each as the newest layout that contains it describes it. */
  readonly members: ReadonlyMap<string, LayoutMember>;
  private readonly facts: LayoutFacts;
  private encoded: Uint8Array | undefined = undefined;
  private digest = -1;
  private heldByAbsent: ReadonlySet<number> | undefined = undefined;

  private constructor(facts: LayoutFacts) {
    this.facts = facts;
    this.trackers = new LayoutTrackers(
      facts.history.active,
      facts.progress,
      facts.removed,
      excusesIn(facts),
    );
    const members = this.layouts.flatMap((layout) => layout.members);
    this.members = new Map(
      members.filter(({ id }) => !facts.removed.has(id)).map((member) => [member.id, member]),
    );
  }

  /** The state of a cluster whose layout has never changed. */
  static first(layout: Layout): LayoutState {
    return new LayoutState({
      history: LayoutHistory.first(layout),
      progress: new Map(),
      removed: new Map(),
      staged: new Map(),
      absences: new Map(),
    });
  }

  /** Throws `DecodeError`. Also reads a bare layout, which is an older format. */
  static decode(bytes: Uint8Array): LayoutState {
    return new LayoutState(normal(decodeFacts(bytes)));
  }

  /** The caller must not modify the result. */
  encode(): Uint8Array {
    this.encoded ??= encodeFacts(this.facts);
    return this.encoded;
  }

  /** A 32-bit hash of the whole state. Nodes with equal hashes need no exchange. */
  get hash(): number {
    if (this.digest === -1) this.digest = readU32(stateDigest(this.encode()), 0);
    return this.digest;
  }

  /** The active layouts, the oldest first: a write needs its W in each of them. */
  get layouts(): readonly Layout[] {
    return this.trackers.layouts;
  }

  /** The newest active one. */
  get newest(): Layout {
    return this.trackers.newest;
  }

  /** The layout that reads, the choice of coordinators and preference lists use. */
  get readLayout(): Layout {
    return this.trackers.readLayout;
  }

  /** The version that `next` and `nextAs` create. It skips the numbers of versions in conflict. */
  get nextVersion(): number {
    return this.facts.history.newestVersion + 1;
  }

  /** Contents of each version that has more than one, as long as no newer version is active. */
  get conflicts(): ReadonlyMap<number, readonly Layout[]> {
    return this.facts.history.conflicts();
  }

  /** For each removed id, the version that removed it. A removed id never returns. */
  get removed(): ReadonlyMap<string, number> {
    return this.facts.removed;
  }

  /** The members that were passed over and have not caught up, by id. */
  get absences(): ReadonlyMap<string, Absence> {
    return this.facts.absences;
  }

  /** True if an absent member may hold records of the partition. */
  isHeldByAbsent(partition: number): boolean {
    this.heldByAbsent ??= new Set([...this.absences.values()].flatMap((one) => one.partitions));
    return this.heldByAbsent.has(partition);
  }

  /** True if `node` was passed over, and may still write without a newer layout or read from an older one. */
  isStale(node: string): boolean {
    const absence = this.absences.get(node);
    if (absence === undefined) return false;
    const { ack, syncAck } = this.trackers.of(node);
    return ack < absence.version || syncAck < Math.min(absence.version, this.readLayout.version);
  }

  /** By node id. */
  get staged(): ReadonlyMap<string, LayoutChange> {
    const wanted = [...this.facts.staged].filter(([, { change }]) => change.kind !== "none");
    return new Map(wanted.map(([node, { change }]) => [node, change]));
  }

  /** When and by which member the node's change was staged or withdrawn. */
  stampOf(node: string): ChangeStamp | undefined {
    return this.facts.staged.get(node)?.stamp;
  }

  /** The members that the staged changes declare lost. Pass them to `withLayout` together with the layout of `next`. */
  get lost(): readonly string[] {
    const { ids } = this.facts.history;
    const changes = withoutNamesakes(this.newest, [...this.staged.values()]);
    return [...new Set(lostBy(changes))].filter((id) => ids.has(id));
  }

  merge(other: LayoutState): LayoutState {
    if (other === this) return this;
    const history = this.facts.history.merge(other.facts.history);
    const sides = [this.facts, other.facts];
    const latest = sides.filter((side) => side.history.newestVersion === history.newestVersion);
    const merged = new LayoutState(
      normal({
        history,
        progress: union(furthest, ...sides.map(({ progress }) => progress)),
        removed: union(Math.max, ...sides.map(({ removed }) => removed)),
        staged: mergeStaged(...latest.map(({ staged }) => staged.values())),
        absences: union(laterAbsence, ...sides.map(({ absences }) => absences)),
      }),
    );
    return equalBytes(merged.encode(), this.encode()) ? this : merged;
  }

  /**
   * Stages `changes` on top of the newest version. A later stamp wins over an earlier one, and `none` withdraws a
   * change. Throws `layout-conflict` for a removed node, and above `STAGED_MAX` nodes. The caller validates operator
   * input.
   */
  stage(changes: readonly LayoutChange[], stamp: ChangeStamp): LayoutState {
    const { staged } = this.facts;
    for (const change of changes) {
      assertEncodable(change);
      if (change.kind === "join") this.expectNotGone(change.member.id, "stage the join of");
    }
    const added = changes.map((change) => ({
      stamp,
      change: onTopOf(staged.get(changedNode(change))?.change, change),
    }));
    const nodes = new Set([...staged.keys(), ...changes.map(changedNode)]);
    if (nodes.size > STAGED_MAX)
      throw new HutchError(
        "layout-conflict",
        `Cannot stage changes of ${nodes.size} nodes: ${STAGED_MAX} are possible, apply some first`,
      );
    return this.with({ staged: mergeStaged(staged.values(), added) });
  }

  private expectNotGone(node: string, attempt: string): void {
    const version = this.removed.get(node);
    if (version === undefined) return;
    throw new HutchError(
      "layout-conflict",
      `Cannot ${attempt} node "${node}": it is gone for ever since layout version ` +
        `${version}, it may join anew with an empty data directory`,
    );
  }

  /**
   * The layout that results from the staged changes, with replication factor `n`. Throws `layout-conflict` if nothing
   * is staged or a conflict is unresolved.
   */
  next(n: number): Layout {
    const [conflict] = this.conflicts.keys();
    const cannot = `Cannot make layout version ${this.nextVersion}`;
    if (conflict !== undefined)
      throw new HutchError(
        "layout-conflict",
        `${cannot}: version ${conflict} has several contents, choose one first`,
      );
    const changes = [...this.staged.values()];
    if (changes.length === 0 && !this.newest.members.some(({ id }) => this.removed.has(id)))
      throw new HutchError("layout-conflict", `${cannot}: nothing is staged`);
    const { newest, nextVersion: version, removed } = this;
    return nextLayout({ newest, version, n, changes, removed });
  }

  /**
   * The assignment of `layout` as the next version: to revert to it, to choose it in a conflict, or to change the
   * replication factor of a bucket.
   */
  nextAs({ q, n, members, owners }: Layout, copies?: CopiesChange): Layout {
    return { version: this.nextVersion, q, n, members, owners, ...(copies && { copies }) };
  }

  /**
   * Activates `layout`, clears the staged changes, removes `lost` permanently, and passes over `absent`.
   * The layout comes from `next` or
   * `nextAs`, and a vote may have raised its version. The state is unchanged if it already has the layout. Throws
   * `layout-conflict` if the layout is not the newest, too many versions have not retired, or it brings a node back too
   * late.
   */
  withLayout(
    layout: Layout,
    lost: readonly string[] = [],
    absent: readonly Absence[] = [],
  ): LayoutState {
    if (this.facts.history.has(layout)) return this;
    const isUrgent = lost.length > 0 || absent.length > 0 || this.conflicts.size > 0;
    const versionsMax = isUrgent ? HISTORY_VERSIONS_MAX : ACTIVE_LAYOUTS_MAX;
    const history = this.facts.history.with(layout, versionsMax);
    this.expectNoLateRevert(layout);
    const gone = new Map(lost.map((id) => [id, layout.version]));
    const removed = union(Math.max, this.removed, gone);
    const absences = union(
      laterAbsence,
      this.absences,
      new Map(absent.map((one) => [one.id, one])),
    );
    // A version that only passes over members applies none of the staged changes.
    const staged = absent.length > 0 ? this.facts.staged : new Map();
    return this.with({ history, removed, absences, staged });
  }

  /**
   * A node's leave can be reverted only while reads still use its last version. After that, other nodes may already
   * have removed it, and told it so, before they hear of the revert.
   */
  private expectNoLateRevert(layout: Layout): void {
    const lastVersions = new Map<string, number>();
    for (const { version, members } of this.layouts)
      for (const { id } of members) lastVersions.set(id, version);
    for (const { id } of layout.members) {
      const last = lastVersions.get(id);
      if (last === this.newest.version) continue;
      this.expectNotGone(id, "bring back");
      if (last !== undefined && last < this.readLayout.version)
        throw new HutchError(
          "layout-conflict",
          `Cannot bring back node "${id}": it is leaving, and all nodes have synced without it`,
        );
    }
  }

  /**
   * Records the progress of `node`, which never decreases. Reports of non-members and removed nodes are ignored. Once
   * any node knows that all have synced a version, the history up to that version is fixed.
   */
  report(node: string, reached: Partial<Progress>): LayoutState {
    const { history, progress, removed } = this.facts;
    if (!history.ids.has(node) || removed.has(node)) return this;
    const known = progress.get(node) ?? NO_PROGRESS;
    const now = furthest(known, { ...NO_PROGRESS, ...reached });
    assert(
      Math.max(now.ack, now.sync, now.syncAck) <= history.newestVersion,
      "a node reports versions that there are",
    );
    if (isSameProgress(known, now)) return this;
    const fixed = history.fixedTo(this.trackers.newestAmong(now.syncAck).version);
    return this.with({ history: fixed, progress: new Map(progress).set(node, now) });
  }

  /**
   * Drops the versions that no node needs. A node that was only in these has handed over all its data, and is removed
   * permanently.
   */
  retired(): LayoutState {
    const floor = this.trackers.oldestNeeded().version;
    if (floor === this.layouts[0]!.version) return this;
    const history = this.facts.history.from(floor);
    const left = [...this.facts.history.ids].filter((id) => !history.ids.has(id));
    const removed = union(Math.max, new Map(left.map((id) => [id, floor])), this.removed);
    return this.with({ history, removed });
  }

  private with(facts: Partial<LayoutFacts>): LayoutState {
    return new LayoutState(normal({ ...this.facts, ...facts }));
  }
}

/**
 * A later removal may have taken the majority for which a member was passed over. It is then excused only from the
 * versions that all are known to have synced.
 */
function excusesIn({ absences, removed, history }: LayoutFacts): ReadonlyMap<string, Excuse> {
  const excuses = new Map<string, Excuse>();
  if (absences.size === 0) return excuses;
  const lastRemoval = Math.max(0, ...removed.values());
  for (const [id, { version }] of absences) {
    const upTo = lastRemoval > version ? Math.min(version, history.fixed) : version;
    excuses.set(id, { upTo, passedOverIn: version });
  }
  return excuses;
}

/** Applies the size limits, and drops the progress of removed nodes and the absences that have ended. */
function normal({ history, progress, removed, staged, absences }: LayoutFacts): LayoutFacts {
  const kept = newestRemovals(removed);
  const waitedFor = [...progress].filter(([id]) => !kept.has(id));
  const open = [...absences].filter(([id, { version }]) => {
    const { ack, sync, syncAck } = progress.get(id) ?? NO_PROGRESS;
    return !kept.has(id) && Math.min(ack, sync, syncAck) < version;
  });
  return {
    history,
    progress: lowestIds(waitedFor),
    removed: kept,
    staged,
    absences: new Map(open),
  };
}

function lowestIds(progress: [string, Progress][]): ReadonlyMap<string, Progress> {
  if (progress.length <= PROGRESS_MAX) return new Map(progress);
  return new Map(progress.sort(([a], [b]) => (a < b ? -1 : 1)).slice(0, PROGRESS_MAX));
}

function newestRemovals(removed: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  if (removed.size <= REMOVED_MAX) return removed;
  const newestFirst = [...removed].sort(([a, v], [b, w]) => w - v || (a < b ? -1 : 1));
  return new Map(newestFirst.slice(0, REMOVED_MAX));
}

/** The union of the maps. `join` combines the values of a key that several of them have. */
function union<T>(
  join: (a: T, b: T) => T,
  ...sides: readonly ReadonlyMap<string, T>[]
): Map<string, T> {
  const all = new Map<string, T>();
  for (const side of sides)
    for (const [key, value] of side) {
      const known = all.get(key);
      all.set(key, known === undefined ? value : join(known, value));
    }
  return all;
}
